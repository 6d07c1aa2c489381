/* waferd-policy — reads a policy directory as the controller would, for `wafer policy`.
 *
 * It writes a PolicySet to standard output, with the cases of tests/ and all errors. */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "base/keyword.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "config/roles.h"
#include "config/settings.h"
#include "model/message.h"
#include "policy/data_rules.h"

/* Resolve the case's names, and put its place in front of its name. */
static void prepare_case(struct findings *findings, const Wafer__PolicySet *set,
                         Wafer__PolicyCase *test, size_t i)
{
    owned(free) char *field = text_format("cases[%zu]", i);
    owned(free) char *name = test->name;
    unsigned line, column;

    bind_place(findings->places, field, &line, &column);
    test->name = text_format("%s:%u: %s", findings->file, line, name);
    if (test->user && test->has_uid)
        findings_add(findings, field, "set either user or uid");
    else if (test->user)
        test->has_uid = roles_find_user(findings, field, test->user, &test->uid);
    for (size_t n = 0; n < test->n_groups; n++) {
        test->gids = memory_resize(test->gids, test->n_gids + 1, sizeof(*test->gids));
        roles_find_group(findings, field, test->groups[n], &test->gids[test->n_gids++]);
    }
    if (test->pool && zone_of_pool(set->labels, test->pool) == ZONE_NONE)
        findings_add(findings, field, "pool %.80s is in no zone", test->pool);
}

static void read_cases(const char *path, Wafer__PolicySet *set, struct buffer *errors)
{
    owned(findings_done) struct findings findings = { .file = path, .lines = errors };
    ProtobufCMessage *message = NULL;

    if (findings_read(&findings, &wafer__policy_tests__descriptor, false, &message) < 0)
        return;
    Wafer__PolicyTests *file = (Wafer__PolicyTests *)message;
    findings_check_kind(&findings, file->apiversion, file->kind, "PolicyTests");
    for (size_t i = 0; i < file->n_cases; i++) {
        prepare_case(&findings, set, file->cases[i], i);
        set->cases = memory_resize(set->cases, set->n_cases + 1, sizeof(Wafer__PolicyCase *));
        set->cases[set->n_cases++] = MESSAGE_COPY(file->cases[i]);
    }
    wafer__policy_tests__free_unpacked(file, NULL);
}

static void read_tests(const char *policies, Wafer__PolicySet *set, struct buffer *errors)
{
    owned(free) char *dir = text_format("%s/tests", policies);
    owned(free) struct dirent **entries = NULL;
    int count = scandir(dir, &entries, NULL, alphasort);

    if (count < 0 && errno != ENOENT)
        buffer_format(errors, "cannot list %s: %s\n", dir, strerror(errno));
    for (int i = 0; i < count; i++) {
        owned(free) struct dirent *entry = entries[i];
        owned(free) char *path = text_format("%s/%s", dir, entry->d_name);
        const char *dot = strrchr(entry->d_name, '.');
        if (entry->d_name[0] != '.' && dot && keyword_in(dot + 1, "yaml yml json"))
            read_cases(path, set, errors);
    }
}

static char **split_lines(const char *text, size_t *ret_count)
{
    char **lines = NULL;
    size_t capacity = 0;

    *ret_count = 0;
    for (size_t length; (length = strcspn(text, "\n")); text += length + (text[length] == '\n')) {
        ARRAY_RESERVE(lines, *ret_count, capacity);
        lines[(*ret_count)++] = utf8_repair(text, length);
    }
    return lines;
}

int main(int argc, char **argv)
{
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;

    if (argc != 2) {
        fputs("Usage: waferd-policy DIR\nUse 'wafer policy check DIR' instead.\n", stderr);
        return EX_USAGE;
    }
    owned(settings_free) struct settings *settings = settings_read_policies(argv[1], &errors);
    Wafer__PolicySet *set = NEW(Wafer__PolicySet);
    wafer__policy_set__init(set);
    set->roles = TAKE(settings->roles);
    set->labels = TAKE(settings->labels);
    set->approvals = TAKE(settings->approvals);
    set->retention = TAKE(settings->retention);
    SET(set, scheduling_serial, settings->scheduling ? settings->scheduling->serial : 0);
    read_tests(argv[1], set, &errors);
    owned(free) char *text = buffer_text(&errors);
    set->errors = split_lines(text, &set->n_errors);
    set->warnings = split_lines(settings->warnings, &set->n_warnings);
    size_t length = message_pack(&set->base, &packed);
    wafer__policy_set__free_unpacked(set, NULL);
    return fwrite(buffer_data(&packed), 1, length, stdout) == length && fflush(stdout) == 0
               ? EX_OK
               : EX_IOERR;
}
