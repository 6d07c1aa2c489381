#include "model/bind/bind_spelling.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "model/bind/bind_field.h"
#include "model/bind/bind_text.h"

static const struct {
    const char *type, *ours, *theirs;
} foreign_keys[] = {
    { "JobSpec", "limit", "time time_limit walltime timeout activeDeadlineSeconds" },
    { "JobSpec", "queue", "partition pool" },
    { "JobSpec", "systems", "nodes num_nodes nnodes num_csx replicas resources" },
    { "JobSpec", "project", "account namespace" },
    { "JobSpec", "name", "job_name metadata" },
    { "JobSpec", "after", "dependency dependencies depends_on" },
    { "JobSpec", "priority", "priorityClassName" },
    { "JobSpec", "title", "comment description" },
    { "JobSpec", "systems.memory", "mem" },
    { "JobSpec", "retry.max", "retries backoffLimit" },
    { "Program", "command", "cmd args entrypoint" },
    { "Program", "workdir", "chdir cwd workingDir" },
    { "Program", "env", "environment export" },
    { "Program", "ranks_per_system", "ntasks_per_node nproc_per_node" },
    { "Program", "stop_signal", "signal" },
    { "SystemsSpec", "count", "nodes max" },
    { "SystemsSpec", "memory", "mem" },
    { "SystemsSpec", "names", "nodelist" },
    { "Workload", "batch", "batch_size global_batch_size" },
    { "Workload", "steps", "max_steps num_steps" },
    { "Workload", "precision", "dtype torch_dtype fp16_type" },
    { "ModelSpec", "hidden", "hidden_size d_model n_embd" },
    { "ModelSpec", "ffn", "intermediate_size filter_size d_ff ffn_size" },
    { "ModelSpec", "kv_heads", "num_key_value_heads num_kv_heads" },
    { "ModelSpec", "head_size", "head_dim d_kv" },
    { "ModelSpec", "tied", "tie_word_embeddings share_embedding_weights" },
    { "ModelSpec", "layers", "num_hidden_layers num_layers n_layer n_layers" },
    { "ModelSpec", "heads", "num_attention_heads num_heads n_head n_heads" },
    { "ModelSpec", "vocab", "vocab_size" },
    { "ModelSpec", "seq", "seq_len seq_length max_position_embeddings n_positions" },
    { "ModelSpec", "params", "parameters num_parameters" },
    { "ModelSpec", "family", "model_type" },
    { "FallbackSpec", "pool", "queue partition" },
    { "CheckpointSpec", "every", "interval" },
    { "QuotaRule", "queue", "partition pool" },
    { "QuotaRule", "project", "account" },
    { "QuotaRule", "max_limit", "max_time max_wall" },
    { "QuotaRule", "max_grace", "grace grace_time" },
    { "QuotaRule", "submitted", "max_submit max_submit_jobs" },
    { "QuotaRule", "default_limit", "default_time" },
    { "QuotaRule", "running", "max_jobs max_running jobs" },
    { "QuotaRule", "only.priorities", "priority priorities" },
    { "QuotaRule", "only.qos", "qos" },
    { "QuotaRule", "held", "max_tres grp_tres max_tres_per_user" },
    { "QuotaRule", "each", "max_tres_per_job min_tres" },
    { "QuotaRule", "each_hours", "max_tres_mins" },
    { "QuotaRule", "held_hours", "grp_tres_run_mins" },
    { "QuotaRule", "used", "grp_tres_mins" },
    { "QuotaRule", "default", "defaults" },
    { "Amounts", "memory", "mem" },
    { "Amounts", "cost", "billing" },
    { "JobAmounts", "memory", "mem" },
    { "JobAmounts", "time", "limit walltime max_wall" },
    { "JobAmounts", "tasks", "array" },
    { "UsedAmounts", "memory", "mem" },
    { "UsedAmounts", "cost", "billing" },
    { "JobDefaults", "memory", "mem" },
    { "JobDefaults", "time", "limit walltime" },
    { "Price", "memory", "mem" },
    { "Qos", "factor", "usage_factor" },
    { "QuotaSelector", "projects", "account accounts" },
    { "QuotaSelector", "pools", "pool queue queues partition partitions" },
    { "QuotaSelector", "priorities", "priority" },
};

/* The key that a single value stands for: `systems: 2` is `systems: {count: 2}`. */
static const struct {
    const char *type, *key;
} main_keys[] = {
    { "SystemsSpec", "count" },    { "ModelSpec", "params" }, { "Program", "command" },
    { "FallbackSpec", "pool" },    { "RetrySpec", "max" },    { "KeepSpec", "last" },
    { "CheckpointSpec", "every" }, { "ResumeSpec", "from" },  { "StepCount", "steps" },
    { "DataSpec", "class" },       { "TokenPrice", "all" },   { "FallbackSystems", "count" },
};

const char *spelling_our_key(const ProtobufCMessageDescriptor *type, const char *key)
{
    for (size_t i = 0; i < ELEMENTS(foreign_keys); i++)
        if (strcmp(foreign_keys[i].type, type->short_name) == 0 &&
            keyword_in(key, foreign_keys[i].theirs))
            return foreign_keys[i].ours;
    return NULL;
}

/* Turn a scalar into a mapping with that one key, or without a key into a list of one element. */
static void wrap(struct node *node, const char *key)
{
    struct node *child = memory_copy(node, sizeof(*node));

    child->key = text_copy(key);
    node->kind = key ? NODE_MAPPING : NODE_SEQUENCE;
    node->text = NULL;
    node->length = 0;
    node_add(node, child);
}

/* Read one word with the shell's quoting. Returns what follows, or NULL if it needs a shell. */
static const char *scan_word(const char *text, struct buffer *word)
{
    char quote = 0;

    for (; *text && (quote || !strchr(" \t\n", *text)); text++) {
        if (quote ? *text == quote : *text == '"' || *text == '\'') {
            quote = (char)(quote ? 0 : *text);
            continue;
        }
        bool expands = *text == '`' || (*text == '$' && text[1] != '{');
        if ((expands && quote != '\'') ||
            (!quote && strchr(word->length ? "|&;<>()*" : "|&;<>()*~#", *text)))
            return NULL;
        if (*text == '\\' && text[1] && quote != '\'' && (!quote || strchr("\"\\$`", text[1])))
            text++;
        buffer_append(word, text, 1);
    }
    return quote ? NULL : text;
}

/* Turn a command line into the list of its words. */
static void split_words(struct node *node, struct bind_errors *errors)
{
    const char *text = node->text, *newline = strchr(text, '\n');
    bool assigns = strcmp(node->key, "command") == 0 && text[strcspn(text, "= ")] == '=';

    if (assigns || (newline && newline[1]))
        text = NULL;
    while (text && *(text += strspn(text, " \t\n"))) {
        owned(buffer_done) struct buffer word = BUFFER_EMPTY;
        struct node *item = node_new(NODE_SCALAR, node->at);
        text = scan_word(text, &word);
        item->length = word.length;
        item->text = buffer_text(&word);
        item->quoted = true;
        node_add(node, item);
    }
    node->kind = text ? NODE_SEQUENCE : NODE_REFUSED;
    if (!text)
        bind_errors_add(errors, node->at.line, node->at.column, "program",
                        "%s contains shell syntax or an unclosed quote; use program.script, or a "
                        "list of arguments",
                        node->key);
}

static void set_text(struct node *node, const char *text)
{
    free(node->text);
    node->text = text_copy(text);
    node->length = strlen(text);
}

static bool is_section(const ProtobufCFieldDescriptor *field)
{
    return field->type == PROTOBUF_C_TYPE_MESSAGE && !bind_text_find(field->descriptor);
}

static void normalise_scalar(const ProtobufCFieldDescriptor *field, struct node *node,
                             struct bind_errors *errors)
{
    bool is_list = field->label == PROTOBUF_C_LABEL_REPEATED;

    if (!node->length) {
        /* Not a list of values: an empty `projects:` would widen a role binding to all projects. */
        if (!node->quoted && is_section(field))
            set_text(node, "null");
    } else if (is_list && keyword_in(field->name, "command resume_args")) {
        split_words(node, errors);
    } else if (is_list) {
        if (!is_section(field) && !strpbrk(node->text, ", "))
            wrap(node, NULL);
    } else if (strcmp(field->name, "end") == 0 && fnmatch("???\?-?\?-??", node->text, 0) == 0) {
        owned(free) char *time = text_format("%sT23:59:59Z", node->text); /* a pilot's last day */
        set_text(node, time);
    } else if (is_section(field)) {
        const ProtobufCMessageDescriptor *type = field->descriptor;
        for (size_t i = 0; i < ELEMENTS(main_keys); i++)
            if (strcmp(main_keys[i].type, type->short_name) == 0)
                wrap(node, main_keys[i].key);
    }
}

static void normalise_header(struct node *item)
{
    static const char *const values[] = { "wafer/v1",   "Job",       "Site",     "Roles",
                                          "Scheduling", "Recovery",  "Platform", "Pool",
                                          "Client",     "Pilot",     "Costs",    "Labels",
                                          "Approvals",  "Retention", "Fallback", "PolicyTests",
                                          "Framework" };

    if (item->kind != NODE_SCALAR || !keyword_in(item->key, "apiVersion kind"))
        return;
    for (size_t i = 0; i < ELEMENTS(values); i++)
        if (keyword_equal(item->text, values[i]))
            set_text(item, values[i]);
}

/* Turn `{a: p1, b: {priority: p2}}` into `[{name: a, priority: p1}, {name: b, priority: p2}]`. */
static void list_by_name(const ProtobufCMessageDescriptor *type, struct node *mapping)
{
    size_t count = 0;

    mapping->kind = NODE_SEQUENCE;
    for (size_t i = 0; i < mapping->count; i++) {
        struct node *item = mapping->items[i];
        if (node_is_null(item)) {
            node_free(item);
            continue;
        }
        mapping->items[count++] = item;
        if (item->kind == NODE_SCALAR)
            wrap(item, type->fields[1].name);
        if (item->kind != NODE_MAPPING)
            continue;
        struct node *name = node_new(NODE_SCALAR, item->key_at);
        name->key = text_copy(type->fields[0].name);
        name->quoted = true;
        set_text(name, item->key);
        node_add(item, name);
    }
    mapping->count = count;
}

/* The field that `item` sets. A second spelling of a key stays unknown, so it is reported. */
static const ProtobufCFieldDescriptor *normalise_key(const ProtobufCMessageDescriptor *type,
                                                     const struct node *mapping, struct node *item)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(type, item->key);

    for (unsigned i = 0; !field && i < type->n_fields; i++)
        if (keyword_equal(item->key, type->fields[i].name) &&
            !node_find(mapping, type->fields[i].name)) {
            field = &type->fields[i];
            free(item->key);
            item->key = text_copy(field->name);
        }
    return field;
}

void spelling_normalise(const ProtobufCMessageDescriptor *type, struct node *node,
                        struct bind_errors *errors)
{
    for (size_t i = 0; i < node->count; i++) {
        struct node *item = node->items[i];
        if (node->kind != NODE_MAPPING) {
            spelling_normalise(type, item, errors);
            continue;
        }
        const ProtobufCFieldDescriptor *field = normalise_key(type, node, item);
        if (!field || node_is_null(item))
            continue;
        if (item->kind == NODE_SCALAR && strlen(item->text) == item->length)
            normalise_scalar(field, item, errors);
        if (item->kind == NODE_MAPPING && field_is_by_name(field))
            list_by_name(field->descriptor, item);
        if (protobuf_c_message_descriptor_get_field_by_name(type, "apiVersion"))
            normalise_header(item);
        if (field->type == PROTOBUF_C_TYPE_MESSAGE && !field_is_pairs(field))
            spelling_normalise(field->descriptor, item, errors);
    }
}

char *spelling_months_advice(const char *text)
{
    int length = (int)strspn(text, "0123456789.");
    const char *unit = text + length + strspn(text + length, " ");
    int64_t us;

    if ((strcmp(unit, "m") != 0 && strcmp(unit, "M") != 0) || duration_parse(text, &us, NULL) < 0)
        return NULL;
    return text_format("write %.*smin for minutes, or %" PRId64 "d for months", length, text,
                       us / (MINUTE_US / 30));
}

static void warn_of_months(const struct node *retention, const char *file, struct buffer *lines)
{
    for (size_t i = 0; i < retention->count; i++) {
        const struct node *period = retention->items[i];
        owned(free) char *advice = period->text ? spelling_months_advice(period->text) : NULL;
        if (advice)
            buffer_format(lines, "%s: retention.%s: %s means minutes: %s\n", file, period->key,
                          period->text, advice);
    }
}

void spelling_warn(const struct node *node, const char *file, struct buffer *lines)
{
    if (node->kind == NODE_MAPPING && node->key && keyword_in(node->key, "retention"))
        warn_of_months(node, file, lines);
    for (size_t i = 0; i < node->count; i++)
        spelling_warn(node->items[i], file, lines);
    if (node->kind != NODE_SCALAR || !node->key ||
        !keyword_in(node->key, "steps tokens params max_steps every_steps hard soft max_cost"))
        return;
    const char *text = node->text;
    int whole = (int)strspn(text, "0123456789");
    if (whole >= 1 && whole <= 3 && *text != '0' && text[whole] == '.' &&
        strspn(text + whole + 1, "0123456789") == 3 && (!text[whole + 4] || text[whole + 4] == ' '))
        buffer_format(lines,
                      "%s:%u:%u: %s: the dot in %.*s is read as a decimal point; if you mean "
                      "thousands, write %.*s%.3s\n",
                      file, node->at.line, node->at.column, node->key, whole + 4, text, whole, text,
                      text + whole + 1);
}
