#include "core/job/job_names.h"

#include <stdlib.h>
#include <string.h>

#include "base/digest.h"
#include "base/list_map.h"
#include "base/memory.h"
#include "batch/batch_script.h"
#include "model/job/job.h"
#include "model/job/list_filter.h"
#include "model/limits.h"

/* One user's jobs with one name. */
struct namesakes {
    struct list link;    /* name_index->groups */
    struct list entries; /* entry->link, oldest first */
    uid_t uid;
    char name[];
};

struct entry {
    struct list link;
    struct namesakes *group;
    struct job *job;
    uint64_t submission; /* the ID of the job or its array, so that a walk need not read the job */
};

struct name_index {
    struct map groups;  /* a list_map, by the hash of a name */
    struct ids entries; /* by job */
};

static uint64_t key_of(const char *name)
{
    return hash64(name, strlen(name)) >> 1;
}

static struct namesakes *next_group(const struct name_index *index, const char *name,
                                    const struct namesakes *previous)
{
    uint64_t key = key_of(name);
    struct list *link = !index     ? NULL
                        : previous ? list_map_next(&index->groups, key, &previous->link)
                                   : list_map_first(&index->groups, key);

    while (link && strcmp(CONTAINER_OF(link, struct namesakes, link)->name, name) != 0)
        link = list_map_next(&index->groups, key, link);
    return link ? CONTAINER_OF(link, struct namesakes, link) : NULL;
}

static struct namesakes *find_group(const struct name_index *index, uid_t uid, const char *name)
{
    struct namesakes *group = next_group(index, name, NULL);

    while (group && group->uid != uid)
        group = next_group(index, name, group);
    return group;
}

static void index_add(struct name_index **index, const char *name, struct job *job)
{
    if (!name)
        return;
    if (!*index)
        *index = NEW(struct name_index);
    struct namesakes *group = find_group(*index, job->state.uid, name);
    if (!group) {
        size_t size = strlen(name) + 1;
        group = memory_new(sizeof(*group) + size);
        group->uid = job->state.uid;
        memcpy(group->name, name, size);
        list_init(&group->entries);
        list_map_add(&(*index)->groups, key_of(name), &group->link);
    }
    struct entry *entry = NEW(struct entry);
    entry->group = group;
    entry->job = job;
    entry->submission = job->state.has_array_id ? job->state.array_id : job->state.id;
    list_push_tail(&group->entries, &entry->link);
    ids_put(&(*index)->entries, job->state.id, entry);
}

static void entry_free(struct name_index *index, struct entry *entry)
{
    struct namesakes *group = entry->group;

    list_remove(&entry->link);
    free(entry);
    if (!list_is_empty(&group->entries))
        return;
    list_map_remove(&index->groups, key_of(group->name), &group->link);
    free(group);
}

static void index_remove(struct name_index *index, const struct job *job)
{
    struct entry *entry = index ? ids_get(&index->entries, job->state.id) : NULL;

    if (!entry)
        return;
    ids_remove(&index->entries, job->state.id);
    entry_free(index, entry);
}

static void index_free(struct name_index *index)
{
    size_t cursor = 0;

    if (!index)
        return;
    for (struct entry *entry; (entry = ids_next(&index->entries, &cursor));)
        entry_free(index, entry);
    ids_done(&index->entries);
    map_done(&index->groups);
    free(index);
}

static const char *given_name(const struct spec *spec)
{
    return spec->message ? batch_differing_name(spec->message) : NULL;
}

void job_names_add(struct core *core, struct job *job)
{
    index_add(&core->names, job->spec->message ? job->spec->message->name : NULL, job);
    index_add(&core->given_names, given_name(job->spec), job);
}

void job_names_remove(struct core *core, const struct job *job)
{
    index_remove(core->names, job);
    index_remove(core->given_names, job);
}

void job_names_change(struct core *core, struct job *job, const struct spec *spec)
{
    index_remove(core->given_names, job);
    index_add(&core->given_names, given_name(spec), job);
}

void job_names_free(struct core *core)
{
    index_free(core->names);
    index_free(core->given_names);
}

struct job *job_names_newest(const struct core *core, uid_t uid, const char *name)
{
    const struct namesakes *group = name ? find_group(core->names, uid, name) : NULL;

    return group ? CONTAINER_OF(group->entries.previous, struct entry, link)->job : NULL;
}

uint32_t job_names_count(const struct core *core, uid_t uid, const char *name, uint64_t except)
{
    const struct namesakes *group = find_group(core->names, uid, name);
    uint64_t counted = except;
    uint32_t count = 0;

    if (!group)
        return 0;
    list_foreach (&group->entries, link) {
        const struct entry *entry = CONTAINER_OF(link, struct entry, link);
        if (entry->submission == except || entry->submission == counted ||
            job_state_is_terminal(entry->job->state.state))
            continue;
        counted = entry->submission;
        if (++count == LIMIT_NAMESAKES)
            break;
    }
    return count;
}

static void group_walk(const struct namesakes *group, job_names_fn *each, void *userdata)
{
    list_foreach (&group->entries, link)
        each(userdata, CONTAINER_OF(link, struct entry, link)->job);
}

static void index_walk(const struct name_index *index, const char *name, job_names_fn *each,
                       void *userdata)
{
    for (const struct namesakes *group = NULL; (group = next_group(index, name, group));)
        group_walk(group, each, userdata);
}

void job_names_match(const struct core *core, const char *pattern, job_names_fn *each,
                     void *userdata)
{
    size_t prefix = list_name_prefix(pattern), cursor = 0;

    if (!pattern[prefix]) {
        index_walk(core->names, pattern, each, userdata);
        return;
    }
    for (struct list *groups; core->names && (groups = map_next(&core->names->groups, &cursor));)
        list_foreach (groups, link) {
            const struct namesakes *group = CONTAINER_OF(link, struct namesakes, link);
            if (list_name_matches(pattern, group->name))
                group_walk(group, each, userdata);
        }
}

void job_names_walk(const struct core *core, const char *name, job_names_fn *each, void *userdata)
{
    index_walk(core->names, name, each, userdata);
    index_walk(core->given_names, name, each, userdata);
}
