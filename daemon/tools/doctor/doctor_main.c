/* waferd-doctor — what `wafer doctor` runs: it needs the state's libraries, which wafer does not.
 *
 * It writes one packed Doctor message to standard output, or why it could not begin. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "base/buffer.h"
#include "base/cleanup.h"
#include "base/memory.h"
#include "config/settings.h"
#include "doctor/doctor.h"
#include "model/message.h"
#include "vault/keyring.h"

struct action {
    const char *backup, *restore;
    bool accept_loss, confirm_clock;
};

static int usage(void)
{
    fputs("usage: waferd-doctor {--config FILE | --dev DIR} "
          "[--backup DIR | --restore DIR | --accept-loss | --confirm-clock]\n",
          stderr);
    return EX_USAGE;
}

static int write_out(Wafer__Doctor *doctor)
{
    owned(buffer_done) struct buffer packed = BUFFER_EMPTY;
    size_t length = message_pack(&doctor->base, &packed);

    bool written = fwrite(buffer_data(&packed), 1, length, stdout) == length && fflush(stdout) == 0;
    wafer__doctor__free_unpacked(doctor, NULL);
    return written ? EX_OK : EX_IOERR;
}

static int run(const struct doctor_place *place, const struct action *action)
{
    if (action->restore)
        return write_out(doctor_restore(place, action->restore));
    if (action->confirm_clock)
        return write_out(doctor_confirm_clock(place));
    if (action->accept_loss)
        return write_out(doctor_accept_loss(place));
    return write_out(action->backup ? doctor_backup(place, action->backup) : doctor_examine(place));
}

static int run_site(const char *path, const struct action *action)
{
    owned(buffer_done) struct buffer errors = BUFFER_EMPTY;
    owned(settings_free) struct settings *settings = NULL;

    if (access(path, F_OK) < 0) {
        printf("configuration file %s does not exist: to check 'waferd --dev DIR', run 'wafer "
               "doctor DIR'\n",
               path);
        return EX_CONFIG;
    }
    int r = settings_read(path, &settings, &errors, &(struct leniency){ .is_start = true });
    if (r < 0) {
        fwrite(buffer_data(&errors), 1, errors.length, stdout);
        return EX_CONFIG;
    }
    owned(free) char *key = keyring_path(path, NULL);
    struct doctor_place place = { settings->state_dir,
                                  settings->vault_dir,
                                  settings->socket,
                                  settings->speed,
                                  settings->warnings,
                                  key,
                                  settings };
    return run(&place, action);
}

static int run_dev(const char *dir, const struct action *action)
{
    owned(free) char *vault = text_format("%s/vault", dir);
    owned(free) char *socket = text_format("%s/waferd.sock", dir);
    owned(free) char *key = keyring_path(NULL, dir);
    struct doctor_place place = { dir, vault, socket, 0, NULL, key, NULL };

    return run(&place, action);
}

int main(int argc, char **argv)
{
    const char *config = NULL, *dev = NULL;
    const char *last = argc > 1 ? argv[argc - 1] : "";
    struct action action = { .accept_loss = strcmp(last, "--accept-loss") == 0,
                             .confirm_clock = strcmp(last, "--confirm-clock") == 0 };

    signal(SIGPIPE, SIG_IGN); /* a server may close its connection */
    argc -= action.accept_loss || action.confirm_clock;
    for (int i = 1; i < argc; i += 2) {
        const char **value = strcmp(argv[i], "--config") == 0    ? &config
                             : strcmp(argv[i], "--dev") == 0     ? &dev
                             : strcmp(argv[i], "--backup") == 0  ? &action.backup
                             : strcmp(argv[i], "--restore") == 0 ? &action.restore
                                                                 : NULL;
        if (!value || i + 1 == argc)
            return usage();
        *value = argv[i + 1];
    }
    if (config && dev)
        return usage();
    return dev ? run_dev(dev, &action)
               : run_site(config ? config : SYSCONFDIR "/waferd/waferd.yaml", &action);
}
