#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/duration.h"
#include "base/keyword.h"
#include "cli/slurm/format/fields.h"
#include "cli/slurm/format/layout.h"
#include "cli/slurm/format/states.h"
#include "cli/slurm/selection.h"
#include "cli/slurm/slurm.h"
#include "model/message.h"

#define USUAL_FORMAT "%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R"
#define LONG_FORMAT  "%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R"
#define START_FORMAT "%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R"
#define STEP_FORMAT  "%.15i %.8j %.9P %.8u %.9M %N"
#define ALL_FORMAT                                                                                 \
    "%a|%b|%c|%d|%e|%f|%g|%h|%i|%j|%k|%l|%m|%n|%o|%p|%q|%r|%s|%t|%u|%v|%w|%x|%y|%z|"               \
    "%A|%B|%C|%D|%E|%F|%G|%H|%I|%J|%K|%L|%M|%N|%O|%P|%Q|%R|%S|%T|%U|%V|%W|%X|%Y|%Z"

enum { OPTION_START = OPTION_OWN, OPTION_NOCONVERT };

static const struct option options[] = {
    { "account", required_argument, NULL, 'A' },
    { "all", no_argument, NULL, 'a' },
    { "array", no_argument, NULL, 'r' },
    { "array-unique", no_argument, NULL, OPTION_IGNORED },
    { "clusters", required_argument, NULL, 'M' },
    { "federation", no_argument, NULL, OPTION_IGNORED },
    { "Format", required_argument, NULL, 'O' },
    { "format", required_argument, NULL, 'o' },
    { "hide", no_argument, NULL, OPTION_IGNORED },
    { "jobs", optional_argument, NULL, 'j' },
    { "local", no_argument, NULL, OPTION_IGNORED },
    { "long", no_argument, NULL, 'l' },
    { "me", no_argument, NULL, OPTION_ME },
    { "name", required_argument, NULL, 'n' },
    { "noconvert", no_argument, NULL, OPTION_NOCONVERT },
    { "nodelist", required_argument, NULL, 'w' },
    { "noheader", no_argument, NULL, 'h' },
    { "partitions", required_argument, NULL, 'p' },
    { "priority", no_argument, NULL, 'P' },
    { "qos", required_argument, NULL, 'q' },
    { "reservation", required_argument, NULL, 'R' },
    { "sibling", no_argument, NULL, OPTION_IGNORED },
    { "sort", required_argument, NULL, 'S' },
    { "start", no_argument, NULL, OPTION_START },
    { "states", required_argument, NULL, 't' },
    { "steps", optional_argument, NULL, 's' },
    { "users", required_argument, NULL, 'u' },
    { "verbose", no_argument, NULL, 'v' },
    { NULL, 0, NULL, 0 },
};

struct squeue {
    struct selection jobs;
    const char *format, *order;
    char unit;
    bool has_names, has_no_header, is_long, shows_start, shows_steps, expands_arrays, takes_ids;
};

static int apply(void *userdata, int id, const char *value)
{
    struct squeue *self = userdata;

    switch (id) {
    case 'A': return selection_add(&self->jobs, BY_ACCOUNT, value);
    case 'n': return selection_add(&self->jobs, BY_NAME, value);
    case 'p': return selection_add(&self->jobs, BY_PARTITION, value);
    case 'q': return selection_add(&self->jobs, BY_QOS, value);
    case 'R': return selection_add(&self->jobs, BY_RESERVATION, value);
    case 't': return selection_add(&self->jobs, BY_STATE, value);
    case 'u': return selection_add(&self->jobs, BY_USER, value);
    case 'w': return selection_add(&self->jobs, BY_NODE, value);
    case 's':
    case 'j':
        self->jobs.allows_steps = self->shows_steps |= id == 's';
        self->takes_ids = true;
        return value ? selection_add(&self->jobs, BY_JOB, value) : 0;
    case 'O':
    case 'o':
        self->format = value;
        self->has_names = id == 'O';
        break;
    case 'S': self->order = value; break;
    case 'h': self->has_no_header = true; break;
    case 'l': self->is_long = true; break;
    case 'r': self->expands_arrays = true; break;
    case OPTION_ME: SET(self->jobs.request, mine, true); break;
    case OPTION_NOCONVERT: self->unit = 'M'; break;
    case OPTION_START: self->shows_start = true; break;
    default: break;
    }
    return 0;
}

/* ---- order ---- */

static int by_default(const struct job_line *a, const struct job_line *b)
{
    const Wafer__JobRow *left = a->rows[0], *right = b->rows[0];
    int order = strcmp(left->queue ? left->queue : "", right->queue ? right->queue : "");

    order = order ? order : (int)slurm_state_of(left) - (int)slurm_state_of(right);
    order = order ? order : (int)slurm_priority_of(right) - (int)slurm_priority_of(left);
    return order ? order : (left->id > right->id) - (left->id < right->id);
}

static char *sort_key(const struct field *field, const struct job_line *line)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;

    field_print(field, &(struct job_line){ line->rows, 1, AS_SORT, 'M', NULL }, &text);
    return buffer_text(&text);
}

static int by_letters(const void *a, const void *b, void *userdata)
{
    const char *letters = userdata;

    for (const char *c = letters; *c; c++) {
        const struct field *field = field_of_letter(*c);
        owned(free) char *left = field ? sort_key(field, a) : NULL;
        owned(free) char *right = field ? sort_key(field, b) : NULL;
        int order = field ? strverscmp(left, right) : 0;
        if (order)
            return c > letters && c[-1] == '-' ? -order : order;
    }
    return by_default(a, b);
}

static int check_order(struct squeue *self)
{
    for (const char *c = self->order; c && *c; c++) {
        const struct field *field = field_of_letter(*c);
        if (!field && !strchr(",+-", *c))
            return slurm_fail(self->jobs.command, "Invalid sort specification: %c", *c);
        if (field && field->flags & FIELD_DETAILS)
            SET(self->jobs.request, with_details, true);
    }
    return 0;
}

static struct job_line *sorted_lines(const struct squeue *self, size_t *ret_count)
{
    const struct selection *jobs = &self->jobs;
    struct job_line *lines = memory_new((jobs->count + 1) * sizeof(*lines));
    size_t count = 0;

    for (size_t at = 0; at < jobs->count; at += lines[count++].count) {
        size_t tasks = self->expands_arrays ? 1 : job_line_count(jobs->rows + at, jobs->count - at);
        lines[count] = (struct job_line){ jobs->rows + at, tasks, AS_SQUEUE, self->unit, NULL };
    }
    qsort_r(lines, count, sizeof(*lines), by_letters, (void *)(self->order ? self->order : ""));
    *ret_count = count;
    return lines;
}

/* ---- the table ---- */

static const struct field *field_of(const struct layout_column *column)
{
    if (column->name && keyword_equal(column->name, "StepID"))
        return field_of_letter('i');
    return column->name ? field_of_squeue(column->name) : field_of_letter(column->letter);
}

/* As in Slurm, an unknown field of --Format is an empty column after an error message. Open
 * OnDemand asks for fields of later releases. */
static const struct field unknown_field = { .heading = "", .constant = "" };

static int read_format(struct squeue *self, struct layout *layout)
{
    const char *format = self->format        ? self->format
                         : self->shows_steps ? STEP_FORMAT
                         : self->shows_start ? START_FORMAT
                         : self->is_long     ? LONG_FORMAT
                                             : getenv("SQUEUE_FORMAT");
    struct diag diag;

    if (!format && (format = getenv("SQUEUE_FORMAT2")))
        self->has_names = true;
    if (format && strcmp(format, "%all") == 0)
        format = ALL_FORMAT;
    if ((self->has_names ? layout_parse_names : layout_parse)(format ? format : USUAL_FORMAT,
                                                              layout, &diag) < 0)
        return slurm_fail(self->jobs.command, "%s", diag.text);
    for (size_t i = 0; i < layout->count; i++) {
        struct layout_column *column = &layout->columns[i];
        const struct field *field = field_of(column);
        if (!field) {
            int exit =
                slurm_fail(self->jobs.command, "Invalid job format specification: %s",
                           column->name ? column->name : (char[]){ '%', column->letter, '\0' });
            if (!column->name)
                return exit;
            column->width = 0;
            continue;
        }
        if (field->flags & FIELD_DETAILS || self->shows_steps)
            SET(self->jobs.request, with_details, true);
        if (field->letter == 'S')
            SET(self->jobs.request, with_estimates, true);
    }
    return 0;
}

static void print_line(const struct layout *layout, const struct field *const *fields,
                       const struct job_line *line, struct buffer *cell, struct buffer *out)
{
    for (size_t i = 0; i < layout->count; i++) {
        field_print(fields[i], line, cell);
        layout_append(layout, i, cell, out);
    }
    lines_flush(out);
}

static void print_table(const struct squeue *self, const struct layout *layout)
{
    owned(buffer_done) struct buffer cell = BUFFER_EMPTY, out = BUFFER_EMPTY;
    owned(free) const struct field **fields = memory_new(layout->count * sizeof(void *));
    size_t count;
    owned(free) struct job_line *lines = sorted_lines(self, &count);
    time_t now = self->jobs.now_us / SECOND_US;

    for (size_t i = 0; i < layout->count; i++)
        fields[i] = field_of(&layout->columns[i]) ? field_of(&layout->columns[i]) : &unknown_field;
    if (self->is_long && !self->has_no_header)
        buffer_append_text(&out, ctime(&now));
    for (size_t i = 0; !self->has_no_header && i < layout->count; i++) {
        bool is_step_id = self->shows_steps && fields[i]->letter == 'i';
        buffer_append_text(&cell, is_step_id ? "STEPID" : fields[i]->heading);
        layout_append(layout, i, &cell, &out);
    }
    lines_flush(&out);
    for (struct job_line *line = lines; line < lines + count; line++) {
        const char *const *steps = job_steps(line->rows[0]);
        if (!self->shows_steps)
            print_line(layout, fields, line, &cell, &out);
        else if (slurm_state_of(line->rows[0]) == SLURM_RUNNING)
            for (size_t left = steps[0] ? 1 + (steps[1] != NULL) : 0; left--;) { /* batch is last */
                line->step = steps[left];
                if (selection_has_step(&self->jobs, line->rows[0], line->step))
                    print_line(layout, fields, line, &cell, &out);
            }
    }
}

/* As in Slurm, it is an error to ask for one job that is unknown or has ended long ago. */
static int check_known(const struct selection *jobs)
{
    owned(selection_done) struct selection known;

    selection_init(&known, jobs->command);
    MESSAGE_APPEND(known.request, jobs, MESSAGE_COPY(jobs->request->jobs[0]));
    UNSET(known.request->jobs[0], index);
    selection_add_recent(&known);
    if (selection_fetch(&known))
        return EXIT_FAILURE;
    return known.count ? 0 : slurm_fail(jobs->command, "Invalid job id specified");
}

/* An option replaces its variable. */
static int read_environment(struct selection *jobs)
{
    const struct {
        const char *name;
        enum filter filter;
        bool is_given;
    } variables[] = {
        { "SQUEUE_ACCOUNT", BY_ACCOUNT, jobs->request->n_projects },
        { "SQUEUE_NAMES", BY_NAME, jobs->request->n_names },
        { "SQUEUE_PARTITION", BY_PARTITION, jobs->request->n_queues },
        { "SQUEUE_STATES", BY_STATE, jobs->has_states },
        { "SQUEUE_USERS", BY_USER, jobs->users.count || jobs->request->mine },
    };

    for (size_t i = 0; i < ELEMENTS(variables); i++) {
        const char *list = variables[i].is_given ? NULL : getenv(variables[i].name);
        if (list && *list && selection_add(jobs, variables[i].filter, list))
            return EXIT_FAILURE;
    }
    return 0;
}

static int list_jobs(struct squeue *self, char **operands)
{
    struct selection *jobs = &self->jobs;
    owned(layout_done) struct layout layout = { .count = 0 };

    for (; *operands; operands++)
        if (self->takes_ids ? selection_add(jobs, BY_JOB, *operands)
                            : slurm_fail(jobs->command, "Unrecognized option: %s", *operands))
            return EXIT_FAILURE;
    if (self->shows_start && !jobs->has_states)
        selection_add(jobs, BY_STATE, "PENDING");
    if (read_environment(jobs))
        return EXIT_FAILURE;
    if (self->shows_start && !self->order)
        self->order = "S";
    if (jobs->states & ~SLURM_ACTIVE_STATES)
        selection_add_recent(jobs);
    if (read_format(self, &layout) || check_order(self) || selection_fetch(jobs) ||
        (jobs->request->n_jobs == 1 && jobs->count == 0 && check_known(jobs)))
        return EXIT_FAILURE;
    print_table(self, &layout);
    return 0;
}

int squeue_run(struct command *command, int argc, char **argv)
{
    struct squeue self = { .order = getenv("SQUEUE_SORT") };

    selection_init(&self.jobs, command);
    int exit = slurm_parse(command, argc, argv, options, apply, &self);
    if (!exit)
        exit = list_jobs(&self, argv + optind);
    selection_done(&self.jobs);
    return exit;
}
