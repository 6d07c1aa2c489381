// What a job has used of its GPUs, CPUs and memory over time, marked with its attempts.
import { lineChart } from './chart.js';
import { hasFailed } from './curves.js';
import { h } from './dom.js';
import { number, tick, words } from './format.js';
import { card } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */

const GIB = 2 ** 30;
const ABOVE_ZERO = { min: 0, suggestedMax: 0.1, grace: '25%' }; // the labels of the marks need room
const gibibytes = (/** @type {number} */ value) => `${number(value, 2)} GiB`;
const cpus = (/** @type {number} */ value) => number(value, 2);
const percent = (/** @type {number} */ value) => (value > 100 ? '' : `${number(value)}%`);

/** `unit` divides the values of `key`. */
const PLOTS = [
  { title: 'GPU load', note: 'Mean of the job’s GPUs', key: 'gpu_percent', unit: 1, y: percent, range: { min: 0, max: 120 } },
  { title: 'GPU memory', note: 'Fullest GPU', key: 'gpu_memory_bytes', unit: GIB, y: gibibytes, range: ABOVE_ZERO },
  { title: 'CPU load', note: 'CPUs in use', key: 'cpu_percent', unit: 100, y: cpus, range: ABOVE_ZERO },
  { title: 'Memory', note: 'All processes', key: 'memory_bytes', unit: GIB, y: gibibytes, range: ABOVE_ZERO },
];

/**
 * The start of each attempt, and why it ended if it did not finish.
 * @param {Item[]} attempts
 */
const marks = (attempts) => attempts.filter((attempt) => attempt.started_at).flatMap((attempt) => [
  { x: Date.parse(attempt.started_at), tone: 'muted', label: `Attempt ${attempt.attempt}` },
  ...(attempt.ended_at && attempt.cause && attempt.cause !== 'FINISHED'
    ? [{ x: Date.parse(attempt.ended_at), tone: hasFailed(attempt) ? 'red' : 'violet', label: words(attempt.cause) }] : []),
]);

/**
 * One line for each host of each attempt, so that the time between attempts stays empty.
 * @param {Item[]} points @param {string} key @param {number} unit @param {boolean} hasHosts
 */
function lines(points, key, unit, hasHosts) {
  /** @type {Map<string, import('./chart.js').Line>} */
  const all = new Map();
  for (const point of points.filter((each) => each[key] !== null)) {
    const label = `Attempt ${point.attempt}${hasHosts ? `, host ${point.host}` : ''}`;
    const line = all.get(label) || { label, tone: 'blue', fill: !hasHosts, data: [] };
    line.data.push({ x: Date.parse(point.time), y: point[key] / unit });
    all.set(label, line);
  }
  return [...all.values()];
}

/** @param {AbortSignal} signal */
export function loadCharts(signal) {
  let spanMs = 0;
  const plots = PLOTS.map(({ title, note, y, range, ...plot }) => {
    const chart = lineChart({ label: `${title} over time`, x: (ms) => tick(ms, spanMs), y, isTime: true, range }, signal);
    return { ...plot, chart, node: card(title, chart.node, h('span.muted', {}, note)) };
  });
  const node = h('div.columns.pairs', { hidden: true }, plots.map((plot) => plot.node));

  /**
   * A quantity that was not measured has no chart.
   * @param {Item[]} points @param {Item[]} attempts
   */
  function draw(points, attempts) {
    const shown = marks(attempts);
    const times = [...shown.map(({ x }) => x), ...points.map((point) => Date.parse(point.time))];
    spanMs = Math.max(...times) - Math.min(...times);
    node.hidden = !points.length;
    for (const plot of plots) {
      const drawn = lines(points, plot.key, plot.unit, points.some((point) => point.host > 0));
      plot.node.hidden = !drawn.length;
      plot.chart.draw(drawn, shown);
    }
  }
  return { node, draw };
}
