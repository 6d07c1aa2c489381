#include "cli/personal/site_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/digest.h"
#include "base/memory.h"
#include "cli/options/message.h"
#include "cli/personal/cpu_pool.h"
#include "cli/personal/local_gpus.h"
#include "io/files.h"
#include "io/process.h"
#include "io/system.h"
#include "model/message.h"
#include "model/url.h"

enum { OUTPUT_BYTES = 4 << 20, STORAGE_MAX_MIB = 1 << 20 };

static const char heading[] =
    "# The personal controller of `wafer up`. See wafer-up(1), and waferd.yaml(5) for the keys.\n"
    "# Run `wafer up` after a change.\n";

static const char roles[] =
    "# The owner of a personal controller has every permission. See waferd.policies(5).\n"
    "apiVersion: wafer/v1\nkind: Roles\nserial: 1\nroles:\n"
    "  - name: admin\n    clearance: restricted\n"
    "    all: [submit, urgent, show, read, hold, release, cancel, requeue, resume, update,\n"
    "          checkpoint, systems, operate, queues, reserve, audit, classify, approve, erase]\n";

static const char fallback[] =
    "# When a job with --fallback POOL moves automatically. See waferd.policies(5).\n"
    "# After a change, increase `serial` and run `wafer policy reload`.\n"
    "apiVersion: wafer/v1\nkind: Fallback\nserial: 0\nwhen: [NO_HEALTHY_SYSTEM]\n";

char *controller_executable(void)
{
    return installed_path("waferd", "../sbin/waferd", SBINDIR "/waferd");
}

static void add_pool(Wafer__Site *site, const char *name, const char *platform, const char *systems)
{
    Wafer__Pool *pool = message_create(&wafer__pool__descriptor);

    pool->name = text_copy(name);
    pool->platform = text_copy(platform);
    MESSAGE_APPEND(site, pools, pool);
    MESSAGE_APPEND(site, agent_options, text_format("--pool=%s=%s:%s", name, platform, systems));
}

/* The state directory, unless its path is too long for a socket. XDG_RUNTIME_DIR would not do,
 * because it is deleted at logout. */
char *site_file_socket_directory(const char *state_dir)
{
    struct sockaddr_un address;

    if (strlen(state_dir) + sizeof("/waferd.sock") <= sizeof(address.sun_path))
        return text_copy(state_dir);
    return text_format("/tmp/waferd-%u-%016" PRIx64, (unsigned)geteuid(),
                       hash64(state_dir, strlen(state_dir)));
}

static Wafer__Site *site_new(const struct personal *personal)
{
    Wafer__Site *site = message_create(&wafer__site__descriptor);
    owned(free) char *sockets = site_file_socket_directory(personal->state_dir);

    site->apiversion = text_copy("wafer/v1");
    site->kind = text_copy("Site");
    site->state_dir = text_copy(personal->state_dir);
    site->vault_dir = text_format("%s/vault", personal->state_dir);
    site->socket = text_format("%s/waferd.sock", sockets);
    site->agent_socket = text_format("%s/agent.sock", sockets);
    site->policies_dir = text_copy(personal->config_dir);
    site->http = message_create(&wafer__http_settings__descriptor);
    site->http->listen = text_copy("127.0.0.1:0");
    MESSAGE_APPEND(site, notify_allow, text_copy(ANY_URL));
    SET(site, single_user, true);
    SET(site, on_lost_contact, WAFER__PROGRAM__LOST_CONTACT__continue);
    add_pool(site, "wafer", "cs3", "4:s");
    cpu_pool_append(site);
    return site;
}

static int write_text(const struct command *command, const char *path, const char *text,
                      bool keep_existing)
{
    int r = files_make_parents(AT_FDCWD, path);

    if (r == 0)
        r = files_replace(AT_FDCWD, path, text, strlen(text),
                          &(struct replace_options){ .keep_existing = keep_existing });
    if (r < 0 && r != -EEXIST)
        return message_fail(command, EXIT_CANNOT_CREATE, "cannot write %s: %s", path, strerror(-r));
    return 0;
}

/* Half of the free space, and at most 1 TiB. */
static uint64_t storage_limit_mib(const char *directory)
{
    struct statvfs status;

    if (statvfs(directory, &status) < 0 || status.f_blocks == 0)
        return STORAGE_MAX_MIB;
    uint64_t mib = (disk_free_bytes(&status) >> 21) + 1;
    return mib > STORAGE_MAX_MIB ? STORAGE_MAX_MIB : mib > 1024 ? mib / 1024 * 1024 : mib;
}

static int write_policies(const struct command *command, const struct personal *personal)
{
    owned(free) char *roles_path = text_format("%s/roles.yaml", personal->config_dir);
    owned(free) char *roles_text =
        text_format("%sbindings:\n  - {role: admin, uids: [%u]}\n", roles, (unsigned)geteuid());
    owned(free) char *quota_path = text_format("%s/scheduling.yaml", personal->config_dir);
    owned(free) char *quota_text = text_format(
        "# The vault frees itself to stay within `storage`. See STORAGE in wafer-up(1).\n"
        "# After a change, increase `serial` and run `wafer policy reload`.\n"
        "apiVersion: wafer/v1\nkind: Scheduling\nserial: 1\nquotas:\n"
        "  - {every: user, storage: %" PRIu64 "M}\n",
        storage_limit_mib(personal->state_dir));
    owned(free) char *fallback_path = text_format("%s/fallback.yaml", personal->config_dir);
    int exit = write_text(command, roles_path, roles_text, true);

    if (!exit)
        exit = write_text(command, fallback_path, fallback, true);
    return exit ? exit : write_text(command, quota_path, quota_text, true);
}

/* Returns the controller's exit status or a negative errno. The caller frees `*ret_errors`. */
static int run_check(const char *path, char **ret_errors)
{
    owned(free) char *program = controller_executable();
    char *words[] = { program, (char *)"--check-start", (char *)"--config", (char *)path, NULL };
    owned(buffer_done) struct buffer output = BUFFER_EMPTY;
    int status =
        process_run(&(struct process_options){ .arguments = words, .errors = STDOUT_FILENO }, -1,
                    OUTPUT_BYTES, &output);

    *ret_errors = status < 0 ? text_format("cannot run %s: %s", program, strerror(-status))
                             : buffer_text(&output);
    return status;
}

int site_file_check(const struct command *command, const char *path)
{
    owned(free) char *text = NULL;
    int status = run_check(path, &text);

    if (status < 0)
        return message_fail(command, EXIT_INTERNAL, "%s", text);
    for (char *rest = text, *line; status && (line = strsep(&rest, "\n")) && *line;)
        message_fail(command, EXIT_CONFIG, "%s", line);
    return status ? EXIT_CONFIG : 0;
}

static int write_site(const struct command *command, const char *path, const Wafer__Site *site)
{
    owned(free) char *yaml = bind_yaml_text(&site->base);
    owned(free) char *text = text_format("%s%s", heading, yaml);

    return write_text(command, path, text, false);
}

static bool accepts_pool(const struct command *command, const struct personal *personal,
                         const Wafer__Site *site, const char *pool)
{
    owned(free) char *fresh = text_format("%s.new", personal->site_file);
    owned(free) char *errors = NULL, *earlier_errors = NULL;

    if (write_site(command, fresh, site))
        return false;
    int status = run_check(fresh, &errors);
    unlink(fresh);
    const char *first = errors + (strncmp(errors, "waferd: ", 8) == 0 ? 8 : 0);
    /* If the present file is wrong too, the start reports that. */
    if (status && run_check(personal->site_file, &earlier_errors) == 0)
        message_note(command, "warning: the pool %s was not added: %.*s", pool,
                     (int)strcspn(first, "\n"), first);
    return status == 0;
}

bool site_file_adopt(const struct command *command, const struct personal *personal,
                     Wafer__Site **site, Wafer__Site *next, const char *pool)
{
    bool is_accepted = accepts_pool(command, personal, next, pool);

    wafer__site__free_unpacked(is_accepted ? *site : next, NULL);
    if (is_accepted)
        *site = next;
    return is_accepted;
}

int site_file_write(const struct command *command, const struct personal *personal,
                    const Wafer__Site *site)
{
    owned(free) char *fresh = text_format("%s.new", personal->site_file);
    owned(free) char *old = text_format("%s.old", personal->site_file);
    int exit = write_site(command, fresh, site);

    if (!exit)
        exit = site_file_check(command, fresh);
    if (!exit && (rename(personal->site_file, old) < 0 || rename(fresh, personal->site_file) < 0))
        exit = message_fail(command, EXIT_CANNOT_CREATE, "cannot replace %s: %s",
                            personal->site_file, strerror(errno));
    unlink(fresh);
    return exit;
}

int site_file_read(const struct command *command, const struct personal *personal, bool may_create,
                   Wafer__Site **ret)
{
    struct bind_errors errors = { .count = 0 };
    int r = personal_read_site(personal, ret, &errors), exit = 0;

    if (errors.count) {
        message_bind(command, personal->site_file, &errors);
        exit = EXIT_CONFIG;
    } else if (r == -ENOENT && may_create) {
        *ret = site_new(personal);
        exit = local_gpus_update(command, *ret, false, &(bool){ false });
        if (!exit)
            exit = write_policies(command, personal);
        if (!exit)
            exit = write_site(command, personal->site_file, *ret);
    } else if (r < 0 && r != -ENOENT) {
        exit = message_fail(command, EXIT_CONFIG, "cannot read %s: %s", personal->site_file,
                            strerror(-r));
    }
    bind_errors_done(&errors);
    return exit;
}
