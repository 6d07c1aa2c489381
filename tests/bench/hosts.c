/* hosts ADDRESS CONTROLLER_KEY KEY_FILE PLATFORMS COUNT — that many real agents, h1 to hCOUNT, in
 * one process. Each has its own TLS connection and one system. It runs until it is killed. */
#include <signal.h>
#include <sys/resource.h>

#include "base/memory.h"
#include "host/host.h"
#include "host/setup/platforms.h"

struct member {
    struct tls_target target;
    struct agent_pool pool;
    struct host_config config;
    struct host *host;
};

int main(int argc, char **argv)
{
    static Wafer__HostFacts no_facts = WAFER__HOST_FACTS__INIT;
    static const struct programs_config no_programs = { .facts = &no_facts };
    struct buffer errors = BUFFER_EMPTY;
    uint8_t seed[TLS_SEED_BYTES];
    Wafer__Platform *platform;
    struct rlimit files;
    sd_event *event;

    if (argc != 6 || tls_seed_read(argv[3], false, seed, NULL) < 0 || sd_event_new(&event) < 0 ||
        platform_read(argv[4], "cs3", &platform, &errors) < 0 ||
        getrlimit(RLIMIT_NOFILE, &files) < 0)
        return EXIT_FAILURE;
    files.rlim_cur = files.rlim_max;
    setrlimit(RLIMIT_NOFILE, &files);
    signal(SIGPIPE, SIG_IGN);
    for (long i = strtol(argv[5], NULL, 10); i > 0; i--) {
        struct member *member = NEW(struct member);
        char *name = text_format("h%ld", i);
        member->target = (struct tls_target){ tls_identity_new(seed, name), argv[1], argv[2] };
        member->pool = (struct agent_pool){
            .name = "wafer", .prefix = text_format("%s-", name), .platform = platform, .count = 1
        };
        member->config = (struct host_config){
            .remote = &member->target,
            .program = "bench",
            .programs = &no_programs,
            .agent = { .host = name, .pools = &member->pool, .pool_count = 1 }
        };
        if (host_new(event, &member->config, &member->host, NULL) < 0)
            return EXIT_FAILURE;
    }
    return sd_event_loop(event);
}
