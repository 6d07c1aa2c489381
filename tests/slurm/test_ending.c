/* How an attempt in Slurm ends, on the scenarios in endings.txt.
 *
 * A line at the margin has the facts, which are named as in struct slurm_ending and struct
 * slurm_batch. Times are seconds, and the lease is 300, and the first epoch is 1. The indented line
 * after it is `waits`, or the cause and the detail. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/strings.h"
#include "slurm/ending.h"
#include "tap.h"

static struct strings lines; /* without comments: facts, result, facts, result ... */

struct scenario {
    struct slurm_ending ending;
    struct slurm_batch batch;
    Wafer__AttemptEnd end;
};

static Wafer__Cause cause_of(const char *name)
{
    const ProtobufCEnumValue *value =
        protobuf_c_enum_descriptor_get_value_by_name(&wafer__cause__descriptor, name);

    ck_assert_msg(value, "unknown cause %s", name);
    return (Wafer__Cause)value->value;
}

static void set_flag(struct scenario *self, const char *name)
{
    const struct {
        const char *name;
        bool *flag;
    } flags[] = {
        { "may_run", &self->ending.may_run },
        { "has_started", &self->ending.has_started },
        { "has_agent", &self->ending.has_agent },
        { "awaits_outbox", &self->ending.awaits_outbox },
        { "continues", &self->ending.continues },
        { "is_expiring", &self->ending.is_expiring },
        { "has_saved", &self->ending.has_saved },
        { "has_order", &self->ending.has_order },
        { "may_be_requeued", &self->batch.agents.may_be_requeued },
        { "has_run", &self->batch.has_run },
        { "has_given_up", &self->batch.has_given_up },
        { "is_cut_short", &self->batch.is_cut_short },
    };

    for (size_t i = 0; i < ELEMENTS(flags); i++)
        if (strcmp(flags[i].name, name) == 0) {
            *flags[i].flag = true;
            return;
        }
    ck_abort_msg("unknown word %s", name);
}

static void set_state(struct slurm_status *status, char *value)
{
    const char *state = strsep(&value, "@");
    struct diag diag;

    if (strcmp(state, "forgotten") == 0)
        slurm_status_forget(status, "wafer-1");
    else
        ck_assert_int_eq(slurm_status_describe(status, state, value ?: "", "", &diag), 0);
    snprintf(status->text, sizeof(status->text), "status");
}

static void add_fact(struct scenario *self, const char *key, char *value)
{
    if (strcmp(key, "slurm") == 0)
        set_state(&self->batch.status, value);
    else if (strcmp(key, "end") == 0)
        self->end.cause = cause_of(value);
    else if (strcmp(key, "before_slurm_signal") == 0)
        self->end.before_slurm_signal = true;
    else if (strcmp(key, "at_slurm_limit") == 0)
        self->end.at_slurm_limit = true;
    else if (strcmp(key, "is_last_sign") == 0)
        self->end.is_last_sign = true;
    else if (strcmp(key, "epoch") == 0)
        self->ending.epoch = strtoul(value, NULL, 10);
    else if (strcmp(key, "claimed") == 0)
        self->batch.status.runs.claimed = strtoul(value, NULL, 10);
    else if (strcmp(key, "ordered") == 0)
        self->batch.status.runs.ordered = strtoul(value, NULL, 10);
    else if (strcmp(key, "seen") == 0)
        self->batch.seen_epoch = strtoul(value, NULL, 10);
    else if (strcmp(key, "stop") == 0)
        self->ending.stop = cause_of(value);
    else if (strcmp(key, "now") == 0)
        self->ending.now_us = strtol(value, NULL, 10) * SECOND_US;
    else if (strcmp(key, "polled") == 0)
        self->batch.status_us = strtol(value, NULL, 10) * SECOND_US;
    else if (strcmp(key, "nodes") == 0)
        self->batch.submission.nodes = (uint32_t)strtoul(value, NULL, 10);
    else if (strcmp(key, "output") == 0)
        snprintf(self->batch.output.text, sizeof(self->batch.output.text), "%s", value);
    else if (strcmp(key, "ran") == 0)
        self->ending.may_run = self->ending.has_started = self->batch.has_run = true;
    else
        set_flag(self, key);
}

static char *result_of(const struct slurm_ending *ending)
{
    owned(free) char *text = NULL;

    if (!slurm_ending_is_certain(ending))
        return text_copy("    waits");
    Wafer__AttemptEnd end = slurm_ending_decide(ending, &text);
    return text_format(
        "    %s%s%s%s", end.requeued_in_slurm ? "next run after " : "",
        protobuf_c_enum_descriptor_get_value(&wafer__cause__descriptor, (int)end.cause)->name,
        end.detail ? " " : "", end.detail ?: "");
}

START_TEST(an_attempt_in_slurm_ends_as_its_scenario_says)
{
    const char *facts = lines.items[2 * (size_t)_i], *expected = lines.items[2 * (size_t)_i + 1];
    struct scenario self = {
        .ending = { .epoch = 1, .end_us = SECOND_US, .lease_us = 300 * SECOND_US },
        .batch = { .status.id = 7, .agents.first_epoch = 1, .submission.nodes = 1 },
        .end = WAFER__ATTEMPT_END__INIT
    };
    owned(free) char *copy = text_copy(facts);

    for (char *rest = copy, *value; (value = strsep(&rest, " "));) {
        const char *key = strsep(&value, "=");
        add_fact(&self, key, value);
    }
    self.ending.batch = &self.batch;
    self.ending.end = self.end.cause ? &self.end : NULL;
    owned(free) char *found = result_of(&self.ending);
    ck_assert_msg(strcmp(found, expected) == 0, "%s gave\n%s", facts, found);
}
END_TEST

static void read_scenarios(void)
{
    owned(free) char *path = text_format("%s/tests/slurm/endings.txt", getenv("top_srcdir") ?: ".");
    FILE *file = fopen(path, "re");
    char line[256];

    if (!file)
        abort();
    while (fgets(line, sizeof(line), file))
        if (line[0] != '#' && line[0] != '\n')
            strings_add(&lines, text_copy_length(line, strcspn(line, "\n")));
    fclose(file);
    if (lines.count % 2)
        abort();
}

int main(void)
{
    Suite *suite = suite_create("ending");
    TCase *tcase = tcase_create("ending");

    read_scenarios();
    tcase_add_loop_test(tcase, an_attempt_in_slurm_ends_as_its_scenario_says, 0,
                        (int)lines.count / 2);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
