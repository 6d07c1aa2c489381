#include "site.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/duration.h"
#include "base/memory.h"
#include "core/core.h"
#include "engine/agent.h"
#include "model/job/job.h"
#include "model/message.h"
#include "virtual/site.h"

#define BEGAN_US VIRTUAL_START_US
#define LEASE_US (15 * SECOND_US)
#define GANG_MAX 64

struct site {
    struct core *core;
    struct virtual_site *driver;
    char **names; /* of systems, by number */
    size_t name_count;
    Wafer__Job__State state;
    uint32_t gang[GANG_MAX]; /* numbers of the systems that the job has */
    size_t gang_count;
    int64_t without_us; /* the job has none since then */
    struct outcome *outcome;
};

/* ---- the core ---- */

static void name_system(struct site *site, const Wafer__SystemState *system)
{
    while (site->name_count <= system->number) {
        site->names = memory_resize(site->names, site->name_count + 1, sizeof(char *));
        site->names[site->name_count++] = NULL;
    }
    free(site->names[system->number]);
    site->names[system->number] = text_copy(system->name);
}

static void see(void *userdata, const Wafer__Record *record)
{
    struct site *site = userdata;
    const Wafer__JobState *job = record->job_state;

    if (record->system)
        name_system(site, record->system);
    if (!job)
        return;
    site->state = job->state;
    site->outcome->attempts = job->attempt;
    site->outcome->committed_steps = job->committed_step;
    if (site->gang_count && !job->n_systems)
        site->without_us = record->time_us;
    else if (!site->gang_count && job->n_systems)
        site->outcome->waited_us += record->time_us - site->without_us;
    site->gang_count = job->n_systems;
    memcpy(site->gang, job->systems, job->n_systems * sizeof(*site->gang));
    if (site->outcome->held_us ||
        (job->state != WAFER__JOB__STATE__HELD && !job_state_is_terminal(job->state)))
        return;
    site->outcome->held_us = record->time_us - BEGAN_US;
    snprintf(site->outcome->detail, sizeof(site->outcome->detail), "%s %s: %s",
             job_state_name(job->state), cause_name(job->cause), job->detail ? job->detail : "");
}

static void ask(struct site *site, const Wafer__Request *request)
{
    wafer__response__free_unpacked(virtual_site_ask(site->driver, request), NULL);
}

static bool is_training(struct site *site)
{
    Wafer__Job *job = core_view(site->core, 1);
    bool trains = job && job->phase == WAFER__JOB__PHASE__EXECUTE;

    wafer__job__free_unpacked(job, NULL);
    return trains;
}

/* ---- strikes ---- */

static void inject(struct site *site, const char *system, Wafer__FaultKind kind,
                   const struct strike *strike)
{
    Wafer__SystemFaultRequest fault = WAFER__SYSTEM_FAULT_REQUEST__INIT;
    Wafer__Duration span = WAFER__DURATION__INIT;
    Wafer__Decimal factor = WAFER__DECIMAL__INIT;

    span.us = strike->span_us;
    factor.micro = strike->value_micro;
    fault.name = (char *)system;
    SET(&fault, kind, kind);
    fault.for_ = span.us ? &span : NULL;
    fault.value = strike->value_micro ? &factor : NULL;
    virtual_site_inject(site->driver, &fault);
}

/* The operator lets the job save and go elsewhere, and has the system back later. */
static void plan(struct site *site, const char *system, bool drained)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SystemDrainRequest drain = WAFER__SYSTEM_DRAIN_REQUEST__INIT;
    Wafer__RequeueRequest requeue = WAFER__REQUEUE_REQUEST__INIT;
    Wafer__Target target = WAFER__TARGET__INIT;

    request.body_case = WAFER__REQUEST__BODY_SYSTEM_DRAIN;
    request.system_drain = &drain;
    drain.name = (char *)system;
    drain.drained = drained;
    ask(site, &request);
    if (!drained)
        return;
    request.body_case = WAFER__REQUEST__BODY_REQUEUE;
    request.requeue = &requeue;
    requeue.target = &target;
    target.has_job = true;
    target.job = 1;
    ask(site, &request);
}

static void hit(struct site *site, const struct strike *strike)
{
    if (!site->gang_count) /* nobody is there to be hit */
        return;
    const char *system = site->names[site->gang[strike->victim % site->gang_count]];
    bool trains = is_training(site); /* else nothing is computed */
    switch (strike->kind) {
    case STRIKE_FAILURE: inject(site, system, WAFER__FAULT_KIND__CRASH, strike); break;
    case STRIKE_HANG: inject(site, system, WAFER__FAULT_KIND__HANG, strike); break;
    case STRIKE_SLOW: inject(site, system, WAFER__FAULT_KIND__SLOW, strike); break;
    case STRIKE_NAN:
        if (trains)
            inject(site, system, WAFER__FAULT_KIND__NAN, strike);
        break;
    case STRIKE_OUTLIER: inject(site, system, WAFER__FAULT_KIND__OUTLIER, strike); break;
    case STRIKE_SPIKE:
        if (trains)
            inject(site, system, WAFER__FAULT_KIND__SPIKE, strike);
        break;
    case STRIKE_PLANNED: plan(site, system, true); break;
    }
}

/* ---- a run ---- */

static void begin(struct site *site, const Wafer__JobSpec *spec)
{
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__SubmitRequest submit = WAFER__SUBMIT_REQUEST__INIT;

    request.body_case = WAFER__REQUEST__BODY_SUBMIT;
    request.submit = &submit;
    submit.spec = (Wafer__JobSpec *)spec;
    ask(site, &request);
}

/* Everything up to `until_us`, which then is now. */
static void go_on(struct site *site, int64_t until_us)
{
    int r = virtual_site_run(site->driver, until_us, NULL, NULL);

    assert(r == 0);
}

struct undrain {
    int64_t at_us;
    char *system;
};

static void strike_all(struct site *site, const struct strikes *strikes, int64_t end_us)
{
    struct undrain *undrains = NULL; /* all drains last as long */
    size_t first = 0, count = 0, capacity = 0;

    for (size_t i = 0; i <= strikes->count; i++) {
        const struct strike *strike = i < strikes->count ? &strikes->items[i] : NULL;
        int64_t at_us = strike ? BEGAN_US + strike->at_us : end_us;
        for (; first < count && undrains[first].at_us <= at_us; first++) {
            go_on(site, undrains[first].at_us);
            plan(site, undrains[first].system, false);
            free(undrains[first].system);
        }
        go_on(site, at_us);
        if (!strike)
            break;
        if (strike->kind == STRIKE_PLANNED && site->gang_count) {
            ARRAY_RESERVE(undrains, count, capacity);
            undrains[count++] = (struct undrain){
                at_us + strike->span_us,
                text_copy(site->names[site->gang[strike->victim % site->gang_count]]),
            };
        }
        hit(site, strike);
    }
    for (; first < count; first++)
        free(undrains[first].system);
    free(undrains);
}

void site_run(const Wafer__Platform *platform, const Wafer__JobSpec *spec, unsigned systems,
              uint64_t seed, const struct strikes *strikes, int64_t total_us, struct outcome *ret)
{
    const struct core_pool pool = { .name = "wafer",
                                    .platform = platform->name,
                                    .currency = "EUR",
                                    .mtbf_us = platform->faults->mtbf->us };
    const struct core_config config = { .pools = &pool,
                                        .pool_count = 1,
                                        .lease_us = LEASE_US,
                                        .lease_margin_us = LEASE_US / 2,
                                        .version = "ettr",
                                        .protocol = 1 };
    const struct agent_pool hosted = {
        .name = "wafer", .prefix = "s", .platform = platform, .count = systems
    };
    struct site site = { .core = core_new(&config), .without_us = BEGAN_US, .outcome = ret };

    *ret = (struct outcome){ .attempts = 0 };
    site.driver = virtual_site_new(&(struct virtual_config){ .core = site.core,
                                                             .pools = &hosted,
                                                             .pool_count = 1,
                                                             .seed = seed,
                                                             .lease_us = LEASE_US,
                                                             .progress_us = HOUR_US,
                                                             .on_record = see,
                                                             .userdata = &site });
    begin(&site, spec);
    strike_all(&site, strikes, BEGAN_US + total_us);
    if (!site.gang_count)
        ret->waited_us += BEGAN_US + total_us - site.without_us;
    for (size_t i = 0; i < site.name_count; i++)
        free(site.names[i]);
    free(site.names);
    virtual_site_free(site.driver);
    core_free(site.core);
}
