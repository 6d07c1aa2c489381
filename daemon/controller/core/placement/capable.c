#include "core/placement/capable.h"

#include <stdlib.h>
#include <string.h>

#include "base/memory.h"
#include "core/fallback/second_place.h"
#include "core/governance/approvals.h"
#include "core/governance/compliance.h"
#include "core/governance/job_object.h"
#include "core/placement/named.h"
#include "model/job/capability.h"
#include "model/message.h"

void capable_count(const struct system *system)
{
    struct pool *pool = system->pool;

    if (!pool || !(system->agent->lacks & ~pool->lacks))
        return;
    pool->lacks |= system->agent->lacks;
    pool->review_wanted = true;
}

/* Commands print this name and users connect to it, so any other text is ignored. */
static void read_hostname(struct host *host, const char *name)
{
    size_t length =
        strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-");

    memset(host->hostname, 0, sizeof(host->hostname));
    if (!name[length] && length < sizeof(host->hostname))
        memcpy(host->hostname, name, length);
}

void capable_register(struct core *core, struct host *host, const Wafer__Capabilities *announced)
{
    const char *version = announced && announced->version ? announced->version : "";
    size_t length = strspn(version, "0123456789.");
    uint64_t lacks = capabilities_missing(announced);

    memset(host->version, 0, sizeof(host->version));
    if (length < sizeof(host->version))
        memcpy(host->version, version, length);
    read_hostname(host, announced && announced->hostname ? announced->hostname : "");
    if (lacks == host->lacks)
        return;
    host->lacks = lacks;
    for (size_t i = 0; i < core->pool_count; i++) {
        core->pools[i].lacks = 0;
        core->pools[i].review_wanted = true;
    }
    for (size_t i = 0; i < core->host_count; i++)
        list_foreach (&core->hosts[i]->hosted, link)
            capable_count(CONTAINER_OF(link, struct system, agent_link));
}

static uint64_t needed(const struct core *core, const struct job *job, uint64_t among)
{
    if (!among || !job->spec->message)
        return 0;
    const Wafer__Confinement *confinement = job_confinement(core, job);
    const struct capability_job facts = {
        .spec = job->spec->message,
        .confinement = confinement,
        .may_span_hosts = confinement && job_may_span_hosts(core, job),
    };
    return capabilities_needed(&facts, among);
}

uint64_t capable_scarce(const struct core *core, const struct job *job)
{
    const struct pool *pool = job_pool(core, job);

    return pool ? needed(core, job, pool->lacks) : 0;
}

static char *refusal(uint64_t missing, const char *host, const char *version)
{
    if (!missing)
        return NULL;
    if (missing & CAPABILITY_BIT(CAPABILITY_RELEASE))
        return text_format("the agent on %s is version %s, which is too old for this "
                           "controller; upgrade and restart it",
                           host, version);
    if (missing == CAPABILITY_BIT(CAPABILITY_SAME_PATHS))
        return text_format("%s does not have the job's directory; submit the job with --snapshot",
                           host);
    owned(free) char *names = capabilities_text(missing);
    return text_format(
        "the agent on %s lacks a capability that the job needs (%s); see wafer-agent(8)", host,
        names);
}

char *capable_refusal(const struct core *core, const struct job *job, const struct system *system)
{
    const struct host *agent = system->agent;

    return refusal(needed(core, job, agent->lacks), agent->state.name, agent->version);
}

/* Why no agent in the job's pool can run it, or NULL. */
static char *pool_refusal(const struct core *core, const struct job *job)
{
    uint64_t scarce = capable_scarce(core, job);
    const struct system *last = NULL;

    for (size_t i = 0; scarce && i < core->host_count; i++)
        list_foreach (&core->hosts[i]->hosted, link) {
            const struct system *system = CONTAINER_OF(link, struct system, agent_link);
            if (system->pool != job_pool(core, job) || system->state.removed)
                continue;
            if (named_suits(core, job, system))
                return NULL;
            if (system->agent->lacks & scarce)
                last = system;
        }
    return last ? capable_refusal(core, job, last) : NULL;
}

char *capable_warning(const struct core *core, const struct job *job)
{
    return job_approvers_needed(core, job) ? pool_refusal(core, job) : NULL;
}

char *capable_fallback_warning(struct core *core, struct job *job)
{
    const Wafer__FallbackSpec *fallback = job->spec->message->fallback;
    const struct pool *pool = fallback ? core_pool(core, fallback->pool) : NULL;

    if (!pool || !needed(core, job, pool->lacks))
        return NULL;
    struct second_place *place = second_place_new(core, job, pool);
    owned(free) char *why = pool_refusal(core, &place->copy);
    second_place_free(core, place);
    return why ? text_format("no host of fallback pool %s can run the job: %s", pool->name, why)
               : NULL;
}

char *core_agent_refusal(const struct core *core, uint64_t id, const char *host,
                         const Wafer__Capabilities *announced)
{
    const struct job *job = core_job(core, id);
    uint64_t missing = job ? needed(core, job, capabilities_missing(announced)) : 0;

    return missing ? refusal(missing, host, announced->version ?: "unknown") : NULL;
}

bool capable_excludes_owner(const struct host *host)
{
    return host->version[0] && !(host->lacks & CAPABILITY_BIT(CAPABILITY_OWNER_EXCLUSION));
}

bool capable_pool_excludes_owner(const struct core *core, const struct pool *pool)
{
    bool has_host = false;

    for (size_t i = 0; i < core->host_count; i++)
        list_foreach (&core->hosts[i]->hosted, link) {
            const struct system *system = CONTAINER_OF(link, struct system, agent_link);
            if (system->pool != pool || system->state.removed)
                continue;
            if (!capable_excludes_owner(core->hosts[i]))
                return false;
            has_host = true;
        }
    return has_host;
}

void capable_describe(const struct host *agent, Wafer__System *view)
{
    const Wafer__HostHealth *health = agent->link ? agent->health : NULL;

    for (size_t i = 0; health && i < health->n_setting_errors; i++)
        MESSAGE_APPEND(view, setting_errors, text_copy(health->setting_errors[i]));
    view->no_limits = health ? text_copy(health->no_limits) : NULL;
    if (agent->link && agent->version[0])
        view->agent_version = text_copy(agent->version);
    for (enum capability i = 0; i < CAPABILITY_COUNT; i++)
        if (agent->lacks & CAPABILITY_BIT(i))
            MESSAGE_APPEND(view, missing_capabilities, text_copy(capability_name(i)));
}

const char *system_hostname(const struct system *system)
{
    return system->agent->hostname[0] ? system->agent->hostname : system->state.host;
}

static bool is_hostname_unique(const struct core *core, const struct host *agent)
{
    for (size_t i = 0; i < core->host_count; i++) {
        const struct host *other = core->hosts[i];
        if (other != agent && (strcmp(other->hostname, agent->hostname) == 0 ||
                               strcmp(other->state.name, agent->hostname) == 0))
            return false;
    }
    return true;
}

const char *system_node_name(const struct core *core, const struct system *system)
{
    const struct list *hosted = &system->agent->hosted;
    const struct pool *pool = system->pool;
    bool is_part = pool && (pool->is_cpu || pool_gpus(pool) == 1);
    const char *hostname = system_hostname(system);

    if (hosted->next != hosted->previous && !is_part)
        return system->state.name;
    return strcmp(hostname, system->state.host) == 0 || is_hostname_unique(core, system->agent)
               ? hostname
               : system->state.host;
}
