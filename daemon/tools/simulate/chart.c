#include "simulate/chart.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "base/memory.h"
#include "base/minmax.h"
#include "base/svg.h"
#include "model/job/job.h"
#include "plan/figure.h"
#include "policy/recovery.h"
#include "replay/axis.h"
#include "replay/canvas.h"

enum {
    LABEL_WIDTH = 230, /* of an alternative's name, left of its spread */
    VALUE_WIDTH = 210, /* of its mean, right of its spread */
    SPREAD_ROW = 26,
    SEEDS_DRAWN_MAX = 200,
    POOL_GAP = 10,
    WAIT_ROW = 8,
};

/* ---- spreads ---- */

enum quantity { TIME, COST };

struct scale {
    double unit; /* in seconds or money */
    const char *name;
    double low, high, step; /* in units */
};

static double number(const Wafer__Decimal *decimal)
{
    return (double)decimal->micro / 1e6;
}

static double value_of(const struct study *study, const struct trial *trials, size_t i,
                       enum quantity quantity)
{
    return quantity == TIME
               ? trials[i].all.end_s
               : summary_total_cost(&study->alternatives[i / study->seed_count], &trials[i]);
}

static struct scale scale_of(const struct study *study, const struct trial *trials,
                             enum quantity quantity, const char *currency)
{
    struct scale scale = { .unit = 1, .name = currency };
    double low = INFINITY, high = 0;

    for (size_t i = 0; i < study->alternative_count * study->seed_count; i++) {
        low = fmin(low, value_of(study, trials, i, quantity));
        high = fmax(high, value_of(study, trials, i, quantity));
    }
    if (quantity == TIME)
        scale = high >= 3 * 86400 ? (struct scale){ 86400, .name = "days" }
                : high > 5 * 3600 ? (struct scale){ 3600, .name = "hours" }
                                  : (struct scale){ 60, .name = "minutes" };
    low = fmin(low, high) * 0.99 / scale.unit;
    high = high * 1.01 / scale.unit;
    scale.step = (double)axis_count_step((int64_t)(high - low) + 1, CANVAS_MARKS);
    scale.low = floor(low / scale.step) * scale.step;
    scale.high = (floor(high / scale.step) + 1) * scale.step;
    return scale;
}

static double scale_x(const struct scale *scale, double value)
{
    double share = (value / scale->unit - scale->low) / (scale->high - scale->low);

    return CANVAS_LEFT + LABEL_WIDTH + (CANVAS_PLOT - LABEL_WIDTH - VALUE_WIDTH) * share;
}

static void draw_scale(struct canvas *canvas, const struct scale *scale)
{
    double bottom = canvas->top + canvas->height;

    for (int64_t at = (int64_t)scale->low; at <= (int64_t)scale->high; at += (int64_t)scale->step) {
        double x = scale_x(scale, (double)at * scale->unit);
        char text[AXIS_TEXT_SIZE];
        axis_count_format(at, text);
        svg_line(canvas->svg, "grid", x, canvas->top, x, bottom);
        svg_label(canvas->svg, "soft small middle", x, bottom + 16, text, SIZE_MAX);
    }
}

static void draw_spreads(struct canvas *canvas, const struct study *study,
                         const struct trial *trials, const Wafer__Simulation *summary,
                         enum quantity quantity)
{
    static const struct legend legend[] = { { "queue", "mean" },
                                            { "use-most", "5th to 95th percentile" },
                                            { "use", "one seed" } };
    const struct scale scale = scale_of(study, trials, quantity, summary->currency);
    owned(free) char *name = text_format(
        "%s, in %s", quantity == TIME ? "time until the last job ends" : "cost with idle systems",
        scale.name);

    canvas_open_frame(canvas, SPREAD_ROW * (double)summary->n_items, name, legend,
                      ELEMENTS(legend));
    draw_scale(canvas, &scale);
    for (size_t i = 0; i < summary->n_items; i++) {
        const Wafer__Simulation__Alternative *row = summary->items[i];
        const Wafer__Simulation__AllSeeds *all = row->all_seeds;
        const Wafer__Simulation__Spread *spread =
            quantity == TIME ? all->result->end_s : all->total_cost;
        double y = canvas->top + SPREAD_ROW * ((double)i + 0.5);
        uint64_t job_runs = (uint64_t)summary->jobs * summary->seeds;
        owned(free) char *count =
            text_format("%s succeeded", figure_share(all->result->succeeded_jobs, job_runs).text);
        svg_label(canvas->svg, "small", CANVAS_LEFT, y + 4, row->label, 36);
        svg_label(canvas->svg, "soft small end", CANVAS_LEFT + CANVAS_PLOT, y + 4, count, SIZE_MAX);
        double left = scale_x(&scale, number(spread->p5));
        svg_rectangle(canvas->svg, "use-most", left, y - 8,
                      scale_x(&scale, number(spread->p95)) - left, 16);
        for (size_t seed = 0; seed < study->seed_count && seed < SEEDS_DRAWN_MAX; seed++) {
            double value = value_of(study, trials, i * study->seed_count + seed, quantity);
            svg_rectangle(canvas->svg, "use", scale_x(&scale, value) - 0.5, y - 4, 1, 8);
        }
        svg_rectangle(canvas->svg, "queue", scale_x(&scale, number(spread->mean)) - 1.5, y - 10, 3,
                      20);
        svg_label(canvas->svg, "end", CANVAS_LEFT + CANVAS_PLOT - 120, y + 4,
                  figure_number(number(spread->mean) / scale.unit).text, SIZE_MAX);
    }
    canvas_close_panel(canvas);
    canvas->top += 28;
}

/* ---- timelines ---- */

/* With several job files, each has a colour. They repeat after the last. */
static const char *const file_classes[] = { "use", "wait", "violet", "olive", "pink", "slate" };
static const char file_style[] =
    "<style>.violet{fill:#7a4fc0}.olive{fill:#6b7a12}.pink{fill:#b0488f}.slate{fill:#34495e}\n"
    "@media (prefers-color-scheme:dark){.violet{fill:#b89cf0}.olive{fill:#b9c95a}"
    ".pink{fill:#ee9bd2}.slate{fill:#b4c6d8}}</style>\n";

struct board {
    bool has_file_colours;
    struct canvas *canvas;
    const struct timeline *timeline;
    double offsets[OPTIONS_POOLS_MAX]; /* of each pool from the panel's top */
    double rows[OPTIONS_POOLS_MAX];    /* the height of one of its systems */
};

static double row_height(const struct board *board, uint32_t system)
{
    return board->rows[board->timeline->systems[system].pool];
}

static double row_top(const struct board *board, uint32_t number)
{
    const struct timeline_system *system = &board->timeline->systems[number];

    return board->canvas->top + board->offsets[system->pool] +
           row_height(board, number) * system->row;
}

static double attempt_middle(const struct board *board, const struct timeline_attempt *attempt)
{
    uint32_t system = attempt->systems[attempt->view->system_count / 2];

    return row_top(board, system) + row_height(board, system) / 2;
}

static void open_tip(struct buffer *svg, const char *class, const char *subject, int64_t start_s,
                     int64_t end_s)
{
    buffer_format(svg, "<g class=\"%s\"><title>", class);
    svg_text(svg, subject, 300);
    buffer_format(svg, "; from day %.2f, for %s</title>", (double)start_s / 86400,
                  figure_seconds((double)(end_s - start_s)).text);
}

/* One block for each run of adjacent systems. A gap of less than a pixel does not end a run. */
static void draw_attempt(const struct board *board, const struct timeline_attempt *attempt)
{
    const Wafer__Simulation__Attempt *view = attempt->view;
    struct buffer *svg = board->canvas->svg;
    double left = canvas_x(board->canvas, view->start_s);
    double width = canvas_x(board->canvas, view->end_s) - left;
    double row = row_height(board, attempt->systems[0]);
    owned(free) char *tip =
        text_format("job %" PRIu64 " %s, attempt %" PRIu32 ": %s", view->job, view->name,
                    view->attempt, view->has_cause ? cause_name(view->cause) : "still running");

    const char *class = board->has_file_colours
                            ? file_classes[attempt->file % ELEMENTS(file_classes)]
                        : attempt->is_home ? "use"
                                           : "wait";

    open_tip(svg, width >= 3 ? "block" : "", tip, view->start_s, view->end_s);
    for (uint32_t i = 0; i < view->system_count;) {
        double top = row_top(board, attempt->systems[i]), bottom = top;
        for (; i < view->system_count && row_top(board, attempt->systems[i]) - bottom < 0.9; i++)
            bottom = row_top(board, attempt->systems[i]) + row;
        canvas_block(board->canvas, class, left, top, width, bottom - top, view->job);
    }
    buffer_append_text(svg, "</g>\n");
}

static void draw_outage(const struct board *board, const struct timeline_outage *outage)
{
    double left = canvas_x(board->canvas, outage->start_s);
    owned(free) char *tip =
        text_format("%s is out of service", board->timeline->systems[outage->system].name);

    open_tip(board->canvas->svg, "", tip, outage->start_s, outage->end_s);
    svg_rectangle(board->canvas->svg, "key later", left, row_top(board, outage->system),
                  fmax(canvas_x(board->canvas, outage->end_s) - left, 1),
                  fmax(row_height(board, outage->system), 1));
    buffer_append_text(board->canvas->svg, "</g>\n");
}

/* The row at the bottom of the panel. */
static void draw_waits(const struct board *board)
{
    const struct canvas *canvas = board->canvas;
    double top = canvas->top + canvas->height - WAIT_ROW;

    svg_label(canvas->svg, "soft small end", CANVAS_LEFT - 6, top + WAIT_ROW, "waiting", 10);
    for (size_t i = 0; i < board->timeline->wait_count; i++) {
        const struct timeline_wait *wait = &board->timeline->waits[i];
        double left = canvas_x(canvas, wait->start_s);
        open_tip(canvas->svg, "", "a job waits for systems", wait->start_s, wait->end_s);
        svg_rectangle(canvas->svg, "queue-most", left, top,
                      fmax(canvas_x(canvas, wait->end_s) - left, 1), WAIT_ROW);
        buffer_append_text(canvas->svg, "</g>\n");
    }
}

/* A line for the move that led to the attempt, and a mark above the pool for the fault that ended
 * it. */
static void draw_events(const struct board *board, const struct timeline_attempt *attempt)
{
    const struct timeline *timeline = board->timeline;
    const struct canvas *canvas = board->canvas;
    const struct timeline_attempt *previous =
        attempt->previous ? &timeline->attempts[attempt->previous - 1] : attempt;
    size_t pool = timeline->systems[attempt->systems[0]].pool;

    if (timeline->systems[previous->systems[0]].pool != pool)
        svg_line(canvas->svg, "stem late", canvas_x(canvas, previous->view->end_s),
                 attempt_middle(board, previous), canvas_x(canvas, attempt->view->start_s),
                 attempt_middle(board, attempt));
    if (attempt->view->has_cause && cause_is_failure(attempt->view->cause))
        svg_rectangle(canvas->svg, "soft", canvas_x(canvas, attempt->view->end_s) - 1,
                      canvas->top + board->offsets[pool] - 6, 2, 6);
}

static void draw_timeline(struct canvas *canvas, const struct alternative *alternative,
                          const struct timeline *timeline)
{
    static const struct legend legend[] = { { "use", "job" },
                                            { "wait", "job in its fallback pool" },
                                            { "later", "system down" },
                                            { "soft", "fault" },
                                            { "late", "move" } };
    struct board board = { .canvas = canvas,
                           .timeline = timeline,
                           .has_file_colours = alternative->spec_count > 1 };
    owned(free) char *name =
        text_format("%.44s: seed %" PRIu64, alternative->label, timeline->seed);
    double height = 0;

    for (size_t i = 0; i < alternative->pool_count; i++) {
        double systems = alternative->pools[i].count;
        double pool_height =
            fmin(fmax(7 * systems, 48), alternative->details[i].is_home ? 256 : 64);
        board.offsets[i] = height + POOL_GAP;
        board.rows[i] = pool_height / systems;
        height += POOL_GAP + pool_height;
    }
    size_t skipped = board.has_file_colours ? 2 : 0;
    canvas_open_panel(canvas, height + POOL_GAP + WAIT_ROW, name, legend + skipped,
                      ELEMENTS(legend) - skipped);
    for (size_t i = 0; i < alternative->pool_count; i++) {
        const struct agent_pool *pool = &alternative->pools[i];
        owned(free) char *size = text_format("1-%u", pool->count);
        double top = canvas->top + board.offsets[i];
        svg_line(canvas->svg, "grid", CANVAS_LEFT, top, CANVAS_LEFT + CANVAS_PLOT, top);
        svg_label(canvas->svg, "small end", CANVAS_LEFT - 6, top + 12, pool->name, 10);
        svg_label(canvas->svg, "soft small end", CANVAS_LEFT - 6, top + 27, pool->platform->name,
                  10);
        svg_label(canvas->svg, "soft small end", CANVAS_LEFT - 6, top + 42, size, 10);
    }
    for (size_t i = 0; i < timeline->attempt_count; i++)
        draw_attempt(&board, &timeline->attempts[i]);
    for (size_t i = 0; i < timeline->outage_count; i++)
        draw_outage(&board, &timeline->outages[i]);
    for (size_t i = 0; i < timeline->attempt_count; i++)
        draw_events(&board, &timeline->attempts[i]);
    draw_waits(&board);
    canvas_close_panel(canvas);
}

static void draw_file_legend(struct canvas *canvas, const struct alternative *alternative)
{
    enum { COLUMNS = 4, FILES_MAX = 24 };
    uint64_t id = 1;

    buffer_append_text(canvas->svg, file_style);
    for (size_t i = 0; i < alternative->spec_count && i < FILES_MAX; i++) {
        const Wafer__JobSpec *spec = alternative->specs[i];
        uint64_t last = id + spec_task_count(spec) - 1;
        double x = CANVAS_LEFT + (double)CANVAS_PLOT / COLUMNS * (double)(i % COLUMNS);
        owned(free) char *text =
            last > id ? text_format("%" PRIu64 "-%" PRIu64 " %s", id, last, spec->name)
                      : text_format("%" PRIu64 " %s", id, spec->name);
        canvas->top += i % COLUMNS ? 0 : 20;
        svg_rectangle(canvas->svg, file_classes[i % ELEMENTS(file_classes)], x, canvas->top - 11,
                      12, 12);
        svg_label(canvas->svg, "small", x + 18, canvas->top, text, 32);
        id = last + 1;
    }
}

void chart_draw(const struct study *study, const struct trial *trials,
                const Wafer__Simulation *summary, const struct timeline *timelines,
                struct buffer *svg)
{
    owned(buffer_done) struct buffer body = BUFFER_EMPTY;
    struct canvas canvas = { .svg = &body, .top = 72 };
    owned(free) char *title =
        text_format("Simulation of %" PRIu32 " job%s, %" PRIu32 " seed%s", summary->jobs,
                    summary->jobs == 1 ? "" : "s", summary->seeds, summary->seeds == 1 ? "" : "s");
    owned(free) char *description =
        text_format("<title>%s</title>\n<desc>The time and cost of each alternative, and its "
                    "timeline in one seed.</desc>\n",
                    title);
    int64_t end_s = 1;

    svg_label(&body, "trace", CANVAS_LEFT, 40, title, SIZE_MAX);
    svg_label(&body, "soft", CANVAS_LEFT, 64,
              "The ranges cover only faults. Speeds are modelled, and the shipped prices and the "
              "wafers' fault rates are assumptions.",
              SIZE_MAX);
    for (size_t i = 0; i < summary->n_assumptions; i++) {
        svg_label(&body, "soft", CANVAS_LEFT, canvas.top + 10, summary->assumptions[i], 140);
        canvas.top += 18;
    }
    draw_spreads(&canvas, study, trials, summary, TIME);
    draw_spreads(&canvas, study, trials, summary, COST);
    for (size_t i = 0; i < study->alternative_count; i++)
        end_s = max_i64(end_s, timelines[i].end_s);
    if (study->request->n_jobs > 1)
        draw_file_legend(&canvas, study->alternatives);
    canvas_set_span(&canvas, span_of(0, end_s, SERIES_COLUMNS));
    for (size_t i = 0; i < study->alternative_count; i++)
        draw_timeline(&canvas, &study->alternatives[i], &timelines[i]);
    canvas_time_axis(&canvas);
    canvas_finish(&canvas, description, svg);
}
