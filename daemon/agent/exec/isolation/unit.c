#include "exec/isolation/unit.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "base/cleanup.h"
#include "base/diag.h"
#include "base/duration.h"
#include "base/memory.h"
#include "base/strings.h"
#include "exec/isolation/helpers.h"
#include "gpu/vendor.h"
#include "io/files.h"
#include "io/system.h"
#include "model/data/confinement.h"

enum { WEIGHT_PER_SYSTEM = 100, WEIGHT_MAX = 10000 };

static int set_properties(const char *cgroup, const char *const *properties, struct diag *diag)
{
    owned(strings_done) struct strings words = { NULL, 0 };

    strings_add_all(&words, "systemctl", "set-property", "--runtime", basename(cgroup), NULL);
    while (*properties)
        strings_add(&words, text_copy(*properties++));
    int r = helper_run(words.items, NULL, MINUTE_US, NULL, diag);
    return r < 0 ? diag_prefix(diag, r, "systemctl set-property") : 0;
}

/* systemd has only an allow-list, so it gets every other driver. */
static void add_devices(const Wafer__RunLaunch *launch, struct strings *properties)
{
    owned(free) char *drivers = text_of_file("/proc/devices");

    strings_add_all(properties, "DevicePolicy=closed", "DeviceAllow=block-* rw", NULL);
    for (const char *const *device = gpu_vendor.shared_devices; *device; device++)
        strings_add(properties, text_format("DeviceAllow=%s rw", *device));
    for (char *rest = drivers, *line; (line = strsep(&rest, "\n")) && *line;) {
        char *name;
        unsigned long number = strtoul(line, &name, 10);
        if (number && number != gpu_vendor.device_major && *name && !strpbrk(name + 1, " /"))
            strings_add(properties, text_format("DeviceAllow=char-%s rw", name + 1));
    }
    for (size_t i = 0; i < launch->n_systems; i++)
        if (launch->systems[i]->gpu && launch->systems[i]->gpu->has_node)
            strings_add(properties,
                        text_format("DeviceAllow=/dev/char/%u:%" PRIu32 " rw",
                                    gpu_vendor.device_major, launch->systems[i]->gpu->node));
}

static bool restricts_devices(const struct attempt *attempt)
{
    return attempt->cgroup && attempt->settings.restricts_devices && attempt->launch->assigns_gpus;
}

void unit_renumber_gpus(const struct attempt *attempt)
{
    const Wafer__RunLaunch *launch = attempt->launch;

    for (size_t i = 0; restricts_devices(attempt) && i < launch->n_systems; i++) {
        const Wafer__RunLaunch__System *system = launch->systems[i];
        unsigned number = 0;
        for (size_t j = 0; system->gpu && j < launch->n_systems; j++)
            number +=
                launch->systems[j]->gpu && launch->systems[j]->gpu->index < system->gpu->index;
        for (size_t j = 0; system->gpu && j < system->n_env; j++)
            if (strcmp(system->env[j]->key, gpu_vendor.variable) == 0) {
                free(system->env[j]->value);
                system->env[j]->value = text_format("%u", number);
            }
    }
}

/* An enrolled host's address may be a name. */
static void add_host(const char *host, struct strings *properties)
{
    struct addrinfo *found;
    char text[NI_MAXHOST];

    if (getaddrinfo(host, NULL, &(struct addrinfo){ .ai_socktype = SOCK_STREAM }, &found) != 0)
        return;
    for (const struct addrinfo *each = found; each; each = each->ai_next)
        if (getnameinfo(each->ai_addr, each->ai_addrlen, text, sizeof(text), NULL, 0,
                        NI_NUMERICHOST) == 0)
            strings_add(properties, text_format("IPAddressAllow=%s", text));
    freeaddrinfo(found);
}

static void add_addresses(const Wafer__StartJob *start, struct strings *properties)
{
    strings_add_all(properties, "IPAddressDeny=any", "IPAddressAllow=localhost", NULL);
    for (size_t i = 0; i < start->confinement->n_allow; i++)
        strings_add(properties, text_format("IPAddressAllow=%s", start->confinement->allow[i]));
    for (size_t i = 0; start->gang && i < start->gang->n_addresses; i++)
        add_host(start->gang->addresses[i], properties);
}

int unit_restrict(struct attempt *attempt, struct diag *diag)
{
    const Wafer__RunLaunch *launch = attempt->launch;
    owned(strings_done) struct strings properties = { NULL, 0 };
    size_t weight = WEIGHT_PER_SYSTEM * launch->n_systems;
    bool filters = confinement_needs_filter(launch->start->confinement, launch->start->gang);

    if (!attempt->cgroup)
        return filters ? diag_fail(diag, -ENOTSUP,
                                   "this host cannot filter the job's network without systemd")
                       : 0;
    if (filters)
        add_addresses(launch->start, &properties);
    if (attempt->settings.shares_cpus && launch->n_systems > 1) /* 100 is the default */
        strings_add(&properties,
                    text_format("CPUWeight=%zu", weight < WEIGHT_MAX ? weight : WEIGHT_MAX));
    if (restricts_devices(attempt))
        add_devices(launch, &properties);
    attempt->is_restricted = properties.count > 0;
    return properties.count
               ? set_properties(attempt->cgroup, (const char *const *)properties.items, diag)
               : 0;
}

void unit_lift(const struct attempt *attempt)
{
    static const char *const properties[] = { "IPAddressDeny=", "DevicePolicy=auto",
                                              "DeviceAllow=", NULL };
    struct diag diag;

    if (attempt->is_restricted)
        set_properties(attempt->cgroup, properties, &diag);
}

void unit_forget(const char *cgroup)
{
    owned(free) char *path = text_format("/run/systemd/system.control/%s.d", basename(cgroup));

    files_remove_tree(AT_FDCWD, path);
}

static bool is_filtered(void)
{
    struct sockaddr_in own = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    owned(fd_close) int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    socklen_t size = sizeof(own);

    return fd >= 0 && bind(fd, (struct sockaddr *)&own, size) == 0 &&
           getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
           sendto(fd, "", 1, 0, (struct sockaddr *)&own, size) < 0 && errno == EPERM;
}

bool unit_can_filter(const char *cgroup)
{
    struct diag diag;
    bool works =
        set_properties(cgroup, (const char *[]){ "IPAddressDeny=any", NULL }, &diag) == 0 &&
        is_filtered();

    set_properties(cgroup, (const char *[]){ "IPAddressDeny=", NULL }, &diag);
    unit_forget(cgroup);
    return works;
}
