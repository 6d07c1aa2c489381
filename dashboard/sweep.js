// What tells the jobs of a sweep apart, and the summary of an array. cli/view/jobs/sweep_text.c has the same rules.
import { h } from './dom.js';
import { commandLine, jobId, metric, number, words as phrase } from './format.js';
import { card, facts } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */
/** @typedef {import('./widgets.js').Column} Column */

const METRIC_COLUMNS = 4;
const NAMED = 20; // failed tasks with one cause in a summary
const CAUSES = 5;

/** @param {Item} job */
export const isUnsuccessful = (job) => Boolean(job.ended_at) && job.state !== 'SUCCEEDED';

/** @param {Item} job is a task */
export const arrayUrl = (job) => `/jobs?array=${job.array_id}&size=${job.array_size}`;

/**
 * The latest value, which may be NaN or infinite; null if the job has reported none.
 * @param {Item} job @param {string} name @returns {number | null}
 */
export function metricOf(job, name) {
  if (Object.keys(job.metrics).includes(name)) return Number(job.metrics[name].replace('inf', 'Infinity'));
  return name === 'loss' ? job.progress.loss : null;
}

/**
 * A sort key is the name of a metric, with a minus sign for the highest value first.
 * @param {string} key
 */
export const sortedMetric = (key) => key.replace(/^-/, '');

/**
 * Jobs without a finite value come last.
 * @param {Item[]} items @param {string} key @param {(item: Item) => Item | undefined} jobOf
 */
export function sortJobs(items, key, jobOf = (item) => item) {
  const rank = (/** @type {Item} */ item) => {
    const job = jobOf(item);
    const value = job ? metricOf(job, sortedMetric(key)) : null;
    return value !== null && Number.isFinite(value) ? value * (key[0] === '-' ? -1 : 1) : Infinity;
  };
  return items.map((item) => ({ item, rank: rank(item) })).sort((a, b) => a.rank - b.rank || 0).map(({ item }) => item);
}

/**
 * The tasks that have not failed and have a finite value, best first.
 * @param {Item[]} tasks @param {string} key
 */
export const bestTasks = (tasks, key) =>
  sortJobs(tasks.filter((task) => !isUnsuccessful(task) && Number.isFinite(metricOf(task, sortedMetric(key)))), key);

/** @param {string} name */
const isEvaluation = (name) => /(^|[_/.-])(e?val|valid|validation|evaluation|dev|test)($|[_/.-]|loss$|acc$)/i.test(name);

/**
 * The program's own name for Waferd's `loss` or `eval_loss`.
 * @param {Item} job @param {string} alias
 */
const originalOf = (job, alias) => Object.keys(job.metrics).find((name) =>
  job.metrics[name] === job.metrics[alias] && /loss/i.test(name) && name !== 'loss' && name !== 'eval_loss' &&
  !(alias === 'loss' ? isEvaluation(name) : /train/i.test(name)));

/**
 * Whether the job has this metric under two names, and the other one is shown.
 * @param {Item} job @param {string} name @param {string} [preferred]
 */
export function isRepeated(job, name, preferred) {
  return ['loss', 'eval_loss'].some((alias) => {
    const original = originalOf(job, alias);
    const showsAlias = preferred === alias || (preferred !== original && alias === 'loss');
    return original !== undefined && name === (showsAlias ? original : alias);
  });
}

/**
 * The value in a table: null if another column has it.
 * @param {Item | null | undefined} job @param {string} name @param {string} [key] by which the table is sorted
 */
export const shownMetric = (job, name, key) =>
  (job && !isRepeated(job, name, key && sortedMetric(key)) ? metricOf(job, name) : null);

/** @param {Item[]} tasks */
export function defaultSort(tasks) {
  const evaluated = bestTasks(tasks, 'eval_loss');
  const names = new Set(evaluated.map((task) => originalOf(task, 'eval_loss')));
  return evaluated.length ? (names.size === 1 && [...names][0]) || 'eval_loss' : 'loss';
}

/**
 * The metrics that get a column: the loss, those of evaluations, and then the others.
 * @param {Item[]} jobs @param {string} [key] by which they are sorted
 */
export function metricNames(jobs, key) {
  const names = jobs.flatMap((job) => Object.keys(job.metrics));
  const reported = [...new Set(['loss', ...names.filter(isEvaluation), ...names])]
    .filter((name) => jobs.some((job) => shownMetric(job, name, key) !== null));
  return reported.filter((name, index) => index < METRIC_COLUMNS || (key && name === sortedMetric(key)));
}

/** @param {string} word */
const isOption = (word) => /^-(?![\d.])/.test(word);

/**
 * An option and its value are one argument.
 * @param {string[]} words
 */
function argumentsOf(words) {
  const found = [];
  for (let i = 0; i < words.length; i++) {
    const hasValue = isOption(words[i]) && !words[i].includes('=') && i + 1 < words.length && !isOption(words[i + 1]);
    found.push(hasValue ? `${words[i]} ${words[++i]}` : words[i]);
  }
  return found;
}

/**
 * The arguments that not every job of the same name has; for the only job of a name, its whole command.
 * @param {Item[]} jobs @returns {Column | false} false if no job has any
 */
export function argumentsColumn(jobs) {
  const rows = jobs.filter((job) => job.command.length).map((job) => ({ job, words: argumentsOf(job.command) }));
  const texts = new Map(rows.map(({ job, words }) => {
    const peers = rows.filter((row) => row.job.name === job.name);
    return [job, words.filter((word) => peers.length === 1 || !peers.every((peer) => peer.words.includes(word))).join(' ')];
  }));
  return [...texts.values()].some(Boolean) &&
    ['Arguments', (job) => texts.has(job) && h('span.mono', { title: commandLine(job.command) }, texts.get(job)), 'clip'];
}

/** @param {Item[]} tasks @param {number} size of the whole array */
export function stateCounts(tasks, size) {
  const states = tasks.map(({ state }) => state);
  const counts = [...new Set(states)].map((state) => `${number(states.filter((each) => each === state).length)} ${state.toLowerCase()}`);
  return counts.join(', ') + (states.length < size ? `; ${number(size - states.length)} more` : '');
}

/** @param {Item} task */
const taskLink = (task) => h('a', { href: `/jobs/${jobId(task)}` }, jobId(task));

/** @param {Item} job a job that has ended */
export const causeText = (job) => job.detail || phrase(job.cause || job.state);

/** @param {Item[]} failed */
function failuresByCause(failed) {
  const causes = [...new Set(failed.map(causeText))];
  const rows = causes.slice(0, CAUSES).map((cause) => {
    const tasks = failed.filter((task) => causeText(task) === cause);
    return h('div', {}, tasks.slice(0, NAMED).map((task) => [taskLink(task), ' ']), tasks.length > NAMED && '… ', `· ${cause}`);
  });
  return [rows, causes.length > CAUSES && '…'];
}

/** @param {Item[]} tasks at least one @param {string} key @param {number} compared how many jobs a comparison takes */
export function arraySummary(tasks, key, compared) {
  const failed = tasks.filter(isUnsuccessful).sort((a, b) => a.id - b.id);
  const best = bestTasks(tasks, key).slice(0, compared);
  const name = sortedMetric(key);
  return card('Summary', facts({
    Tasks: stateCounts(tasks, tasks[0].array_size),
    Unsuccessful: failed.length > 0 && failuresByCause(failed),
    Best: best.length > 0 && [taskLink(best[0]), `, with ${name} ${metric(metricOf(best[0], name))} `,
      best[0].command.length > 0 && h('code', {}, commandLine(best[0].command))],
  }), best.length > 1 && h('a.button', { href: `/jobs?compare=${best.map(jobId)}` }, `Compare the best ${best.length}`));
}
