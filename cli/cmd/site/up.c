/* up — starts the personal controller, unless it is running, and describes it. */
#include <string.h>
#include <unistd.h>

#include "base/hint.h"
#include "base/ssh_command.h"
#include "cli/cmd/serve/serve.h"
#include "cli/options/message.h"
#include "cli/options/run.h"
#include "cli/personal/cluster.h"
#include "cli/personal/controller.h"
#include "cli/personal/cpu_pool.h"
#include "cli/personal/local_gpus.h"
#include "cli/personal/moved_home.h"
#include "cli/personal/siblings.h"
#include "cli/personal/site_file.h"
#include "cli/personal/status.h"
#include "cli/personal/workstation.h"
#include "cli/spec/private_env_cleanup.h"
#include "cli/text/units.h"
#include "cli/view/page.h"
#include "io/file_systems.h"
#include "io/image_cache.h"
#include "model/message.h"

static int print_storage(const struct command *command, const Wafer__Site *site,
                         struct connection *connection)
{
    owned(response_free) Wafer__Response *response = NULL;
    Wafer__Request request = WAFER__REQUEST__INIT;
    Wafer__QuotaShowRequest body = WAFER__QUOTA_SHOW_REQUEST__INIT;

    SET(&body, uid, geteuid());
    request.body_case = WAFER__REQUEST__BODY_QUOTA_SHOW;
    request.quota_show = &body;
    int exit = connection_call(connection, &request, BIT(WAFER__RESPONSE__BODY_QUOTAS), &response);
    if (exit || !response->quotas->n_items)
        return exit;
    const Wafer__Quota *quota = response->quotas->items[0];
    page_format(command, "storage", "%s of %s, in %s", units_bytes(quota->storage_bytes).text,
                quota->has_storage_max_bytes ? units_bytes(quota->storage_max_bytes).text
                                             : "unlimited",
                site->vault_dir);
    owned(free) char *work_dir = text_format("%s/spool/work/%u", site->state_dir, geteuid());
    owned(image_cache_done) struct image_cache images = image_cache_of_user(work_dir);
    if (images.count) {
        owned(free) char *parent = text_format("%s/..", images.items->path),
                         *real = realpath(parent, NULL);
        page_format(command, "images", "%s more, in %s", units_bytes((int64_t)images.bytes).text,
                    real ?: work_dir);
    }
    if (file_system_at(site->vault_dir).is_on_network)
        message_note(command, "the vault is on a network file system and counts towards your quota "
                              "there; XDG_STATE_HOME chooses the place of a new controller");
    return 0;
}

static int describe(const struct command *command, const struct personal *personal,
                    const Wafer__Site *site, struct connection *connection,
                    const struct status *status)
{
    owned(response_free) Wafer__Response *login = NULL;

    page_format(command, "controller", "running as process %d", (int)controller_pid(site));
    status_print(command, site, status);
    local_gpus_print(command, site, status->systems->systems);
    int exit = print_storage(command, site, connection);
    page_field(command, "site file", personal->site_file);
    if (exit || !site->http ||
        (exit = token_create(command, WAFER__TOKEN__SCOPE__login, NULL, true, &login)))
        return exit;
    const Wafer__Token *token = login->tokens->items[0];
    owned(free) char *link = text_format("%s/#login=%s", token->url, token->token);
    page_advice(command, "dashboard", "this link works once; 'wafer dashboard' prints another",
                link);
    return 0;
}

static void warn_of_other_address(const struct command *command, const Wafer__Site *site)
{
    bool is_built_in = command->address->level == LEVEL_BUILT_IN;

    if (command->address->level == LEVEL_PERSONAL) /* it was looked up before a move or adoption */
        return;
    owned(free) char *socket = shell_word(site->socket);
    if (is_built_in ? access(SITE_SOCKET, F_OK) == 0
                    : !command->socket_path || strcmp(command->socket_path, site->socket) != 0)
        message_note(command,
                     "warning: other commands use the controller at %s (%s); to use yours, run: "
                     "export WAFER_SOCKET=%s",
                     command->address->value,
                     is_built_in ? "this host's installation" : command->address->origin, socket);
}

static int check_flags(const struct command *command)
{
    bool has_slurm = command_has(command, FLAG_SLURM_HOST);
    bool has_host = command_has(command, FLAG_ADD_HOST);

    if (has_slurm && has_host)
        return message_fail(command, EXIT_USAGE,
                            "--host cannot be combined with --slurm" HINT
                            "run 'wafer up' for each");
    if (!has_slurm &&
        (command_has(command, FLAG_SLURM_PARTITION) || command_has(command, FLAG_SLURM_ACCOUNT) ||
         command_has(command, FLAG_SLURM_SETUP)))
        return message_fail(command, EXIT_USAGE,
                            "--partition, --account and --setup need --slurm HOST");
    if (!has_slurm && !has_host && command_has(command, FLAG_SET))
        return message_fail(command, EXIT_USAGE, "--set needs --slurm HOST or --host HOST");
    return 0;
}

static int choose_controller(const struct command *command, struct personal *ret)
{
    int exit = controller_locate(command, ret);

    if (exit)
        return exit;
    if (command_has(command, FLAG_ADOPT))
        return siblings_adopt(command, command->values[FLAG_ADOPT], ret);
    siblings_keep(command, ret);
    return 0;
}

/* What --slurm or --host has added. Both are borrowed from the site. */
struct additions {
    const Wafer__Pool *cluster;
    const char *host;
};

static int update_gpus(const struct command *command, const struct personal *personal,
                       Wafer__Site **site, bool *ret_changed)
{
    Wafer__Site *next = MESSAGE_COPY(*site);
    int exit = local_gpus_update(command, next, controller_pid(*site), ret_changed);

    if (!exit && *ret_changed)
        *ret_changed = site_file_adopt(command, personal, site, next, "gpu");
    else
        wafer__site__free_unpacked(next, NULL);
    return exit;
}

/* Read or generate the site file, and bring it up to date. */
static int prepare_site(const struct command *command, const struct personal *personal,
                        Wafer__Site **ret, struct additions *ret_added)
{
    bool is_new = access(personal->site_file, F_OK) < 0, has_changed = false;
    int exit = site_file_read(command, personal, true, ret);

    if (exit || (exit = moved_home_follow(command, personal, *ret)) ||
        (exit = cpu_pool_upgrade(command, personal, ret)) ||
        (!is_new && (exit = update_gpus(command, personal, ret, &has_changed))) ||
        (exit = cluster_make_native(command, *ret, &has_changed)) ||
        (exit = cluster_add(command, *ret, &ret_added->cluster)) ||
        (exit = workstation_add(command, personal, *ret, &ret_added->host)))
        return exit;
    has_changed |= ret_added->cluster || ret_added->host;
    return has_changed ? site_file_write(command, personal, *ret) : 0;
}

int run_up(const struct command *command)
{
    owned(personal_done) struct personal personal = { NULL, NULL, NULL };
    owned(status_done) struct status status = { NULL, NULL };
    owned(site_free) Wafer__Site *site = NULL;
    owned(fd_close) int lock = -1;
    struct additions added = { NULL, NULL };
    int exit = check_flags(command);

    if (exit || (exit = choose_controller(command, &personal)) ||
        (exit = controller_lock(command, &personal, &lock)))
        return exit;
    siblings_report(command, &personal, access(personal.site_file, F_OK) < 0);
    if ((exit = prepare_site(command, &personal, &site, &added)))
        return exit;
    siblings_record_jobs(&personal, -1);
    if ((exit = controller_start(command, &personal, site)))
        return exit;

    const struct command own = controller_command(command, site);
    owned(connection_close) struct connection *connection = NULL;
    if ((exit = connection_open(&own, &connection)) || (exit = controller_start_queues(connection)))
        return exit;
    close(fd_take(&lock));
    exit = status_await(&own, site, added.host, connection, &status);
    if (!exit && local_gpus_remove_unused(connection, site, status.systems->systems))
        exit = status_await(&own, site, added.host, connection, &status);
    if (!exit && !command_has(command, FLAG_QUIET))
        exit = describe(&own, &personal, site, connection, &status);
    if (!exit) {
        status_warn(command, site, &status);
        status_report_vault(&own, connection);
        private_env_clean(&own, connection);
    }
    controller_warn_of_logout(command, site);
    warn_of_other_address(command, site);
    if (!exit && added.cluster && (exit = cluster_check(&own, connection, added.cluster)))
        controller_note_failed_check(site);
    return exit;
}
