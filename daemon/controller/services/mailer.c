#include "services/mailer.h"

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <time.h>

#include "async/workers.h"
#include "base/memory.h"
#include "model/message.h"
#include "notify/mail_text.h"
#include "notify/smtp.h"
#include "runtime/daemon.h"

struct mail {
    struct task task;
    struct daemon *daemon;
    uint64_t delivery;
    struct smtp_server *server;
    char *to, *message;
    int error; /* of the preparation, and then of the sending */
    struct diag diag;
};

/* The newest try to send a mail. */
static struct {
    pthread_mutex_t mutex;
    uint64_t server; /* the hash of its address */
    enum mail_outcome outcome;
    struct diag failure;
} newest = { .mutex = PTHREAD_MUTEX_INITIALIZER };

static uint64_t key_of(const struct smtp_server *server)
{
    return hash64(smtp_server_address(server), strlen(smtp_server_address(server)));
}

static void note_outcome(const struct mail *mail)
{
    pthread_mutex_lock(&newest.mutex);
    newest.server = key_of(mail->server);
    newest.outcome = mail->error < 0 ? MAIL_NOT_ACCEPTED : MAIL_ACCEPTED;
    newest.failure = mail->diag;
    pthread_mutex_unlock(&newest.mutex);
}

enum mail_outcome mailer_newest_outcome(const struct smtp_server *server, struct diag *ret_failure)
{
    pthread_mutex_lock(&newest.mutex);
    enum mail_outcome outcome = newest.server == key_of(server) ? newest.outcome : MAIL_UNTRIED;
    *ret_failure = newest.failure;
    pthread_mutex_unlock(&newest.mutex);
    return outcome;
}

static void count_task(void *userdata, const Wafer__Job *view, const Wafer__JobState *state)
{
    struct task_counts *counts = userdata;
    bool is_first = !counts->first_start_us || state->first_started_us < counts->first_start_us;

    counts->of_state[state->state]++;
    counts->warnings += view->warning_count;
    if (state->has_first_started_us && is_first)
        counts->first_start_us = state->first_started_us;
}

int notification_recall_job(struct daemon *daemon, uint64_t id, Wafer__Job **ret, struct diag *diag)
{
    struct store_job job;
    int r = store_history_job(daemon->store, id, &job, diag);

    if (r < 0)
        return r;
    *ret = TAKE(job.view);
    core_relabel(daemon->core, *ret);
    store_job_done(&job);
    return 0;
}

/* The site file may have changed since the mail was queued. */
static int prepare(struct mail *mail, const struct effect *effect, const char *url, const char *id)
{
    const struct settings *settings = mail->daemon->settings;
    const Wafer__DeliveryState *delivery = effect->delivery;
    struct task_counts tasks = { .warnings = 0 };

    if (core_mail_address(settings->mail, url + strlen(MAILTO), &mail->to, &mail->diag) < 0)
        return -EIDRM;
    Wafer__Job *job = effect->view ? MESSAGE_COPY(effect->view) : NULL;
    int r = delivery->job && !job
                ? notification_recall_job(mail->daemon, delivery->job, &job, &mail->diag)
                : 0;
    bool ends_array = job && delivery->is_for_array &&
                      delivery->event != WAFER__NOTIFY_SPEC__EVENT__STARTED &&
                      delivery->event != WAFER__NOTIFY_SPEC__EVENT__HELD;
    if (ends_array)
        r = store_history_range(mail->daemon->store, job->array_id, job->array_size, count_task,
                                &tasks, &mail->diag);
    const struct mail_facts facts = { .delivery = delivery,
                                      .job = job,
                                      .tasks = ends_array ? &tasks : NULL,
                                      .id = id,
                                      .from = settings->site->mail->from,
                                      .to = mail->to,
                                      .now_s = time(NULL) };
    if (r >= 0) {
        mail->message = mail_text(&facts);
        mail->server = smtp_server_new(settings->site->mail, settings->mail_password);
    }
    wafer__job__free_unpacked(job, NULL);
    return r;
}

static void run(struct task *task)
{
    struct mail *mail = CONTAINER_OF(task, struct mail, task);

    if (mail->error < 0)
        return;
    mail->error = smtp_send(mail->server, mail->to, mail->message, &mail->diag);
    note_outcome(mail);
}

static void drop(struct task *task)
{
    struct mail *mail = CONTAINER_OF(task, struct mail, task);

    smtp_server_free(mail->server);
    free(mail->to);
    free(mail->message);
    free(mail);
}

static void finish(struct task *task)
{
    struct mail *mail = CONTAINER_OF(task, struct mail, task);
    struct input input = {
        .type = INPUT_NOTIFIED,
        .notified = { .delivery = mail->delivery, .error = mail->error, .text = mail->diag.text }
    };

    daemon_step(mail->daemon, &input);
    drop(task);
}

void mailer_send(struct daemon *daemon, const struct effect *effect, const char *url,
                 const char *id)
{
    struct mail *mail = NEW(struct mail);

    mail->task = (struct task){ .run = run, .finish = finish, .drop = drop, .kind = TASK_MAIL };
    mail->daemon = daemon;
    mail->delivery = effect->delivery->number;
    mail->error = prepare(mail, effect, url, id);
    workers_add(daemon->workers, &mail->task);
}
