#include <limits.h>
#include <string.h>
#include <time.h>

#include "base/cleanup.h"
#include "base/keyword.h"
#include "base/memory.h"
#include "base/minmax.h"
#include "cli/slurm/format/layout.h"
#include "cli/slurm/node_fields.h"
#include "cli/slurm/slurm.h"

#define ALL_FORMAT                                                                                 \
    "%a|%b|%c|%d|%e|%f|%g|%h|%l|%m|%n|%o|%p|%r|%s|%t|%u|%v|%w|%z|%A |%B |%C |%D |%E |%F |%G |%H |" \
    "%I |%L |%M |%N |%O |%P |%R |%S |%T |%U |%V |%X |%Y |%Z "

struct node_group {
    struct node_line line;
    size_t partition, position; /* in the controller's order */
    char *key;
};

struct sinfo {
    struct selection selection; /* for the partitions, the nodes and the connection */
    const char *format, *states, *order;
    bool has_names, has_no_header, is_by_node, is_summary, is_long, lists_reasons;
    bool lists_down, lists_up; /* only those */
    bool is_by_partition;      /* otherwise a node in several partitions counts as a whole */
    struct partitions partitions;
    struct layout layout;
    struct node_group *groups;
    size_t count;
};

static const struct node_field *field_of(const struct layout_column *column)
{
    static const struct node_field unknown = { .heading = "", .constant = "" };
    const struct node_field *field = node_field_find(column->letter, column->name);

    return field ? field : &unknown;
}

/* Whether the node is a system, such as a simulated one, whose host has the CPUs as another node.
 */
static bool is_part_of_node(const struct selection *selection, const struct node *node)
{
    const char *host = node->systems[0]->host;

    if (!host || strcmp(node->name, node->systems[0]->name) != 0)
        return false;
    for (size_t i = 0; i < selection->node_count; i++) {
        const struct node *other = &selection->nodes[i];
        if (strcmp(other->name, other->systems[0]->name) != 0 && other->systems[0]->host &&
            strcmp(other->systems[0]->host, host) == 0)
            return true;
    }
    return false;
}

static void count_node(const struct sinfo *self, struct node_line *line, const struct node *node,
                       const struct node_status *status)
{
    for (size_t i = 0; node->count > 1 && i < line->names.count; i++)
        if (strcmp(line->names.items[i], node->name) == 0)
            return;
    strings_add(&line->names, text_copy(node->name));
    line->nodes.total++;
    line->nodes.allocated += status->is_used;
    line->nodes.idle += !status->is_used && !status->reason;
    if (!self->is_by_partition && !self->is_by_node && is_part_of_node(&self->selection, node))
        return;
    line->cpus.total += status->cpus;
    line->cpus.allocated += status->cpus_allocated;
    line->cpus.idle += status->reason ? 0 : status->cpus - status->cpus_allocated;
}

/* Nodes share a line if it would show the same for each of them. `node` may be NULL. */
static void add_node(struct sinfo *self, size_t partition, const struct node *node,
                     const struct node_status *status)
{
    const Wafer__Queue *queue = self->partitions.items[partition];
    bool is_default = strcmp(queue->name, self->partitions.usual) == 0;
    struct node_group alone = {
        .line = { .queue = queue, .is_default = is_default, .status = *status },
        .partition = partition,
        .position = self->count
    };
    owned(buffer_done) struct buffer key = BUFFER_EMPTY;
    size_t at = self->is_by_node ? self->count : 0;

    for (size_t i = 0; i < self->layout.count; i++) {
        node_field_print(field_of(&self->layout.columns[i]), &alone.line, &key);
        buffer_append_text(&key, "\n");
    }
    alone.key = buffer_text(&key);
    while (at < self->count && strcmp(self->groups[at].key, alone.key) != 0)
        at++;
    if (at == self->count) {
        self->groups = memory_resize(self->groups, ++self->count, sizeof(alone));
        self->groups[at] = alone;
    } else {
        free(alone.key);
    }
    if (node)
        count_node(self, &self->groups[at].line, node, status);
}

static bool is_wanted(const char *name, char *const *wanted, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(wanted[i], name) == 0)
            return true;
    return count == 0;
}

/* `states` has spaces between its words. As in Slurm, "drain" includes "draining". */
static bool is_selected(const struct sinfo *self, const char *states,
                        const struct node_status *status)
{
    bool has_state = !states || keyword_in("all", states) || keyword_in(status->state, states) ||
                     keyword_in(status->short_state, states) ||
                     (status->is_drained && keyword_in("drain", states));

    return has_state && !(self->lists_reasons && !status->reason) &&
           !(status->is_down ? self->lists_up : self->lists_down);
}

static void add_partition(struct sinfo *self, size_t partition)
{
    const Wafer__Queue *queue = self->partitions.items[partition];
    owned(free) char *states = text_copy(self->states);
    bool has_nodes = false;

    for (char *comma = states; comma && (comma = strchr(comma, ','));)
        *comma = ' ';
    for (size_t i = 0; i < self->selection.node_count; i++) {
        const struct node *node = &self->selection.nodes[i];
        if (!node_is_in(node, queue))
            continue;
        const struct node_status status = node_status(&self->selection, &self->partitions, node,
                                                      self->is_by_partition ? queue : NULL);
        if (!is_selected(self, states, &status))
            continue;
        add_node(self, partition, node, &status);
        has_nodes = true;
    }
    if (!has_nodes && !self->is_by_node && !self->lists_reasons && self->is_by_partition)
        add_node(self, partition, NULL, &(struct node_status){ .state = NULL });
}

/* ---- order ---- */

static char *sort_key(const struct node_field *field, const struct node_group *group)
{
    owned(buffer_done) struct buffer text = BUFFER_EMPTY;
    const Wafer__Queue *queue = group->line.queue;

    if (field->letter == 'l')
        buffer_format(&text, "%lld",
                      queue->has_limit_max_s ? (long long)queue->limit_max_s : LLONG_MAX);
    else
        node_field_print(field, &group->line, &text);
    return buffer_text(&text);
}

/* A letter after "-" sorts in reverse, and "#P" in the order in which the partitions are defined.
 */
static int by_letters(const void *a, const void *b, void *userdata)
{
    const struct node_group *one = a, *other = b;
    const char *letters = userdata;

    for (const char *c = letters; *c; c++) {
        const struct node_field *field = node_field_find(*c, NULL);
        owned(free) char *left = field ? sort_key(field, one) : NULL;
        owned(free) char *right = field ? sort_key(field, other) : NULL;
        int before = c > letters ? c[-1] : ',';
        int order = before == '#' ? (int)one->partition - (int)other->partition
                    : field       ? strverscmp(left, right)
                                  : 0;
        if (order)
            return before == '-' ? -order : order;
    }
    return (int)one->position - (int)other->position;
}

static int check_order(const struct sinfo *self)
{
    for (const char *c = self->order; c && *c; c++)
        if (!node_field_find(*c, NULL) && !strchr(",+-#", *c))
            return slurm_fail(self->selection.command, "Invalid sort specification: %c", *c);
    return 0;
}

/* ---- the table ---- */

/* Slurm's own formats, whose columns of names are as wide as the longest. */
static char *usual_format(const struct sinfo *self)
{
    size_t partition = strlen("PARTITION"), node = strlen("NODELIST");

    for (size_t i = 0; i < self->partitions.count; i++)
        partition = max_u64(partition, strlen(self->partitions.items[i]->name) + 1);
    for (size_t i = 0; i < self->selection.node_count; i++)
        node = max_u64(node, strlen(self->selection.nodes[i].name));
    if (self->is_by_node && !self->is_summary)
        return text_format("%%%zuN %%.6D %%.%zuP %s", node + self->is_long, partition,
                           self->is_long ? "%.11T %4c %.8z %.6m %.8d %.6w %.8f %20E" : "%6t");
    if (self->lists_reasons && !self->is_summary)
        return text_copy(self->is_long ? "%20E %12U %19H %6t %N" : "%20E %9u %19H %N");
    return text_format("%%%zuP %%.5a %%.10l %s %%N", partition,
                       self->is_summary ? "%.16F"
                       : self->is_long  ? "%.10s %.4r %.8h %.10g %.6D %.11T"
                                        : "%.6D %.6t");
}

static int read_format(struct sinfo *self)
{
    bool is_all = self->format && keyword_equal(self->format, self->has_names ? "all" : "%all");
    owned(free) char *format =
        self->format ? text_copy(is_all ? ALL_FORMAT : self->format) : usual_format(self);
    struct diag diag;

    if ((self->has_names && !is_all ? layout_parse_names : layout_parse)(format, &self->layout,
                                                                         &diag) < 0)
        return slurm_fail(self->selection.command, "%s", diag.text);
    self->is_by_partition = self->selection.request->n_queues || self->lists_reasons;
    for (size_t i = 0; i < self->layout.count; i++) {
        struct layout_column *column = &self->layout.columns[i];
        const struct node_field *field = field_of(column);
        if (!field->letter) { /* as in squeue, an unknown name is an empty column */
            int exit =
                slurm_fail(self->selection.command, "Invalid node format specification: %s",
                           column->name ? column->name : (char[]){ '%', column->letter, '\0' });
            if (!column->name)
                return exit;
            column->width = 0;
        }
        self->is_by_partition |= field->letter == 'P' || field->letter == 'R';
    }
    return 0;
}

static void print_groups(struct sinfo *self)
{
    owned(buffer_done) struct buffer cell = BUFFER_EMPTY, out = BUFFER_EMPTY;
    const struct partitions *queues = &self->partitions;
    const Wafer__JobTableRequest *asked = self->selection.request;
    time_t now = time(NULL);

    if (self->is_long && !self->has_no_header)
        buffer_append_text(&out, ctime(&now));
    for (size_t i = 0; i < queues->count; i++)
        if (is_wanted(queues->items[i]->name, asked->queues, asked->n_queues))
            add_partition(self, i);
    if (self->count)
        qsort_r(self->groups, self->count, sizeof(*self->groups), by_letters,
                (void *)(self->order        ? self->order
                         : self->is_by_node ? "N"
                                            : ""));
    for (size_t line = self->has_no_header; line <= self->count; line++)
        for (size_t i = 0; i < self->layout.count; i++) {
            const struct node_field *field = field_of(&self->layout.columns[i]);
            if (line == 0)
                buffer_append_text(&cell, field->heading);
            else
                node_field_print(field, &self->groups[line - 1].line, &cell);
            layout_append(&self->layout, i, &cell, &out);
        }
    lines_flush(&out);
}

static int apply(void *userdata, int id, const char *value)
{
    struct sinfo *self = userdata;

    switch (id) {
    case 'n': return selection_add(&self->selection, BY_NODE, value);
    case 'p': return selection_add(&self->selection, BY_PARTITION, value);
    case 'O':
    case 'o':
        self->format = value;
        self->has_names = id == 'O';
        break;
    case 'S': self->order = value; break;
    case 'd': self->lists_down = true; break;
    case 'r': self->lists_up = true; break;
    case 'h': self->has_no_header = true; break;
    case 'l': self->is_long = true; break;
    case 'R': self->lists_reasons = true; break;
    case 'N': self->is_by_node = true; break;
    case 's': self->is_summary = true; break;
    case 't': self->states = value; break;
    default: break;
    }
    return 0;
}

int sinfo_run(struct command *command, int argc, char **argv)
{
    static const struct option options[] = {
        { "all", no_argument, NULL, 'a' },
        { "clusters", required_argument, NULL, 'M' },
        { "dead", no_argument, NULL, 'd' },
        { "exact", no_argument, NULL, 'e' },
        { "federation", no_argument, NULL, OPTION_IGNORED },
        { "Format", required_argument, NULL, 'O' },
        { "format", required_argument, NULL, 'o' },
        { "hide", no_argument, NULL, OPTION_IGNORED },
        { "list-reasons", no_argument, NULL, 'R' },
        { "local", no_argument, NULL, OPTION_IGNORED },
        { "long", no_argument, NULL, 'l' },
        { "noconvert", no_argument, NULL, OPTION_IGNORED },
        { "Node", no_argument, NULL, 'N' },
        { "nodes", required_argument, NULL, 'n' },
        { "noheader", no_argument, NULL, 'h' },
        { "partition", required_argument, NULL, 'p' },
        { "responding", no_argument, NULL, 'r' },
        { "sort", required_argument, NULL, 'S' },
        { "states", required_argument, NULL, 't' },
        { "summarize", no_argument, NULL, 's' },
        { "verbose", no_argument, NULL, 'v' },
        { NULL, 0, NULL, 0 },
    };
    struct sinfo self = { .format = getenv("SINFO_FORMAT"), .order = getenv("SINFO_SORT") };

    selection_init(&self.selection, command);
    int exit = slurm_parse(command, argc, argv, options, apply, &self);
    if (!exit && argv[optind])
        exit = slurm_fail(command, "Unrecognized option: %s", argv[optind]);
    if (!exit && !self.selection.request->n_queues && getenv("SINFO_PARTITION"))
        exit = selection_add(&self.selection, BY_PARTITION, getenv("SINFO_PARTITION"));
    if (!exit)
        exit = check_order(&self) || partitions_read(&self.selection, &self.partitions) ||
               selection_fetch_nodes(&self.selection) || read_format(&self);
    if (!exit)
        print_groups(&self);
    for (size_t i = 0; i < self.count; i++) {
        free(self.groups[i].key);
        strings_done(&self.groups[i].line.names);
    }
    free(self.groups);
    layout_done(&self.layout);
    partitions_donep(&self.partitions);
    selection_done(&self.selection);
    return exit;
}
