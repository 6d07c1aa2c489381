#include "scenario.h"

#include <check.h>
#include <stdlib.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/utf8.h"
#include "core/check.h"
#include "core/usage/accounts.h"
#include "model/message.h"
#include "plan/cpu_platform.h"
#include "render.h"
#include "scenario_inside.h"

static void platform_freep(Wafer__Platform **platform)
{
    wafer__platform__free_unpacked(*platform, NULL);
}

static void site_pools(const struct scenario_site *site, struct core_pool ret[static 2])
{
    if (site->is_real) {
        ret[0] = (struct core_pool){ "gpu", "gpu",     site->price_micro,
                                     "EUR", .gpus = 1, .has_prices = site->prices[RESOURCE_GPUS] };
        memcpy(ret[0].prices, site->prices, sizeof(site->prices));
        ret[1] = (struct core_pool){ "cpu", "cpu", site->price_micro / 10, "EUR", .gpus = 0 };
        return;
    }
    ret[site->gpu_first] = (struct core_pool){ "wafer",
                                               "cs2",
                                               site->price_micro,
                                               "EUR",
                                               0,
                                               site->mtbf_us,
                                               .gpus = site->gpus[0],
                                               .is_slurm = site->is_slurm,
                                               .is_native = site->is_native,
                                               .sets_lost_contact = site->is_native,
                                               .programs_continue = site->is_native };
    ret[!site->gpu_first] =
        (struct core_pool){ "gpu", "gpu", 0, "EUR", 3, 1000 * HOUR_US, .gpus = site->gpus[1] };
}

/* It borrows `pools`. */
static struct holders_site holders_site_of(const struct scenario_site *site,
                                           struct core_pool pools[static 2])
{
    site_pools(site, pools);
    return (struct holders_site){ pools, site->pool_count, scenario_rules_of(site), &site->policy };
}

static struct core *make_core(const struct scenario_site *site)
{
    static struct url allowed;
    owned(platform_free) Wafer__Platform *cpu = site->is_real ? cpu_platform_new("EUR") : NULL;
    struct core_pool pools[2];
    const struct core_config config = { .pools = pools,
                                        .pool_count = site->pool_count,
                                        .lease_us = site->lease_us,
                                        .lease_margin_us = 5000000,
                                        .silence_us = site->silence_us,
                                        .operator_uid = 10,
                                        .version = "test",
                                        .protocol = 1,
                                        .schedule = site->schedule,
                                        .preempt = site->preempt,
                                        .webhooks = site->webhooks,
                                        .webhook_count = ELEMENTS(site->webhooks),
                                        .notify_allow = &allowed,
                                        .notify_allow_count = 1 };

    site_pools(site, pools);
    pools[1].figures = cpu;
    ck_assert_int_eq(url_parse("https://hooks.example.org/teams", &allowed, NULL), 0);
    struct core *core = core_new(&config);
    scenario_set_policy(site, core);
    core_set_recovery(core, &site->recovery);
    core_set_spares(core, 0, site->spares);
    return core;
}

/* ---- words of a line ---- */

const char *word(struct scenario *scenario, const char *key, const char *otherwise)
{
    size_t length = strlen(key);

    for (size_t i = 0; i < scenario->count; i++)
        if (strncmp(scenario->words[i], key, length) == 0 && scenario->words[i][length] == '=') {
            scenario->used[i] = true;
            return scenario->words[i] + length + 1;
        }
    return otherwise;
}

uint64_t value(struct scenario *scenario, const char *key, uint64_t otherwise)
{
    const char *text = word(scenario, key, NULL);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

size_t choice(struct scenario *scenario, const char *key, const char *const *names, size_t count,
              size_t otherwise)
{
    const char *name = word(scenario, key, NULL);
    size_t i = 0;

    if (!name)
        return otherwise;
    while (i < count && strcmp(names[i], name) != 0)
        i++;
    ck_assert_msg(i < count, "%s=%s: there is no such", key, name);
    return i;
}

int64_t parse_time(const char *text)
{
    int64_t us = 0;
    struct diag diag = { 0 };

    if (strcmp(text, "0s") == 0)
        return 0;
    int r = duration_parse(text, &us, &diag);
    ck_assert_msg(r == 0, "'%s' is no time", text);
    return us;
}

/* ---- steps ---- */

static void take(struct scenario *scenario)
{
    uint8_t hash[32], replayed[32];
    struct diag diag = { 0 };
    struct core_pool pools[2];
    const struct holders_site site = holders_site_of(&scenario->site, pools);

    for (size_t i = 0; i < scenario->records.count; i++) {
        Wafer__Record *record = scenario->records.items[i];
        int r = core_apply(scenario->shadow, record, &diag);
        ck_assert_msg(r == 0, "a record cannot be replayed: %s", diag.text);
        render_record(&scenario->text, record);
        const char *wrong = holders_add(&scenario->holders, record, &site);
        ck_assert_msg(!wrong, "record %llu: %s", (unsigned long long)record->sequence, wrong);
        if (record->job_state && record->job_state->id < 64)
            scenario->epochs[record->job_state->id] = record->job_state->epoch;
        if (record->checkpoint)
            scenario->checkpoint = record->checkpoint->number;
        if (record->delivery)
            scenario->delivery = record->delivery->number;
        struct records *journal = &scenario->journal;
        ARRAY_RESERVE(journal->items, journal->count, journal->capacity);
        journal->items[journal->count++] =
            (Wafer__Record *)message_copy_into(&journal->arena, &record->base);
    }
    records_clear(&scenario->records);
    for (size_t i = 0; i < scenario->effects.count; i++) {
        const struct effect *effect = &scenario->effects.items[i];
        render_effect(&scenario->text, effect);
        if (scenario->in_full && effect->type == EFFECT_REPLY)
            render_body(&scenario->text, effect->response);
        if (effect->type == EFFECT_CALENDAR) {
            wafer__reservation_state__free_unpacked(scenario->reservation, NULL);
            scenario->reservation = MESSAGE_COPY(effect->reservation);
        }
    }
    effects_clear(&scenario->effects);
    /* A client refuses a whole answer for one text that is not. */
    ck_assert_uint_eq(
        utf8_valid_length((const char *)buffer_data(&scenario->text), scenario->text.length),
        scenario->text.length);
    core_check(scenario->core);
    core_check(scenario->shadow);
    core_hash(scenario->core, hash);
    core_hash(scenario->shadow, replayed);
    ck_assert_mem_eq(hash, replayed, sizeof(hash));
}

void step(struct scenario *scenario)
{
    for (size_t i = 0; i < scenario->count; i++)
        ck_assert_msg(scenario->used[i], "'%s' is not understood", scenario->words[i]);
    core_step(scenario->core, &scenario->input, &scenario->records, &scenario->effects);
    take(scenario);
}

/* ---- the rest ---- */

/* `7@100`: the last of that job and step; `now`: the last that changed; or its number. */
static uint64_t checkpoint_of(struct scenario *scenario)
{
    const char *text = word(scenario, "checkpoint", "1"), *at = strchr(text, '@');
    uint64_t number = strtoull(text, NULL, 10);

    if (strcmp(text, "now") == 0)
        return scenario->checkpoint;
    if (!at)
        return number;
    for (size_t i = scenario->journal.count; i-- > 0;) {
        const Wafer__CheckpointState *state = scenario->journal.items[i]->checkpoint;
        if (state && state->job == number && state->step == strtoull(at + 1, NULL, 10))
            return state->number;
    }
    return 0;
}

static void on_verdict(struct scenario *scenario, enum input_type type)
{
    static const uint8_t digest[32] = { 2 };

    scenario->input.type = type;
    scenario->input.verdict.checkpoint = checkpoint_of(scenario);
    scenario->input.verdict.error = -(int)value(scenario, "error", 0);
    if (scenario->input.verdict.error)
        scenario->input.verdict.text = "the disk says so";
    else if (type == INPUT_MANIFEST)
        scenario->input.verdict.manifest_digest = digest;
    step(scenario);
}

static void on_notified(struct scenario *scenario)
{
    const char *delivery = word(scenario, "delivery", "now");

    scenario->input.type = INPUT_NOTIFIED;
    scenario->input.notified.delivery =
        strcmp(delivery, "now") == 0 ? scenario->delivery : strtoull(delivery, NULL, 10);
    scenario->input.notified.error = -(int)value(scenario, "error", 0);
    if (scenario->input.notified.error)
        scenario->input.notified.text = "HTTP status 500";
    step(scenario);
}

/* `damaged`: "5" or "5,7"; NULL: none. */
static bool is_among(const char *damaged, uint64_t sequence)
{
    for (const char *next = damaged; next; next = strchr(next, ',')) {
        next += *next == ',';
        if (strtoull(next, NULL, 10) == sequence)
            return true;
    }
    return false;
}

static struct core *replay(const struct scenario *scenario, const char *damaged)
{
    struct core *core = make_core(&scenario->site);
    struct diag diag = { 0 };

    for (size_t i = 0; i < scenario->journal.count; i++) {
        const Wafer__Record *record = scenario->journal.items[i];
        if (is_among(damaged, record->sequence))
            core_skip(core, record->sequence, record->job);
        else if (core_apply(core, record, &diag) < 0) {
            ck_assert_msg(damaged && record->has_job, "a record cannot be replayed: %s", diag.text);
            core_skip(core, record->sequence, record->job);
        }
        core_check(core);
    }
    return core;
}

/* The controller ends and another reads its journal, but for the records `damaged`. With
 * `site=CANCELLED` the site has its third webhook told of jobs that are cancelled, and with
 * `pools=1` it has the first pool alone; `first=gpu`: its file names that first; `price=100`: a
 * system-hour of the first pool costs 100 EUR; `real=1`: the pools are those of `wafer up`;
 * `first_gpus=1 gpus=4`: a system of each pool has so many GPUs. */
static void on_restart(struct scenario *scenario)
{
    const char *damaged = word(scenario, "damaged", NULL);
    const char *site = word(scenario, "site", NULL);

    scenario->site.lease_us = (int64_t)value(scenario, "lease", 30) * SECOND_US;
    scenario->site.silence_us = (int64_t)value(scenario, "silence", 0) * SECOND_US;
    scenario->site.mtbf_us = (int64_t)value(scenario, "mtbf", 0) * SECOND_US;
    scenario->site.pool_count = value(scenario, "pools", 2);
    scenario->site.price_micro = (int64_t)value(scenario, "price", 10) * 1000000;
    scenario->site.is_real = value(scenario, "real", scenario->site.is_real);
    scenario->site.is_native = value(scenario, "native", scenario->site.is_native);
    scenario->site.is_slurm = value(scenario, "slurm", scenario->site.is_slurm);
    scenario->site.gpus[0] = (uint32_t)value(scenario, "first_gpus", scenario->site.gpus[0]);
    scenario->site.gpus[1] = (uint32_t)value(scenario, "gpus", scenario->site.gpus[1]);
    scenario->site.gpu_first = word(scenario, "first", NULL);
    scenario->site.webhooks[2].on = 0;
    if (site)
        scenario->site.webhooks[2].on = 1u << protobuf_c_enum_descriptor_get_value_by_name(
                                                  &wafer__notify_spec__event__descriptor, site)
                                                  ->value;
    if (word(scenario, "gpu_cents", NULL)) {
        scenario->site.prices[RESOURCE_GPUS] = (int64_t)value(scenario, "gpu_cents", 0) * 10000;
        scenario->site.prices[RESOURCE_MEMORY] = (int64_t)value(scenario, "gib_cents", 0) * 10000;
    }
    if (scenario->count)
        holders_note_new_site(&scenario->holders);
    /* As release 0.7.0 wrote the journal. */
    for (size_t i = 0, is_old = value(scenario, "without_holds", 0);
         is_old && i < scenario->journal.count; i++)
        if (scenario->journal.items[i]->job_state)
            UNSET(scenario->journal.items[i]->job_state, hold);
    core_free(scenario->core);
    core_free(scenario->shadow);
    scenario->core = replay(scenario, damaged);
    scenario->shadow = replay(scenario, damaged);
    scenario->replayed = scenario->journal.count;
    core_recover(scenario->core, scenario->input.time_us, scenario->input.mono_us,
                 &scenario->records, &scenario->effects);
    take(scenario);
}

static uint32_t last_attempt(void *userdata, uint64_t job)
{
    return job == 1 ? (uint32_t)value(userdata, "attempt", 0) : 0;
}

static Wafer__CheckpointState **checkpoints(void *userdata, uint64_t job, size_t *ret_count)
{
    const char *next = job == 1 ? word(userdata, "vault", NULL) : NULL;
    Wafer__CheckpointState **states = NULL;
    size_t count = 0, capacity = 0;

    for (; next; next = strchr(next, ',')) {
        static uint8_t digest[32] = { 3 };
        Wafer__CheckpointState state = WAFER__CHECKPOINT_STATE__INIT;
        Wafer__Fence fence = WAFER__FENCE__INIT;
        Wafer__ShardState shard = WAFER__SHARD_STATE__INIT, *shards = &shard;
        next += *next == ',';
        fence.term = 1;
        fence.epoch = strtoull(strchr(next, '@') + 1, NULL, 10);
        state.job = state.lineage = job;
        state.fence = &fence;
        state.step = strtoull(next, NULL, 10);
        shard.digest = (ProtobufCBinaryData){ sizeof(digest), digest };
        state.shards = &shards;
        state.n_shards = 1;
        SET(&state, manifest_digest, shard.digest);
        ARRAY_RESERVE(states, count, capacity);
        states[count++] = MESSAGE_COPY(&state);
    }
    *ret_count = count;
    return states;
}

/* A copy that was made after record `at` is put in place of the state. Of job 1 the vault has logs
 * up to `attempt`, and the checkpoints `vault`: "900@1,1200@2" is step@epoch. */
static void on_restore(struct scenario *scenario)
{
    size_t at = value(scenario, "at", 0);
    struct core_restoration restoration = { .term = value(scenario, "term", 2),
                                            .next_job = value(scenario, "next_job", 1000),
                                            .last_attempt = last_attempt,
                                            .checkpoints = checkpoints,
                                            .userdata = scenario };
    struct diag diag = { 0 };
    struct core_pool pools[2];
    const struct holders_site site = holders_site_of(&scenario->site, pools);

    ck_assert_uint_le(at, scenario->journal.count);
    scenario->journal.count = at;
    core_free(scenario->core);
    core_free(scenario->shadow);
    scenario->core = make_core(&scenario->site);
    scenario->shadow = make_core(&scenario->site);
    holders_done(&scenario->holders);
    for (size_t i = 0; i < at; i++) {
        holders_add(&scenario->holders, scenario->journal.items[i], &site);
        ck_assert_int_eq(core_apply(scenario->core, scenario->journal.items[i], &diag), 0);
        ck_assert_int_eq(core_apply(scenario->shadow, scenario->journal.items[i], &diag), 0);
    }
    core_restore(scenario->core, scenario->input.time_us, scenario->input.mono_us, &restoration,
                 &scenario->records, &scenario->effects);
    core_recover(scenario->core, scenario->input.time_us, scenario->input.mono_us,
                 &scenario->records, &scenario->effects);
    take(scenario);
}

static void on_plain(struct scenario *scenario, enum input_type type)
{
    scenario->input.type = type;
    if (type == INPUT_LINK_CLOSED)
        scenario->input.link = value(scenario, "link", 1);
    step(scenario);
}

/* As the daemon does it: not for what an isolation in the journal covers. */
static void on_unreadable(struct scenario *scenario)
{
    uint64_t job = value(scenario, "job", 0), sequence = value(scenario, "sequence", 0);

    for (size_t i = sequence; i < scenario->replayed; i++)
        if (core_isolation_covers(scenario->journal.items[i], job, sequence))
            return;
    scenario->input.type = INPUT_UNREADABLE;
    scenario->input.unreadable.job = job;
    scenario->input.unreadable.sequence = sequence;
    step(scenario);
}

/* `settings say=a`: what the files say, at a start; with `uid` he had them read again, and `change`
 * is a thing that is new in them. */
static void on_settings(struct scenario *scenario)
{
    const char *say = word(scenario, "say", NULL), *change = word(scenario, "change", NULL);

    scenario->input.type = change ? INPUT_RELOADED : INPUT_SETTINGS;
    if (change) {
        scenario->input.reloaded.uid = (uid_t)value(scenario, "uid", 0);
        scenario->input.reloaded.text = change;
        scenario->input.reloaded.settings = say;
        scenario->input.reloaded.refused = !say;
    } else {
        scenario->input.settings = say;
    }
    step(scenario);
}

/* What was used since a time, by whom the words name. */
static void on_account(struct scenario *scenario)
{
    const char *uid = word(scenario, "uid", NULL);
    struct account_filter filter = { .project = word(scenario, "project", NULL),
                                     .pool = word(scenario, "pool", NULL),
                                     .of_user = uid,
                                     .uid = (uid_t)value(scenario, "uid", 0) };
    int64_t since_us = parse_time(word(scenario, "since", "0s"));

    scenario->input.type = INPUT_TIMER;
    step(scenario);
    struct account_sum sum = accounts_sum(scenario->core, &filter, since_us);
    struct account_sum shadow = accounts_sum(scenario->shadow, &filter, since_us);
    buffer_format(&scenario->text, "          used system_s=%lld cost_micro=%lld systems=%llu\n",
                  (long long)(sum.system_us / SECOND_US), (long long)sum.cost_micro,
                  (unsigned long long)sum.systems);
    ck_assert_uint_eq(sum.systems, shadow.systems);
}

/* Beside those of the other parts. */
static const struct scenario_verb own[] = {
    { "closed", .with_type = on_plain, .type = INPUT_LINK_CLOSED },
    { "manifest", .with_type = on_verdict, .type = INPUT_MANIFEST },
    { "verified", .with_type = on_verdict, .type = INPUT_VERIFIED },
    { "deleted", .with_type = on_verdict, .type = INPUT_DELETED },
    { "notified", .alone = on_notified },
    { "timer", .with_type = on_plain, .type = INPUT_TIMER },
    { "full", .with_type = on_plain, .type = INPUT_JOURNAL_FULL },
    { "room", .with_type = on_plain, .type = INPUT_JOURNAL_ROOM },
    { "unreadable", .alone = on_unreadable },
    { "settings", .alone = on_settings },
    { "used", .alone = on_account },
    { "restart", .alone = on_restart },
    { "restore", .alone = on_restore },
    { .verb = NULL },
};

struct scenario *scenario_new(void)
{
    struct scenario *scenario = NEW(struct scenario);

    scenario->site = (struct scenario_site){
        .webhooks = { { .name = "ops" }, { .name = "nlp" }, { .name = "site" } },
        .schedule = { .backfill = SCHEDULE_BACKFILL_NONE },
        .quotas = { scenario->site.quota_items, 0, 7 },
        .recovery = recovery_rules_default(),
        .pool_count = 2,
        .price_micro = 10000000,
        .lease_us = 30 * SECOND_US,
    };
    scenario->core = make_core(&scenario->site);
    scenario->shadow = make_core(&scenario->site);
    core_recover(scenario->core, 0, 0, &scenario->records, &scenario->effects);
    take(scenario);
    return scenario;
}

struct scenario *scenario_free(struct scenario *scenario)
{
    core_free(scenario->core);
    core_free(scenario->shadow);
    records_clear(&scenario->journal);
    records_clear(&scenario->records);
    holders_done(&scenario->holders);
    scenario_clear_policy(&scenario->site);
    buffer_done(&scenario->text);
    wafer__reservation_state__free_unpacked(scenario->reservation, NULL);
    free(scenario->answer);
    free(scenario);
    return NULL;
}

struct core *scenario_core(const struct scenario *scenario)
{
    return make_core(&scenario->site);
}

const struct records *scenario_records(const struct scenario *scenario)
{
    return &scenario->journal;
}

static const struct scenario_verb *find_verb(const char *verb)
{
    const struct scenario_verb *const tables[] = { scenario_requests, scenario_agents,
                                                   scenario_rules, own };

    for (size_t i = 0; i < ELEMENTS(tables); i++)
        for (const struct scenario_verb *at = tables[i]; at->verb; at++)
            if (strcmp(at->verb, verb) == 0)
                return at;
    return NULL;
}

const char *scenario_run(struct scenario *scenario, const char *line)
{
    owned(free) char *copy = text_copy(line);
    char *rest = copy, *time = strtok_r(rest, " ", &rest), *verb = strtok_r(rest, " ", &rest);
    const char *ahead;

    ck_assert_msg(verb != NULL, "'%s' has no verb", line);
    scenario->count = 0;
    memset(scenario->used, 0, sizeof(scenario->used));
    scenario->in_full = false;
    for (char *next; (next = strtok_r(rest, " ", &rest));) {
        ck_assert_uint_lt(scenario->count, WORDS);
        scenario->words[scenario->count++] = next;
    }
    scenario->input = (struct input){ .time_us = parse_time(time) };
    if ((ahead = word(scenario, "ahead", NULL)))
        scenario->ahead_us = parse_time(ahead);
    scenario->input.mono_us = scenario->input.time_us - scenario->ahead_us;
    buffer_clear(&scenario->text);
    const struct scenario_verb *found = find_verb(verb);
    ck_assert_msg(found != NULL, "'%s' is no verb", verb);
    if (found->with_verb)
        found->with_verb(scenario, verb);
    else if (found->with_type)
        found->with_type(scenario, found->type);
    else
        found->alone(scenario);
    free(scenario->answer);
    scenario->answer = buffer_text(&scenario->text);
    return scenario->answer;
}

static int load_item(void *userdata, const Wafer__SnapshotItem *item)
{
    struct diag diag = { 0 };
    int r = core_load(userdata, item, &diag);
    ck_assert_msg(r == 0, "a saved item cannot be loaded: %s", diag.text);
    return 0;
}

void scenario_check_snapshot(struct scenario *scenario)
{
    struct core *loaded = scenario_core(scenario);
    struct diag diag = { 0 };

    ck_assert_int_eq(core_save(scenario->core, load_item, loaded), 0);
    ck_assert_msg(core_load_end(loaded, &diag) == 0, "%s", diag.text);
    core_check(loaded);
    core_free(loaded);
}

void scenario_check_usage(struct scenario *scenario)
{
    struct core_pool pools[2];
    const struct holders_site site = holders_site_of(&scenario->site, pools);
    const char *wrong = holders_check_usage(&scenario->holders, &site, scenario->core);

    ck_assert_msg(!wrong, "%s", wrong);
}
