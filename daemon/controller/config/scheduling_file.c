#include "config/scheduling_file.h"

#include <string.h>

#include "base/cleanup.h"
#include "base/memory.h"
#include "config/roles.h"
#include "model/job_name.h"
#include "model/limits.h"

#define DEPTH      1000
#define FACTOR_MAX 1000

struct schedule_rules scheduling_file_default(void)
{
    return (struct schedule_rules){ .backfill = SCHEDULE_BACKFILL_EASY,
                                    .order = SCHEDULE_ORDER_FCFS,
                                    .depth = DEPTH };
}

/* Two who are gone are two. */
static bool is_same_user(uid_t a, uid_t b)
{
    return a == b && a != ROLES_NOBODY;
}

static bool is_same(const Wafer__Share *a, const Wafer__Share *b)
{
    return strcmp(a->project ? a->project : "", b->project ? b->project : "") == 0 &&
           a->has_uid == b->has_uid && (!a->has_uid || is_same_user(a->uid, b->uid));
}

/* Users by name get their numbers here. */
static void check_share(struct findings *findings, const Wafer__Scheduling *file, size_t i)
{
    Wafer__Share *share = file->shares[i];
    owned(free) char *field = text_format("shares[%zu]", i);
    uid_t uid;

    if (!share->shares)
        findings_add(findings, field, "shares must be at least 1");
    if (share->user && share->has_uid) {
        findings_add(findings, field, "set only one of uid and user");
    } else if (share->user && roles_find_user(findings, field, share->user, &uid)) {
        share->has_uid = true;
        share->uid = uid;
    }
    for (size_t j = 0; j < i; j++)
        if (is_same(share, file->shares[j]))
            findings_add(findings, field, "duplicates an earlier entry");
}

static void check_weights(struct findings *findings, const Wafer__Weights *weights)
{
    if (weights && (weights->fair_share > SCORE_WEIGHT_MAX || weights->age > SCORE_WEIGHT_MAX ||
                    weights->size > SCORE_WEIGHT_MAX || weights->deadline > SCORE_WEIGHT_MAX))
        findings_add(findings, "weights", "each weight must be at most %d", SCORE_WEIGHT_MAX);
}

static void warn_of_unused(struct findings *findings, const Wafer__Scheduling *file)
{
    const struct schedule_rules rules = scheduling_file_rules(file);
    const struct {
        const char *key;
        bool is_set;
    } keys[] = {
        { "weights", file->weights },     { "half_life", file->half_life },
        { "age_full", file->age_full },   { "deadline_within", file->deadline_within },
        { "recompute", file->recompute }, { "shares", file->n_shares > 0 },
    };

    for (size_t i = 0; i < ELEMENTS(keys); i++)
        if (keys[i].is_set && rules.order != SCHEDULE_ORDER_POLICY)
            findings_warn(findings, keys[i].key,
                          "has no effect on scheduling without 'order: policy'");
    if (file->has_depth && rules.backfill != SCHEDULE_BACKFILL_CONSERVATIVE)
        findings_warn(findings, "depth", "has no effect without 'backfill: conservative'");
}

static void check_qos(struct findings *findings, const Wafer__Scheduling *file)
{
    if (file->n_qos > LIMIT_QOS_NAMES)
        findings_add(findings, "qos", "has %zu names; the maximum is %d", file->n_qos, LIMIT_QOS_NAMES);
    for (size_t i = 0; i < file->n_qos && i < LIMIT_QOS_NAMES; i++) {
        const char *name = file->qos[i]->name;
        owned(free) char *field = text_format("qos.%.80s", name);
        uint32_t priority;
        struct diag diag;
        if (!job_name_is_valid(name))
            findings_add(findings, field, "invalid name; use 1 to 63 characters from A-Z a-z 0-9 . _ -");
        else if (priority_parse(file->qos[i]->priority, &priority, &diag) < 0)
            findings_add(findings, field, "%s", diag.text);
        const Wafer__Decimal *factor = file->qos[i]->factor;
        if (factor && (factor->micro < 0 || factor->micro > FACTOR_MAX * INT64_C(1000000)))
            findings_add(findings, field, "factor must be from 0 to %d", FACTOR_MAX);
        for (size_t other = 0; other < i; other++)
            if (strcasecmp(name, file->qos[other]->name) == 0)
                findings_add(findings, field, "duplicates %.80s, because case is ignored", file->qos[other]->name);
    }
}

static void check_file(struct findings *findings, ProtobufCMessage *message)
{
    Wafer__Scheduling *file = (Wafer__Scheduling *)message;

    if (file->preempt && file->preempt->by->value > file->preempt->of->value)
        findings_add(
            findings, "preempt",
            "preempt.by must be a higher priority than preempt.of, or the same, as in {by: p1, of: p3}");
    check_qos(findings, file);
    check_weights(findings, file->weights);
    warn_of_unused(findings, file);
    for (size_t i = 0; i < file->n_shares; i++)
        check_share(findings, file, i);
    if (file->has_depth && !file->depth)
        findings_add(findings, "depth", "must be at least 1");
}

int scheduling_file_read(struct findings *findings, Wafer__Scheduling **ret)
{
    ProtobufCMessage *message;
    int r = findings_read_policy(findings, &wafer__scheduling__descriptor, check_file, &message);

    *ret = (Wafer__Scheduling *)message;
    return r;
}

struct preempt_rules scheduling_file_preempt(const Wafer__Scheduling *file)
{
    if (!file->preempt)
        return (struct preempt_rules){ 0, 0 };
    return (struct preempt_rules){ .by = file->preempt->by->value, .of = file->preempt->of->value };
}

/* The schema lists backfills and orders in the order of the scheduler's. */
struct schedule_rules scheduling_file_rules(const Wafer__Scheduling *file)
{
    struct schedule_rules rules = scheduling_file_default();

    _Static_assert((int)WAFER__SCHEDULING__BACKFILL__conservative ==
                       (int)SCHEDULE_BACKFILL_CONSERVATIVE,
                   "the same numbers");
    _Static_assert((int)WAFER__SCHEDULING__ORDER__policy == (int)SCHEDULE_ORDER_POLICY,
                   "the same numbers");
    if (file->has_backfill)
        rules.backfill = (enum schedule_backfill)file->backfill;
    if (file->has_order)
        rules.order = (enum schedule_order)file->order;
    if (file->has_depth)
        rules.depth = file->depth;
    return rules;
}

static void set_weight(uint32_t *weight, protobuf_c_boolean is_set, uint32_t value)
{
    if (is_set)
        *weight = value;
}

static void set_span(int64_t *span_us, const Wafer__Duration *duration)
{
    if (duration)
        *span_us = duration->us;
}

struct score_rules scheduling_file_scores(const Wafer__Scheduling *file)
{
    struct score_rules rules = score_rules_default();
    const Wafer__Weights *weights = file ? file->weights : NULL;

    if (!file)
        return rules;
    if (weights) {
        set_weight(&rules.weights[SCORE_SHARE], weights->has_fair_share, weights->fair_share);
        set_weight(&rules.weights[SCORE_AGE], weights->has_age, weights->age);
        set_weight(&rules.weights[SCORE_SIZE], weights->has_size, weights->size);
        set_weight(&rules.weights[SCORE_DEADLINE], weights->has_deadline, weights->deadline);
    }
    set_span(&rules.half_life_us, file->half_life);
    set_span(&rules.age_full_us, file->age_full);
    set_span(&rules.deadline_within_us, file->deadline_within);
    set_span(&rules.recompute_us, file->recompute);
    return rules;
}

struct score_share *scheduling_file_shares(const Wafer__Scheduling *file, size_t *ret_count)
{
    size_t count = file ? file->n_shares : 0;
    struct score_share *shares = memory_new((count + 1) * sizeof(*shares));

    for (size_t i = 0; i < count; i++)
        shares[i] =
            (struct score_share){ .project =
                                      file->shares[i]->project ? file->shares[i]->project : "",
                                  .of_user = file->shares[i]->has_uid,
                                  .uid = file->shares[i]->uid,
                                  .shares = file->shares[i]->shares };
    *ret_count = count;
    return shares;
}
