// A Gantt chart of reservations, running jobs and planned starts. Jobs end at their time limits.
import { h } from './dom.js';
import { count, jobId, requestText, time } from './format.js';
import { empty, jobLink } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */
/** @typedef {{name: import('./dom.js').Content, note: string, style: string, spans: number[][]}} Row */

export const TIMELINE_LEGEND = { Running: 'blue', 'Planned start': 'amber.planned', Reservation: 'violet' };
const HOUR = 3600e3;
const ROWS_OF_A_KIND = 8;
const ROWS_MAX = 200;

/** @param {Item} job @param {number} now @returns {Row} */
function jobRow(job, now) {
  const isPlanned = job.state === 'PENDING';
  const start = isPlanned ? Date.parse(job.reason.est_start) : Date.parse(job.started_at) || now;
  const left = job.limit_s ? (job.limit_s - job.total_run_s) * 1000 : Infinity;
  return {
    name: [h('span.muted', {}, `${jobId(job)} `), jobLink(job)],
    note: requestText(job, job.systems.allocated.length),
    style: isPlanned ? 'amber.planned' : 'blue',
    spans: [[start, Math.max(start, now) + left]],
  };
}

/** @param {Item} reservation @returns {Row} */
function reservationRow({ name, count: systems, pool, windows }) {
  const spans = windows.map((/** @type {Item} */ { from, until }) => [Date.parse(from), Date.parse(until)]);
  return { name, note: `${systems} × ${pool}`, style: 'violet', spans };
}

/**
 * An axis of round times that shows the start of every row within two weeks.
 * @param {Row[]} rows @param {number} now
 */
function axis(rows, now) {
  const ahead = Math.max(...rows.map(({ spans: [[start, end]] }) => Math.min(end, Math.max(start, now) + 6 * HOUR))) - now;
  const step = HOUR * ([0.25, 0.5, 1, 2, 3, 6, 12, 24].find((hours) => hours * HOUR * 6 >= ahead) || 48);
  const offset = new Date(now).getTimezoneOffset() * 60e3;
  const from = Math.floor((now - offset) / step - 1) * step + offset;
  return { from, until: from + 8 * step, ticks: [1, 2, 3, 4, 5, 6, 7].map((index) => from + index * step) };
}

/** @param {{now: number, running: Item[], pending: Item[], reservations: Item[], showsAll: boolean}} data */
export function timeline({ now, running, pending, reservations, showsAll }) {
  const kinds = [
    reservations.filter(({ windows }) => windows.length).map(reservationRow),
    running.map((job) => jobRow(job, now)),
    pending.filter((job) => job.reason.est_start).map((job) => jobRow(job, now)),
  ];
  const rows = kinds.flatMap((kind) =>
    kind.sort((a, b) => a.spans[0][0] - b.spans[0][0]).slice(0, showsAll ? ROWS_MAX : ROWS_OF_A_KIND));
  if (!rows.length) return empty('Nothing is scheduled', 'Reservations and the jobs that you may see appear here.');

  const hidden = kinds.flat().length - rows.length;
  const { from, until, ticks } = axis(rows, now);
  const at = (/** @type {number} */ ms) => Math.max(0, Math.min(100, (100 * (ms - from)) / (until - from)));
  const bars = (/** @type {Row} */ { spans, style }) => spans.filter(([start]) => start < until).map(([start, end]) =>
    h(`span.bar.${style}`, {
      role: 'img',
      title: `${time(start)} to ${end === Infinity ? 'no time limit' : time(end)}`,
      style: `left: ${at(start)}%; width: ${at(end) - at(start)}%;`,
    }));
  return [
    h('div.scroll', {}, h('div.timeline', { style: `--now: ${at(now)}%;` },
      h('span'), h('span'), h('div.ticks', {}, ticks.map((ms) => h('span', { style: `left: ${at(ms)}%;` }, time(ms)))),
      rows.map((row) => [h('span.clip', {}, row.name), h('span.muted', {}, row.note), h('div.track', {}, bars(row),
        row.spans[0][0] >= until && h('span.muted', {}, `from ${time(row.spans[0][0])} →`))]))),
    hidden > 0 && h('p.muted.detail', {}, `${count(hidden, 'row')} not shown. `,
      h('a', { href: showsAll ? '/jobs?state=active' : '/?timeline=all' }, showsAll ? 'List all jobs' : 'Show more')),
  ];
}
