#include "model/trainer/framework.h"

#include <errno.h>
#include <regex.h>
#include <string.h>

#include "base/memory.h"
#include "model/job_name.h"
#include "model/program_resources.h"

static int check_pattern(const char *key, const char *pattern, size_t least_groups,
                         struct diag *diag)
{
    regex_t compiled;

    if (!pattern)
        return 0;
    if (strstr(pattern, "\\d"))
        return diag_fail(diag, -EINVAL,
                         "%s: an extended regular expression has no \\d; write [0-9]", key);
    if (!*pattern || regcomp(&compiled, pattern, REG_EXTENDED) != 0)
        return diag_fail(diag, -EINVAL, "%s: '%.80s' is not an extended regular expression", key,
                         pattern);
    size_t groups = compiled.re_nsub;
    regfree(&compiled);
    if (groups < least_groups || groups > PATTERN_GROUPS_MAX)
        return diag_fail(diag, -EINVAL, "%s: '%.80s' must have %zu to %d groups in parentheses",
                         key, pattern, least_groups, PATTERN_GROUPS_MAX);
    return 0;
}

static int check_error(const Wafer__Framework__Error *error, struct diag *diag)
{
    switch (error->cause) {
    case WAFER__CAUSE__NAN_LOSS:
    case WAFER__CAUSE__CONFIG:
    case WAFER__CAUSE__COMPILE:
    case WAFER__CAUSE__UNSUPPORTED_OPERATOR:
    case WAFER__CAUSE__NOTHING_TO_DO: return check_pattern("errors", error->pattern, 0, diag);
    default:
        return diag_fail(
            diag, -EINVAL,
            "errors: the cause must be NAN_LOSS, CONFIG, COMPILE, "
            "UNSUPPORTED_OPERATOR or NOTHING_TO_DO; list a failure of the systems under outages");
    }
}

int framework_check(const Wafer__Framework *rules, struct diag *diag)
{
    if (strcmp(rules->apiversion, "wafer/v1") != 0 || strcmp(rules->kind, "Framework") != 0)
        return diag_fail(diag, -EINVAL, "apiVersion must be wafer/v1, and kind must be Framework");
    if (!job_name_is_valid(rules->name))
        return diag_fail(diag, -EINVAL, "name: use only letters, digits, . _ and -");
    int r = check_pattern("loaded", rules->loaded, 1, diag);
    if (r == 0)
        r = check_pattern("optimizer_step", rules->optimizer_step, 1, diag);
    for (size_t i = 0; r == 0 && i < rules->n_progress; i++)
        r = check_pattern("progress", rules->progress[i]->pattern, rules->progress[i]->n_groups,
                          diag);
    for (size_t i = 0; r == 0 && i < rules->n_errors; i++)
        r = check_error(rules->errors[i], diag);
    for (size_t i = 0; r == 0 && i < rules->n_outages; i++)
        r = check_pattern("outages", rules->outages[i], 0, diag);
    return r;
}

/* A new adapter needs a capability for one release, because an older agent ignores its name. */
static const struct adapter_row {
    const char *name;
    bool is_optional;     /* a job without it resumes through the framework's resume arguments */
    bool saves_on_time;   /* it obeys checkpoint.max_interval */
    bool saves_privately; /* see exec/files/private_saves.h */
} adapters[] = {
    [WAFER__FRAMEWORK__ADAPTER__transformers] = { "transformers", true, true, true },
    [WAFER__FRAMEWORK__ADAPTER__lightning] = { "lightning", true, true, true },
    [WAFER__FRAMEWORK__ADAPTER__modelzoo] = { "modelzoo", false, false, false },
    [WAFER__FRAMEWORK__ADAPTER__pytorch] = { "pytorch", false, true, false },
};

static bool is_modelzoo(const Wafer__Framework *rules)
{
    return rules && rules->format == WAFER__CHECKPOINT_SPEC__FORMAT__modelzoo;
}

bool framework_has_phases(const Wafer__Framework *rules)
{
    return is_modelzoo(rules);
}

/* ModelZoo's Python code runs ahead of the wafer. */
bool framework_has_exact_lines(const Wafer__Framework *rules)
{
    return is_modelzoo(rules);
}

bool framework_is_for_loops(const Wafer__Framework *rules)
{
    return rules && rules->has_adapter && rules->adapter == WAFER__FRAMEWORK__ADAPTER__pytorch;
}

const Wafer__Framework *framework_of_trainer(const Wafer__Program *program)
{
    return framework_is_for_loops(program->framework_rules) ? NULL : program->framework_rules;
}

static const struct adapter_row *find_adapter(const Wafer__Program *program)
{
    const Wafer__Framework *rules = program->framework_rules;

    if (!rules || (program->has_adapter && !program->adapter))
        return NULL;
    /* An older framework file has no `adapter`, so its format decides. */
    if (!rules->has_adapter)
        return is_modelzoo(rules) ? &adapters[WAFER__FRAMEWORK__ADAPTER__modelzoo] : NULL;
    size_t row = (size_t)rules->adapter;
    return row < ELEMENTS(adapters) && adapters[row].name ? &adapters[row] : NULL;
}

const char *framework_adapter(const Wafer__Program *program)
{
    const struct adapter_row *adapter = find_adapter(program);

    return adapter ? adapter->name : NULL;
}

bool framework_adapts_loops(const Wafer__Program *program)
{
    return find_adapter(program) && framework_is_for_loops(program->framework_rules);
}

bool framework_saves_on_time(const Wafer__Program *program)
{
    const struct adapter_row *adapter = find_adapter(program);

    return adapter && adapter->saves_on_time;
}

bool framework_saves_privately(const Wafer__Program *program)
{
    const struct adapter_row *adapter = find_adapter(program);

    return adapter && adapter->saves_privately;
}

/* A snapshot sets PYTHONPATH too. */
bool framework_may_omit_adapter(const Wafer__Program *program)
{
    const struct adapter_row *adapter = find_adapter(program);
    bool may_have_no_loop =
        framework_adapts_loops(program) && program_variable(program, LOOP_ADAPTER_VARIABLE);

    return adapter && (adapter->is_optional || may_have_no_loop) &&
           !framework_has_phases(program->framework_rules) && !program->snapshot;
}

bool framework_gave_resume_args(const Wafer__Program *program)
{
    const Wafer__Framework *rules = program->framework_rules;

    if (!rules || !rules->n_resume_args || rules->n_resume_args != program->n_resume_args)
        return false;
    for (size_t i = 0; i < rules->n_resume_args; i++)
        if (strcmp(rules->resume_args[i], program->resume_args[i]) != 0)
            return false;
    return true;
}

const char *framework_output_dir(const Wafer__Program *program)
{
    const Wafer__Framework *rules = program->framework_rules;
    char *const *words = program->script ? program->args : program->command;
    size_t count = program->script ? program->n_args : program->n_command;

    for (size_t at = count; rules && at-- > 0;) {
        for (size_t i = 0; i < rules->n_output_options; i++) {
            size_t length = strlen(rules->output_options[i]);
            if (strncmp(words[at], rules->output_options[i], length) != 0)
                continue;
            if (words[at][length] == '=')
                return words[at] + length + 1;
            if (!words[at][length] && at + 1 < count)
                return words[at + 1];
        }
    }
    return NULL;
}
