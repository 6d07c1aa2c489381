// The curves of several jobs in one chart, and what differs between the jobs. The jobs are in the URL.
import { optional } from './api.js';
import { lineChart } from './chart.js';
import { h, update } from './dom.js';
import { measure, metric, number } from './format.js';
import { argumentsColumn, metricNames, shownMetric } from './sweep.js';
import { badge, card, empty, jobLink, refreshPage, table } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */

export const TONES = ['blue', 'amber', 'green', 'red', 'violet'];
const OFF_SCALE_RATIO = 1e4;
const TITLES = { loss: 'Loss by step', eval_loss: 'Evaluation loss by step', steps_per_s: 'Steps per second by step' };

/**
 * Steps that a later attempt repeated are left out.
 * @param {Item[]} points @param {string} key
 */
function curve(points, key) {
  const data = [];
  for (const point of points.filter((each) => each[key] !== null)) {
    while (data.length && data[data.length - 1].x >= point.step) data.pop();
    data.push({ x: point.step, y: point[key] });
  }
  return data;
}

/**
 * A diverged run would flatten the other curves, so the scale ignores one that is far above the lowest.
 * @param {import('./chart.js').Line[]} lines
 */
function markOffScale(lines) {
  const peaks = lines.map(({ data }) => Math.max(0, ...data.map(({ y }) => Math.abs(y))));
  const lowest = Math.min(...peaks.filter(Boolean));
  return lines.map((line, index) => ({ ...line, isOffScale: peaks[index] > lowest * OFF_SCALE_RATIO }));
}

/** @param {Item[]} runs @param {Set<string>} hidden their IDs */
function runTable(runs, hidden) {
  const jobs = runs.map(({ job }) => job).filter(Boolean);
  const differing = argumentsColumn(jobs);
  const toggle = (/** @type {string} */ id) => () => {
    if (!hidden.delete(id)) hidden.add(id);
    refreshPage();
  };
  return table(runs, [
    ['', ({ id }) => h('input', { type: 'checkbox', 'data-key': id, 'aria-label': `Show job ${id}`,
      checked: !hidden.has(id), onclick: toggle(id) })],
    ['ID', ({ id, tone }) => [h(`i.swatch.${tone}`), id]],
    ['Name', ({ job, points }) => [job && jobLink(job), !points && ' (not readable)'], 'clip'],
    ['State', ({ job }) => job && badge(job.state), 'secondary'],
    differing && [differing[0], ({ job }) => differing[1](job), differing[2]],
    ...metricNames(jobs).map((name) => /** @type {import('./widgets.js').Column} */ (
      [name, ({ job }) => metric(shownMetric(job, name)), 'right'])),
  ]);
}

/** @param {string} key @param {string} label @param {AbortSignal} signal */
function comparisonChart(key, label, signal) {
  const chart = lineChart({ label, x: (step) => number(step, 1), y: measure, mayBeLogarithmic: true }, signal);
  const note = h('span.muted');
  const node = card(label, chart.node, note);

  /** @param {Item[]} runs */
  function draw(runs) {
    const lines = markOffScale(runs.map(({ id, tone, job, points }) =>
      ({ tone, label: `${id} ${job ? job.name : ''}`, data: curve(points || [], key) })));
    const outside = lines.filter(({ isOffScale }) => isOffScale).map((line) => line.label);
    update(note, outside.length > 0 && `Off the scale: ${outside.join(', ')}`);
    node.hidden = key !== 'loss' && lines.every(({ data }) => !data.length);
    chart.draw(lines, [], 'These jobs have not reported any.');
  }
  return { node, draw };
}

/** @param {string[]} ids @param {AbortSignal} signal @returns {import('./widgets.js').Page} */
export function comparePage(ids, signal) {
  const sources = ids.filter((id) => /^[\d_]+$/.test(id)).slice(0, TONES.length).map((id, index) =>
    ({ id, tone: TONES[index], explain: optional(`/jobs/${id}/explain`), getSeries: optional(`/jobs/${id}/metrics`) }));
  const charts = Object.entries(TITLES).map(([key, label]) => comparisonChart(key, label, signal));
  const list = h('section.card', { 'aria-label': 'Compared jobs' });
  /** @type {Set<string>} */
  const hidden = new Set();

  async function refresh() {
    const runs = await Promise.all(sources.map(async ({ id, tone, explain, getSeries }) => {
      const { item } = await explain() || {};
      const series = item && item.readable.includes('metrics') && await getSeries();
      return { id, tone, job: item && item.job, points: series && series.points };
    }));
    update(list, runs.length ? runTable(runs, hidden) : empty('No jobs selected'));
    for (const { draw } of charts) draw(runs.filter(({ id }) => !hidden.has(id)));
  }

  const [first, ...others] = charts.map(({ node }) => node);
  const content = [h('div.heading', {}, h('h1', {}, 'Compare jobs')), h('div.tall', {}, first), list, h('div.columns', {}, others)];
  return { title: 'Compare jobs', content, refresh };
}
