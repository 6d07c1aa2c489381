/* Which nodes a step gets. Each CPU of the job is one byte of the file `steps`,
 * which srun locks while it runs. The kernel therefore releases them however srun ends. */
#include <err.h>
#include <fcntl.h>
#include <poll.h>
#include <string.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "io/clock.h"
#include "model/limits.h"
#include "model/message.h"
#include "step/allocation.h"
#include "step/srun.h"
#include "step/variables.h"

enum wish { ALLOWED, REQUIRED, EXCLUDED };

/* The CPUs that a step may get, in order of preference, so that steps go to idle nodes first. Only
 * an exclusive job has more than it requested. If its node has less, the script was written for
 * larger nodes, and its steps share the CPUs instead of waiting for each other. */
enum reach { REQUESTED_CPUS, ALL_CPUS, SHARED_CPUS, REACHES };

struct placement {
    const struct srun_options *options;
    const Wafer__Allocation *allocation;
    enum wish *wishes; /* by node */
    uint32_t required_count;
    int locks;
};

/* Returns the number of names. Several systems of one host may have the same name. */
static uint32_t mark(struct placement *self, const char *list, enum wish wish)
{
    const Wafer__Allocation *allocation = self->allocation;
    uint32_t count = 0;

    for (char **name = allocation_expand(list ? list : ""); *name; name++) {
        bool is_known = false, is_marked = false;
        for (size_t i = 0; i < allocation->n_nodes && !is_marked; i++) {
            if (strcmp(allocation->nodes[i]->name, *name) != 0)
                continue;
            is_known = true;
            is_marked = self->wishes[i] == ALLOWED;
            self->wishes[i] = is_marked ? wish : self->wishes[i];
        }
        if (!is_known && wish == REQUIRED)
            errx(EXIT_FAILURE, "error: node %s is not among the job's nodes (%s)", *name,
                 variable_text("SLURM_JOB_NODELIST"));
        count += is_marked;
    }
    return count;
}

/* Those that the step requests, or else those of the job on `nodes` of its nodes. */
static uint32_t count_gpus(const struct placement *self, uint32_t nodes)
{
    const struct srun_options *options = self->options;
    uint32_t gpus = 0;

    if (options->gpus || options->gpus_per_node)
        return options->gpus ? options->gpus : nodes * options->gpus_per_node;
    for (uint32_t i = 0; i < nodes; i++)
        gpus += self->allocation->nodes[i]->gpus;
    if (!gpus)
        errx(EXIT_FAILURE, "error: --ntasks-per-gpu needs a GPU request or --ntasks");
    return gpus;
}

static void set_size(struct placement *self, struct step *step)
{
    const struct srun_options *options = self->options;
    uint32_t per_node = options->tasks_per_node ? options->tasks_per_node
                                                : variable_number("SLURM_NTASKS_PER_NODE");
    uint32_t usable = 0, tasks = options->tasks;

    self->required_count = mark(self, options->nodelist, REQUIRED);
    mark(self, options->exclude, EXCLUDED);
    for (size_t i = 0; i < self->allocation->n_nodes; i++) {
        if (i < options->relative ||
            (options->has_relative && options->nodes && i >= options->relative + options->nodes))
            self->wishes[i] = EXCLUDED;
        usable += self->wishes[i] != EXCLUDED;
    }
    uint32_t nodes = options->nodes         ? options->nodes
                     : self->required_count ? self->required_count
                                            : usable;
    if (nodes == 0 || nodes > usable)
        errx(EXIT_FAILURE, "error: the step needs %u nodes, but only %u are available",
             nodes ? nodes : 1, usable);
    if (!tasks && options->tasks_per_gpu) {
        tasks = count_gpus(self, nodes) * options->tasks_per_gpu;
        per_node = 0;
    }
    if (!tasks && !options->tasks_per_node && (!per_node || nodes == self->allocation->n_nodes))
        tasks = variable_number("SLURM_NTASKS");
    step->task_count = tasks ? tasks : nodes * (per_node ? per_node : 1);
    if (step->task_count > LIMIT_RANKS)
        errx(EXIT_FAILURE, "error: a step may have at most %d tasks", LIMIT_RANKS);
    step->node_count = nodes < step->task_count ? nodes : step->task_count;
    step->nodes = memory_new(nodes * sizeof(void *));
    step->first_slots = memory_new(nodes * sizeof(uint32_t));
    for (uint32_t i = 0; i < step->node_count; i++)
        step->nodes[i] = message_create(&wafer__allocation__node__descriptor);
    allocation_distribute(step->nodes, step->node_count, step->task_count,
                          options->is_cyclic ? 0 : per_node);
}

/* A step that is larger than the node takes all of it. */
static bool lock_cpus(const struct placement *self, enum reach reach, uint32_t index,
                      uint32_t tasks, uint32_t *ret_slot)
{
    const Wafer__Allocation *allocation = self->allocation;
    const Wafer__Allocation__Node *node = allocation->nodes[index];
    off_t each =
        self->options->cpus_per_task ? self->options->cpus_per_task : allocation->cpus_per_task;
    off_t requested = (off_t)node->tasks * allocation->cpus_per_task;
    off_t total = allocation_node_cpus(node, allocation->cpus_per_task);
    struct flock range = { .l_type = F_WRLCK,
                           .l_len = tasks * each < total ? tasks * each : total };

    if (reach == REQUESTED_CPUS)
        total = requested > range.l_len ? requested : range.l_len;
    for (*ret_slot = 0; *ret_slot * each + range.l_len <= total; ++*ret_slot) {
        range.l_start = ((off_t)index << 32) + *ret_slot * each;
        if (self->options->overlaps || fcntl(self->locks, F_SETLK, &range) == 0)
            return true;
    }
    *ret_slot = 0;
    return reach == SHARED_CPUS && node->cpus && node->cpus < requested;
}

static bool try_nodes(const struct placement *self, enum reach reach, struct step *step)
{
    uint32_t chosen = 0, others = step->node_count > self->required_count
                                      ? step->node_count - self->required_count
                                      : 0;

    for (uint32_t i = 0; i < self->allocation->n_nodes && chosen < step->node_count; i++) {
        uint32_t tasks = step->nodes[chosen]->tasks;
        if (self->wishes[i] == EXCLUDED || (self->wishes[i] == ALLOWED && others == 0) ||
            !lock_cpus(self, reach, i, tasks, &step->first_slots[chosen]))
            continue;
        others -= self->wishes[i] == ALLOWED;
        *step->nodes[chosen] = *self->allocation->nodes[i];
        step->nodes[chosen++]->tasks = tasks;
    }
    return chosen == step->node_count;
}

static bool try_placement(const struct placement *self, struct step *step)
{
    for (enum reach reach = REQUESTED_CPUS; reach < REACHES; reach++) {
        if (try_nodes(self, reach, step))
            return true;
        fcntl(self->locks, F_SETLK, &(struct flock){ .l_type = F_UNLCK });
    }
    return false;
}

void srun_place(const struct srun_options *options, const Wafer__Allocation *allocation,
                struct step *ret)
{
    owned(free) enum wish *wishes = memory_new(allocation->n_nodes * sizeof(*wishes));
    struct placement self = { options, allocation, wishes,
                              .locks = allocation_open_file("steps", O_RDWR | O_CREAT | O_APPEND) };

    if (options->has_relative && options->nodelist)
        errx(EXIT_FAILURE, "error: --relative cannot be used with --nodelist");
    set_size(&self, ret);
    int64_t deadline_us = boottime_us() + options->immediate_s * SECOND_US;
    for (unsigned tries = 1; !try_placement(&self, ret); tries++) {
        if (options->is_immediate && boottime_us() >= deadline_us)
            errx(EXIT_FAILURE, "error: Unable to create step: other steps hold the job's CPUs");
        if (tries == 200)
            warnx("waiting for other steps of this job to end; use --overlap to run beside them");
        poll(NULL, 0, 40 + getpid() % 20);
    }
    if (write(self.locks, "", 1) < 0)
        err(EXIT_FAILURE, "cannot number the step");
    ret->id = (uint32_t)lseek(self.locks, 0, SEEK_CUR) - 1;
}
