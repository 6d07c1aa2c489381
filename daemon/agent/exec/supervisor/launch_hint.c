/* Advises another --launch if a program has failed for lack of RANK, or because it has RANK. */
#include "exec/supervisor/state.h"
#include "model/trainer/command_line.h"

#define PER_RANK_HINT                                                                              \
    "if the program needs RANK and the other variables of torchrun, add --launch per_rank"
#define PLAIN_HINT                                                                                 \
    "if this command works in your shell, try --launch plain, which does not set RANK and "        \
    "WORLD_SIZE"

/* What the rank that failed first has printed. */
static struct rank_errors rank_errors_of(const struct supervisor *self)
{
    const struct rank *failure = self->ranks.first_failure;

    return failure ? failure->streams[1].rank_errors : (struct rank_errors){};
}

static bool may_have_trained(const struct supervisor *self)
{
    return self->progress.second_step || self->progress.loss_count ||
           self->job_files.saves.listing.count;
}

/* A command that passes $RANK on gives its program an empty argument, whose error names no rank. */
static bool may_lack_rank(const struct supervisor *self)
{
    const Wafer__Program *program = self->attempt->spec->program;
    bool passes_rank =
        command_line_passes(program, "RANK") || command_line_passes(program, "LOCAL_RANK");

    return self->writers == WRITERS_FAILED &&
           (rank_errors_of(self).final.lacks_rank || (passes_rank && !may_have_trained(self)));
}

/* Some libraries take RANK=0 for a distributed run. An adapter knows where its trainer has failed.
 * Otherwise an early failure with a message about ranks is enough. So is a later one whose final
 * traceback names a variable such as RANK. */
static bool may_have_unwanted_rank(const struct supervisor *self, struct program_exit exit)
{
    struct rank_errors errors = rank_errors_of(self);
    struct ending ending = self->ending;

    if (self->trainer.training.is_distributed_error || errors.saw_group_frame)
        return true;
    ending_note_exit(&ending, exit);
    bool has_failed = self->attempt->launch->start->attempt == 1 && self->writers == WRITERS_FAILED;
    bool points_to_rank =
        errors.final.names_rank || (errors.mentions_ranks && !may_have_trained(self));
    return has_failed && points_to_rank && !verdict_decide(&ending).explanation;
}

const char *launch_hint(const struct supervisor *self, struct program_exit exit)
{
    const struct attempt *attempt = self->attempt;
    const Wafer__Program *program = attempt->spec->program;

    if (program->batch || attempt->launch->start->replica)
        return NULL;
    if (program->launch == WAFER__PROGRAM__LAUNCH__plain)
        return may_lack_rank(self) ? PER_RANK_HINT : NULL;
    bool is_only_rank = program->launch == WAFER__PROGRAM__LAUNCH__per_rank &&
                        attempt->world_size == 1 && !program->interactive &&
                        !attempt_omits_rank(attempt);
    return is_only_rank && may_have_unwanted_rank(self, exit) ? PLAIN_HINT : NULL;
}
