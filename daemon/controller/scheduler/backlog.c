#include "scheduler/backlog.h"

#include <stdlib.h>

#include "base/map.h"
#include "base/memory.h"
#include "base/minmax.h"

enum { BIN_JOBS = 32 };

/* What the order and a filter need to know of a job, or the best of each among several jobs. */
struct traits {
    int64_t given_score; /* of a newcomer */
    int64_t eligible_us, latest_us, limit_us;
    uint64_t number;
    uint32_t scored_systems, systems;
    uint16_t bucket;
};

struct member {
    struct traits traits;
    struct schedule_entry *entry;
};

/* Never empty. */
struct bin {
    struct group *group;
    struct bin *previous, *next;
    struct traits own;  /* the best of its members */
    struct traits rest; /* the best of those and of all later bins */
    struct member *members;
    size_t count, capacity;
};

/* The jobs of one account, or the newcomers. An empty group stays until the next scoring. */
struct group {
    uint64_t account;
    int64_t share;
    struct bin *first, *last;
};

struct backlog {
    struct score_basis basis;
    struct group newcomers; /* added since the last scoring */
    struct group **groups;
    size_t group_count, group_capacity;
    struct map groups_by_account, bins_by_entry;
    uint64_t changes;
};

/* ---- bins ---- */

static void improve(struct traits *best, const struct traits *other)
{
    best->given_score = max_i64(best->given_score, other->given_score);
    best->eligible_us = min_i64(best->eligible_us, other->eligible_us);
    best->latest_us = min_i64(best->latest_us, other->latest_us);
    best->limit_us = min_i64(best->limit_us, other->limit_us);
    best->number = min_u64(best->number, other->number);
    best->scored_systems = (uint32_t)max_u64(best->scored_systems, other->scored_systems);
    best->systems = (uint32_t)min_u64(best->systems, other->systems);
    best->bucket = (uint16_t)min_u64(best->bucket, other->bucket);
}

static bool are_equal(const struct traits *a, const struct traits *b)
{
    return a->given_score == b->given_score && a->eligible_us == b->eligible_us &&
           a->latest_us == b->latest_us && a->limit_us == b->limit_us && a->number == b->number &&
           a->scored_systems == b->scored_systems && a->systems == b->systems &&
           a->bucket == b->bucket;
}

static bool update_rest(struct bin *bin)
{
    struct traits before = bin->rest;

    bin->rest = bin->own;
    if (bin->next)
        improve(&bin->rest, &bin->next->rest);
    return !are_equal(&before, &bin->rest);
}

/* After a change of the bin's members, or of its successor. */
static void propagate(struct bin *bin)
{
    update_rest(bin);
    while (bin->previous && update_rest(bin->previous))
        bin = bin->previous;
}

static void group_add(struct backlog *backlog, struct group *group, const struct member *member)
{
    struct bin *bin = group->last;

    if (!bin || bin->count == BIN_JOBS) {
        bin = NEW(struct bin);
        *bin = (struct bin){ .group = group, .previous = group->last, .own = member->traits };
        *(group->last ? &group->last->next : &group->first) = bin;
        group->last = bin;
    }
    ARRAY_RESERVE(bin->members, bin->count, bin->capacity);
    bin->members[bin->count++] = *member;
    improve(&bin->own, &member->traits);
    propagate(bin);
    map_put(&backlog->bins_by_entry, (uintptr_t)member->entry, bin);
}

static void bin_free(struct bin *bin)
{
    *(bin->previous ? &bin->previous->next : &bin->group->first) = bin->next;
    *(bin->next ? &bin->next->previous : &bin->group->last) = bin->previous;
    free(bin->members);
    free(bin);
}

static void group_clear(struct group *group)
{
    for (struct bin *bin = group->first, *next; bin; bin = next) {
        next = bin->next;
        bin_free(bin);
    }
}

struct backlog *backlog_new(void)
{
    return NEW(struct backlog);
}

struct backlog *backlog_free(struct backlog *backlog)
{
    if (!backlog)
        return NULL;
    group_clear(&backlog->newcomers);
    for (size_t i = 0; i < backlog->group_count; i++) {
        group_clear(backlog->groups[i]);
        free(backlog->groups[i]);
    }
    free(backlog->groups);
    map_done(&backlog->groups_by_account);
    map_done(&backlog->bins_by_entry);
    free(backlog);
    return NULL;
}

void backlog_add(struct backlog *backlog, struct waiting_slot slot)
{
    const struct member member = { { .given_score = slot.entry->score,
                                     .limit_us = slot.limit_us,
                                     .number = slot.entry->number,
                                     .systems = slot.systems,
                                     .bucket = slot.entry->bucket },
                                   slot.entry };

    backlog->changes++;
    group_add(backlog, &backlog->newcomers, &member);
}

void backlog_remove(struct backlog *backlog, const struct schedule_entry *entry)
{
    struct bin *bin = map_remove(&backlog->bins_by_entry, (uintptr_t)entry);
    size_t at = 0;

    backlog->changes++;
    while (bin->members[at].entry != entry)
        at++;
    bin->members[at] = bin->members[--bin->count];
    if (!bin->count) {
        struct bin *previous = bin->previous;
        bin_free(bin);
        if (previous)
            propagate(previous);
        return;
    }
    bin->own = bin->members[0].traits;
    for (size_t i = 1; i < bin->count; i++)
        improve(&bin->own, &bin->members[i].traits);
    propagate(bin);
}

/* ---- scoring ---- */

static struct group *group_get(struct backlog *backlog, uint64_t account)
{
    struct group *group = map_get(&backlog->groups_by_account, account);

    if (group)
        return group;
    group = NEW(struct group);
    group->account = account;
    map_put(&backlog->groups_by_account, account, group);
    ARRAY_RESERVE(backlog->groups, backlog->group_count, backlog->group_capacity);
    backlog->groups[backlog->group_count++] = group;
    return group;
}

static void file_newcomers(struct backlog *backlog, const struct scheduler_scoring *scoring)
{
    for (const struct bin *bin = backlog->newcomers.first; bin; bin = bin->next)
        for (size_t i = 0; i < bin->count; i++) {
            struct member member = bin->members[i];
            const struct score_job job = scoring->describe(scoring->userdata, member.entry);
            member.traits.given_score = 0;
            member.traits.eligible_us = job.eligible_us;
            member.traits.latest_us = job.latest_us;
            member.traits.scored_systems = job.systems;
            group_add(backlog, group_get(backlog, job.account), &member);
        }
    group_clear(&backlog->newcomers);
}

void backlog_score(struct backlog *backlog, const struct scheduler_scoring *scoring)
{
    size_t kept = 0;

    backlog->basis = scoring->basis;
    file_newcomers(backlog, scoring);
    for (size_t i = 0; i < backlog->group_count; i++) {
        struct group *group = backlog->groups[i];
        if (!group->first) {
            free(map_remove(&backlog->groups_by_account, group->account));
            continue;
        }
        group->share = scoring->describe(scoring->userdata, group->first->members[0].entry).share;
        backlog->groups[kept++] = group;
    }
    backlog->group_count = kept;
}

/* ---- cursors ---- */

struct rank {
    int64_t score;
    uint64_t number;
    uint16_t bucket;
};

/* Jobs that a cursor has yet to reach, none of which comes before `rank`. */
struct item {
    struct rank rank;
    enum { ITEM_JOB, ITEM_BIN, ITEM_REST /* the bin and all later ones */ } kind;
    union {
        const struct member *member;
        const struct bin *bin;
    };
};

struct backlog_cursor {
    const struct backlog *backlog;
    struct rank position;
    bool has_position; /* false before the first job */
    bool is_filled;
    uint64_t changes;   /* of the backlog, when the heap was filled */
    struct item *items; /* a heap, with the first in the order on top */
    size_t count, capacity;
};

static bool is_before(const struct rank *a, const struct rank *b)
{
    if (a->bucket != b->bucket)
        return a->bucket < b->bucket;
    return a->score != b->score ? a->score > b->score : a->number < b->number;
}

static struct rank rank_of(const struct backlog *backlog, const struct group *group,
                           const struct traits *traits)
{
    const struct score_job job = { group->account, group->share, traits->eligible_us,
                                   traits->latest_us, traits->scored_systems };
    int64_t factors[SCORE_TERMS];
    int64_t score = group == &backlog->newcomers ? traits->given_score
                                                 : score_of(&backlog->basis, &job, factors);

    return (struct rank){ score, traits->number, traits->bucket };
}

static void push(struct backlog_cursor *cursor, struct item item)
{
    ARRAY_RESERVE(cursor->items, cursor->count, cursor->capacity);
    size_t at = cursor->count++;
    for (; at && is_before(&item.rank, &cursor->items[(at - 1) / 2].rank); at = (at - 1) / 2)
        cursor->items[at] = cursor->items[(at - 1) / 2];
    cursor->items[at] = item;
}

static struct item pop(struct backlog_cursor *cursor)
{
    struct item *items = cursor->items;
    const struct item top = items[0], last = items[--cursor->count];
    size_t at = 0;

    for (size_t child; (child = 2 * at + 1) < cursor->count; at = child) {
        child += child + 1 < cursor->count && is_before(&items[child + 1].rank, &items[child].rank);
        if (!is_before(&items[child].rank, &last.rank))
            break;
        items[at] = items[child];
    }
    items[at] = last;
    return top;
}

static bool may_fit(const struct waiting_filter *filter, const struct traits *traits)
{
    return waiting_fits(filter, traits->systems, traits->limit_us);
}

static void push_rest(struct backlog_cursor *cursor, const struct bin *bin,
                      const struct waiting_filter *filter)
{
    while (bin && may_fit(filter, &bin->rest) && !may_fit(filter, &bin->own))
        bin = bin->next;
    if (bin && may_fit(filter, &bin->own))
        push(cursor, (struct item){ rank_of(cursor->backlog, bin->group, &bin->rest), ITEM_REST,
                                    .bin = bin });
}

static void push_members(struct backlog_cursor *cursor, const struct bin *bin,
                         const struct waiting_filter *filter)
{
    for (size_t i = 0; i < bin->count; i++) {
        const struct member *member = &bin->members[i];
        if (!may_fit(filter, &member->traits))
            continue;
        const struct rank rank = rank_of(cursor->backlog, bin->group, &member->traits);
        if (!cursor->has_position || is_before(&cursor->position, &rank))
            push(cursor, (struct item){ rank, ITEM_JOB, .member = member });
    }
}

/* The items point into the bins, so any change of the backlog outdates them. */
static void fill(struct backlog_cursor *cursor, const struct waiting_filter *filter)
{
    const struct backlog *backlog = cursor->backlog;

    cursor->is_filled = true;
    cursor->changes = backlog->changes;
    cursor->count = 0;
    push_rest(cursor, backlog->newcomers.first, filter);
    for (size_t i = 0; i < backlog->group_count; i++)
        push_rest(cursor, backlog->groups[i]->first, filter);
}

static void move_to(struct backlog_cursor *cursor, struct rank rank)
{
    cursor->position = rank;
    cursor->has_position = true;
}

struct backlog_cursor *backlog_cursor_new(const struct backlog *backlog,
                                          const struct schedule_entry *after)
{
    struct backlog_cursor *cursor = NEW(struct backlog_cursor);

    cursor->backlog = backlog;
    if (after)
        move_to(cursor, (struct rank){ after->score, after->number, after->bucket });
    return cursor;
}

struct backlog_cursor *backlog_cursor_free(struct backlog_cursor *cursor)
{
    if (cursor)
        free(cursor->items);
    free(cursor);
    return NULL;
}

struct schedule_entry *backlog_next(struct backlog_cursor *cursor,
                                    const struct waiting_filter *filter)
{
    if (!cursor->is_filled || cursor->changes != cursor->backlog->changes)
        fill(cursor, filter);
    while (cursor->count) {
        const struct item item = pop(cursor);
        switch (item.kind) {
        case ITEM_REST:
            push(cursor, (struct item){ rank_of(cursor->backlog, item.bin->group, &item.bin->own),
                                        ITEM_BIN, .bin = item.bin });
            push_rest(cursor, item.bin->next, filter);
            break;
        case ITEM_BIN: push_members(cursor, item.bin, filter); break;
        case ITEM_JOB:
            if (!may_fit(filter, &item.member->traits))
                break;
            move_to(cursor, item.rank);
            item.member->entry->score = item.rank.score;
            return item.member->entry;
        }
    }
    return NULL;
}
