/* checkpoint — the verbs of `wafer ckpt`. */
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "cli/client/connection.h"
#include "cli/client/list_poll.h"
#include "cli/client/jobs/targets.h"
#include "cli/cmd/in_place/comparison.h"
#include "cli/cmd/jobs/list.h"
#include "cli/options/run.h"
#include "cli/text/table.h"
#include "cli/text/units.h"
#include "cli/view/noun.h"
#include "cli/view/output.h"
#include "cli/view/page.h"
#include "model/files/originals.h"
#include "model/message.h"

/* ---- how checkpoints are shown -------------------------------------------------------------- */

static const char *state_name(const Wafer__Checkpoint *checkpoint)
{
    const ProtobufCEnumValue *value = protobuf_c_enum_descriptor_get_value(
        &wafer__checkpoint__state__descriptor, (int)checkpoint->state);

    if (checkpoint->directory)
        return in_place_state(checkpoint);
    return checkpoint->has_state && value ? value->name : NULL;
}

static enum style state_style(const Wafer__Checkpoint *checkpoint)
{
    switch (checkpoint->state) {
    case WAFER__CHECKPOINT__STATE__VERIFIED: return STYLE_GOOD;
    case WAFER__CHECKPOINT__STATE__INCOMPLETE:
    case WAFER__CHECKPOINT__STATE__CORRUPT: return STYLE_BAD;
    default: return STYLE_NONE;
    }
}

static void print_plain(const ProtobufCMessage *item)
{
    const Wafer__Checkpoint *checkpoint = (const Wafer__Checkpoint *)item;
    struct record record = { 0 };

    output_text(&record, checkpoint->id);
    output_number(&record, checkpoint->has_job, checkpoint->job);
    output_number(&record, checkpoint->has_attempt, checkpoint->attempt);
    output_number(&record, checkpoint->has_step, checkpoint->step);
    output_text(&record, state_name(checkpoint));
    output_number(&record, checkpoint->has_bytes, (uint64_t)checkpoint->bytes);
    output_number(&record, checkpoint->has_shards, checkpoint->shards);
    output_text(&record,
                checkpoint->metric ? units_decimal(checkpoint->metric->micro, 6).text : NULL);
    output_text(&record, checkpoint->has_pinned ? checkpoint->pinned ? "yes" : "no" : NULL);
    output_time(&record, checkpoint->created_at);
    output_text(&record, checkpoint->detail);
    output_end(&record);
}

static char *name_of(const ProtobufCMessage *item)
{
    return text_copy(((const Wafer__Checkpoint *)item)->id);
}

static char *sentence_of(const ProtobufCMessage *item)
{
    const Wafer__Checkpoint *checkpoint = (const Wafer__Checkpoint *)item;
    const char *state = state_name(checkpoint);

    return text_format("checkpoint %s: %s%s%s%s", checkpoint->id, state ? state : "-",
                       checkpoint->pinned ? ", pinned" : "", checkpoint->detail ? ": " : "",
                       checkpoint->detail ? checkpoint->detail : "");
}

const struct noun checkpoint_noun = {
    .item_schema = "wafer.checkpoint/v1",
    .list_schema = "wafer.checkpoint.list/v1",
    .type = &wafer__checkpoint__descriptor,
    .envelope = &wafer__checkpoint_item__descriptor,
    .name = name_of,
    .plain = print_plain,
    .sentence = sentence_of,
};

/* Where a checkpoint in place is, or else its detail. The caller frees it. */
static char *detail_of(const Wafer__Checkpoint *checkpoint)
{
    if (!checkpoint->directory)
        return text_copy(checkpoint->detail);
    return text_format("%s%s%s on %s", checkpoint->detail ? checkpoint->detail : "",
                       checkpoint->detail ? "; " : "", checkpoint->directory, checkpoint->host);
}

static void print_table(const struct command *command, const ProtobufCMessage *message)
{
    const Wafer__CheckpointList *list = (const Wafer__CheckpointList *)message;
    static const struct column columns[] = {
        { "CHECKPOINT", 0, 0, false }, { "ATTEMPT", 0, 1, true }, { "STEP", 0, 3, true },
        { "STATE", 0, 0, false },      { "SIZE", 0, 0, true },    { "SHARDS", 0, 5, true },
        { "METRIC", 0, 4, true },      { "PIN", 0, 0, false },    { "CREATED", 0, 2, false },
        { "DETAIL", 32, 0, false },
    };
    owned(table_free) struct table *table = table_new(columns, ELEMENTS(columns), &command->out);
    owned(comparison_done) struct comparison comparison = { .command = command };
    int64_t bytes = 0;

    for (size_t i = 0; i < list->n_in_place; i++)
        comparison_check(&comparison, list->in_place[i]);
    for (size_t i = 0, other = 0; i < list->n_items || other < list->n_in_place;) {
        bool is_stored = other == list->n_in_place ||
                         (i < list->n_items && list->items[i]->step <= list->in_place[other]->step);
        const Wafer__Checkpoint *checkpoint = is_stored ? list->items[i++] : list->in_place[other++];
        owned(free) char *detail = detail_of(checkpoint);

        bytes += is_stored ? checkpoint->bytes : 0;
        table_cell(table, STYLE_NONE, checkpoint->id);
        table_cell(table, STYLE_NONE,
                   checkpoint->has_attempt ? units_grouped(checkpoint->attempt).text : NULL);
        table_cell(table, STYLE_NONE,
                   checkpoint->has_step ? units_grouped(checkpoint->step).text : NULL);
        table_cell(table, state_style(checkpoint), state_name(checkpoint));
        table_cell(table, STYLE_NONE,
                   checkpoint->has_bytes ? units_bytes(checkpoint->bytes).text : NULL);
        table_cell(table, STYLE_NONE,
                   checkpoint->has_shards ? units_grouped(checkpoint->shards).text : NULL);
        table_cell(table, STYLE_NONE,
                   checkpoint->metric ? units_decimal(checkpoint->metric->micro, 4).text : NULL);
        table_cell(table, STYLE_NONE, checkpoint->pinned ? "yes" : NULL);
        table_cell(table, STYLE_NONE,
                   checkpoint->created_at
                       ? units_time(checkpoint->created_at->us, command->utc).text
                       : NULL);
        table_cell(table, STYLE_NONE, detail);
    }
    if (list->n_items || list->n_in_place)
        table_print(table, !command_has(command, FLAG_NO_HEADER));
    owned(free) char *count = noun_count(message, "checkpoint");
    if (list->n_in_place)
        output_line(command, "%s in the vault, %s; %zu in place", count, units_bytes(bytes).text,
                    list->n_in_place);
    else
        output_line(command, "%s, %s", count, units_bytes(bytes).text);
    if (list->has_snapshot_bytes)
        output_line(command, "code snapshot, %s: %s", units_bytes(list->snapshot_bytes).text,
                    command_has(command, FLAG_DRY_RUN) ? "would be deleted" : "deleted");
}

static void print_page(const struct command *command, const Wafer__Checkpoint *checkpoint)
{
    page_heading(command, state_style(checkpoint), "checkpoint %s  %s%s", checkpoint->id,
                 state_name(checkpoint) ? state_name(checkpoint) : "-",
                 checkpoint->pinned ? "  pinned" : "");
    page_format(command, "job", "%" PRIu64 "  attempt %" PRIu32, checkpoint->job,
                checkpoint->attempt);
    if (checkpoint->has_lineage && checkpoint->lineage != checkpoint->job)
        page_format(command, "lineage", "%" PRIu64, checkpoint->lineage);
    page_field(command, "step", checkpoint->has_step ? units_grouped(checkpoint->step).text : NULL);
    if (checkpoint->directory)
        page_format(command, "size", "%s, only in %s on %s", units_bytes(checkpoint->bytes).text,
                    checkpoint->directory, checkpoint->host);
    else
        page_format(command, "size", "%s in %" PRIu32 " shard%s", units_bytes(checkpoint->bytes).text,
                checkpoint->shards, checkpoint->shards == 1 ? "" : "s");
    if (checkpoint->metric)
        page_field(command, "metric", units_decimal(checkpoint->metric->micro, 4).text);
    page_time(command, "created", checkpoint->created_at);
    page_field(command, "manifest", checkpoint->manifest);
    if (checkpoint->detail)
        page_field(command, "detail", checkpoint->detail);
}

/* ---- verbs on a job ------------------------------------------------------------------------- */

static int list_checkpoints(const struct command *command, Wafer__Request *request)
{
    return list_poll(command, &checkpoint_noun, request, BIT(WAFER__RESPONSE__BODY_CHECKPOINTS),
                     print_table);
}

int run_ckpt_ls(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointListRequest body = WAFER__CHECKPOINT_LIST_REQUEST__INIT;
    Wafer__Target target;
    int exit = target_read(command, command->targets[0], &target);

    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_LIST;
    request.checkpoint_list = &body;
    return exit ? exit : list_checkpoints(command, &request);
}

static int prune_job(struct connection *connection, Wafer__Request *request,
                     Wafer__CheckpointList **all)
{
    owned(response_free) Wafer__Response *response = NULL;
    int exit =
        connection_call(connection, request, BIT(WAFER__RESPONSE__BODY_CHECKPOINTS), &response);

    if (exit)
        return exit;
    const Wafer__CheckpointList *list = response->checkpoints;
    if (!*all) {
        *all = MESSAGE_COPY(list);
        return 0;
    }
    for (size_t i = 0; i < list->n_items; i++)
        MESSAGE_APPEND(*all, items, MESSAGE_COPY(list->items[i]));
    for (size_t i = 0; i < list->n_in_place; i++)
        MESSAGE_APPEND(*all, in_place, MESSAGE_COPY(list->in_place[i]));
    (*all)->total += list->total;
    (*all)->has_snapshot_bytes |= list->has_snapshot_bytes;
    (*all)->snapshot_bytes += list->snapshot_bytes;
    return 0;
}

/* A refusal for one job does not stop the others. Their checkpoints are printed as one list. */
int run_ckpt_prune(const struct command *command)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(targets_done) struct targets targets = { .count = 0 };
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointPruneRequest body = WAFER__CHECKPOINT_PRUNE_REQUEST__INIT;
    Wafer__CheckpointList *all = NULL;
    int exit = noun_check_columns(command, &checkpoint_noun);

    if (!exit)
        exit = list_read_deletion_targets(command, false, &targets);
    if (!exit)
        exit = targets_confirm(command, targets.count);
    if (!exit)
        exit = connection_open(command, &connection);
    if (exit)
        return exit;
    body.has_dry_run = body.dry_run = command_has(command, FLAG_DRY_RUN);
    body.has_all = body.all = command_has(command, FLAG_PRUNE_ALL);
    body.has_keep_bases = body.keep_bases = !command->target_count;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_PRUNE;
    request.checkpoint_prune = &body;
    for (size_t i = 0; i < targets.count && !connection_is_broken(connection); i++) {
        body.target = &targets.items[i];
        int failed = prune_job(connection, &request, &all);
        exit = exit ? exit : failed;
    }
    if (all && !noun_print_list(command, &checkpoint_noun, &all->base))
        print_table(command, &all->base);
    wafer__checkpoint_list__free_unpacked(all, NULL);
    return exit;
}

/* ---- verbs on checkpoints ------------------------------------------------------------------- */

static void print_one(const struct command *command, const Wafer__Checkpoint *checkpoint,
                      bool is_line)
{
    if (noun_print_item(command, &checkpoint_noun, &checkpoint->base, is_line) ||
        command_has(command, FLAG_QUIET))
        return;
    owned(free) char *sentence = sentence_of(&checkpoint->base);
    output_line(command, "%s", sentence);
}

typedef void (*print_fn)(const struct command *command, const Wafer__Checkpoint *checkpoint,
                         bool is_line);

/* `target` is the one that the request points to. One after the other: verifying reads much. */
static int each_checkpoint(const struct command *command, Wafer__Request *request,
                           Wafer__CheckpointTarget *target, print_fn print)
{
    owned(connection_close) struct connection *connection = NULL;
    owned(words_done) struct words words = { .count = 0 };
    int worst = 0;
    int exit = noun_check_columns(command, &checkpoint_noun);

    if (!exit)
        exit = words_read(command, "checkpoint", &words);
    if (!exit)
        exit = connection_open(command, &connection);
    for (size_t i = 0; i < words.count && !exit; i++) {
        owned(response_free) Wafer__Response *response = NULL;
        int failed = checkpoint_target_read(command, words.items[i], target);

        if (!failed)
            failed = connection_call(connection, request, BIT(WAFER__RESPONSE__BODY_CHECKPOINTS),
                                     &response);
        for (size_t j = 0; response && j < response->checkpoints->n_items; j++) {
            const Wafer__Checkpoint *checkpoint = response->checkpoints->items[j];
            print(command, checkpoint, words.count > 1);
            if (checkpoint->state == WAFER__CHECKPOINT__STATE__CORRUPT &&
                request->body_case == WAFER__REQUEST__BODY_CHECKPOINT_VERIFY)
                failed = EXIT_DIFFERENT; /* it did what was asked, and that is the answer */
        }
        for (size_t j = 0; response && j < response->checkpoints->n_in_place; j++)
            print(command, response->checkpoints->in_place[j], words.count > 1);
        if (failed && connection_is_broken(connection))
            exit = failed;
        worst = worst ? worst : failed;
    }
    return exit ? exit : worst;
}

static void print_whole(const struct command *command, const Wafer__Checkpoint *checkpoint,
                        bool is_line)
{
    owned(comparison_done) struct comparison comparison = { .command = command };

    comparison_check(&comparison, (Wafer__Checkpoint *)checkpoint);
    if (!noun_print_item(command, &checkpoint_noun, &checkpoint->base, is_line))
        print_page(command, checkpoint);
}

int run_ckpt_show(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointShowRequest body = WAFER__CHECKPOINT_SHOW_REQUEST__INIT;
    Wafer__CheckpointTarget target;

    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_SHOW;
    request.checkpoint_show = &body;
    return each_checkpoint(command, &request, &target, print_whole);
}

int run_ckpt_verify(const struct command *command)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointVerifyRequest body = WAFER__CHECKPOINT_VERIFY_REQUEST__INIT;
    Wafer__CheckpointTarget target;

    body.target = &target;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_VERIFY;
    request.checkpoint_verify = &body;
    return each_checkpoint(command, &request, &target, print_one);
}

static int pin(const struct command *command, bool pinned)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__CheckpointPinRequest body = WAFER__CHECKPOINT_PIN_REQUEST__INIT;
    Wafer__CheckpointTarget target;

    body.target = &target;
    body.pinned = pinned;
    request.body_case = WAFER__REQUEST__BODY_CHECKPOINT_PIN;
    request.checkpoint_pin = &body;
    return each_checkpoint(command, &request, &target, print_one);
}

int run_ckpt_pin(const struct command *command)
{
    return pin(command, true);
}

int run_ckpt_unpin(const struct command *command)
{
    return pin(command, false);
}
