/* How an attempt in Slurm ends, on the scenarios in endings.txt, and what its slot does next, on
 * those in slots.txt.
 *
 * A line at the margin has the facts, which are named as in struct slurm_ending and struct
 * slurm_batch. Times are seconds, and the lease is 300, and the first epoch is 1. The indented line
 * after it is `waits`, or the cause and the detail. In slots.txt, it is the action. */
#include <check.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/strings.h"
#include "slurm/slot.h"
#include "tap.h"

static struct strings lines; /* without comments: facts, result, facts, result ... */
static int ending_count;     /* the scenarios of slots.txt follow these */

struct scenario {
    struct slot_facts slot;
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
        { "is_obsolete", &self->slot.is_obsolete },
        { "is_leader", &self->slot.is_leader },
        { "is_withdrawing", &self->slot.is_withdrawing },
        { "has_withdrawn_order", &self->slot.has_withdrawn_order },
        { "has_leader_ended", &self->slot.has_leader_ended },
        { "is_started", &self->slot.is_started },
        { "may_start_courier", &self->slot.may_start_courier },
        { "has_run_dir", &self->batch.agents.plan.has_run_dir },
        { "has_one_agent", &self->batch.agents.plan.has_one_agent },
        { "may_run", &self->ending.may_run },
        { "has_started", &self->ending.has_started },
        { "has_agent", &self->ending.has_agent },
        { "awaits_outbox", &self->ending.awaits_outbox },
        { "continues", &self->ending.continues },
        { "is_expiring", &self->ending.is_expiring },
        { "has_saved", &self->ending.has_saved },
        { "has_order", &self->ending.has_order },
        { "may_be_requeued", &self->batch.agents.plan.may_be_requeued },
        { "may_be_dropped", &self->batch.may_be_dropped },
        { "has_valid_dependency", &self->batch.status.has_valid_dependency },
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

/* The save has no step, and Waferd has reduced the script's limit. */
static void add_save_at_warning(struct scenario *self)
{
    static Wafer__ProgramExit exit = WAFER__PROGRAM_EXIT__INIT;

    exit.saved = WAFER__PROGRAM_EXIT__SAVED__POSSIBLY;
    self->end.after_warning = self->ending.is_expiring = true;
    self->end.exit = &exit;
    self->ending.limit =
        (struct time_limit){ .slurm_us = MINUTE_US, .whole_us = HOUR_US, .left_us = HOUR_US };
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
    else if (strcmp(key, "asks_for_retry") == 0)
        self->end.asks_for_retry = true;
    else if (strcmp(key, "has_successor") == 0)
        self->end.has_successor = true;
    else if (strcmp(key, "saved_at_warning") == 0)
        add_save_at_warning(self);
    else if (strcmp(key, "own_limit") == 0)
        self->ending.limit = (struct time_limit){
            .slurm_us = HOUR_US, .whole_us = HOUR_US, .left_us = HOUR_US, .is_native_script = true
        };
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
    else if (strcmp(key, "courier") == 0)
        self->slot.courier_us = strtol(value, NULL, 10) * SECOND_US;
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
        "    %s%s%s%s%s", end.requeued_in_slurm ? "next run after " : "",
        end.failed_boot ? "failed boot: " : "",
        protobuf_c_enum_descriptor_get_value(&wafer__cause__descriptor, (int)end.cause)->name,
        end.detail ? " " : "", end.detail ?: "");
}

static char *action_of(const struct slot_facts *slot)
{
    static const char *const names[] = {
        [SLOT_WAIT] = "wait",
        [SLOT_START_COURIER] = "start_courier",
        [SLOT_WITHDRAW_ORDER] = "withdraw_order",
        [SLOT_REPORT_WITHDRAWAL] = "report_withdrawal",
        [SLOT_REPORT_END] = "report_end",
        [SLOT_KILL_PROGRAM] = "kill_program",
        [SLOT_DISMISS_AGENT] = "dismiss_agent",
        [SLOT_WATCH_TIME_LIMIT] = "watch_time_limit",
    };

    return text_format("    %s", names[slot_next(slot)]);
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
    self.slot.ending = self.ending;
    owned(free) char *found = _i < ending_count ? result_of(&self.ending) : action_of(&self.slot);
    ck_assert_msg(strcmp(found, expected) == 0, "%s gave\n%s", facts, found);
}
END_TEST

static void read_scenarios(const char *name)
{
    owned(free) char *path = text_format("%s/tests/slurm/%s", getenv("top_srcdir") ?: ".", name);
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

    read_scenarios("endings.txt");
    ending_count = (int)lines.count / 2;
    read_scenarios("slots.txt");
    tcase_add_loop_test(tcase, an_attempt_in_slurm_ends_as_its_scenario_says, 0,
                        (int)lines.count / 2);
    suite_add_tcase(suite, tcase);
    return tap_run(suite);
}
