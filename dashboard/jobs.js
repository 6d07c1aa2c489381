// The list of jobs. Its filters and position are in the URL.
import { get } from './api.js';
import { comparePage, TONES } from './compare.js';
import { h, update } from './dom.js';
import { count, duration, jobId, metric, NONE, number, reasonText, requestText, time, words } from './format.js';
import { argumentsColumn, arraySummary, arrayUrl, bestTasks, defaultSort, isUnsuccessful, metricNames, shownMetric, sortedMetric,
  sortJobs, stateCounts } from './sweep.js';
import { badge, empty, jobLink, meter, refreshPage, setTitle, table } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */

const PAGE = 50;
const COUNTED = 500; // tasks of a larger array are skipped
const ROUNDS = 4;
const SEARCHED = 2000; // the controller neither searches text nor sorts, so this page does, for this many jobs

/** @type {Record<string, string>} */
export const STATES = {
  active: 'PENDING,HELD,STARTING,RUNNING,STOPPING,SUSPENDED',
  running: 'STARTING,RUNNING,STOPPING,SUSPENDED',
  waiting: 'PENDING,HELD',
  succeeded: 'SUCCEEDED',
  failed: 'FAILED,TIMEOUT,LOST',
  cancelled: 'CANCELLED',
};
const STATE_ORDER = ['running', 'waiting', 'failed', 'cancelled', 'succeeded'].flatMap((group) => STATES[group].split(','));

/** @param {Item} job @param {string} query */
function matches(job, query) {
  const text = [jobId(job), job.name, job.title, job.user, job.project, job.queue, job.state,
    job.reason && job.reason.code, ...job.command, ...Object.entries(job.labels).map((pair) => pair.join('='))].join(' ').toLowerCase();
  return query.toLowerCase().split(/\s+/).every((word) => text.includes(word));
}

/** @param {Item} job */
function progress({ reason, state, cause, detail, progress: { step, max_steps: steps } }) {
  if (reason) return h('span.muted', { title: reason.detail }, reasonText({ reason }));
  if (cause && STATES.failed.includes(state)) return h('span.muted', { title: detail }, words(cause));
  if (!steps) return step ? `step ${number(step)}` : NONE;
  const tone = state === 'SUCCEEDED' ? 'green' : state === 'CANCELLED' ? 'grey' : 'blue';
  return h('span.progress', {}, meter(step / steps, tone), `${Math.floor((100 * step) / steps)}%`);
}

/**
 * One row for the tasks of each array, which it lists as `tasks`.
 * @param {Item[]} jobs newest first
 */
export function collapse(jobs) {
  /** @type {Item[]} */
  const rows = [];
  for (const job of jobs) {
    const last = rows[rows.length - 1];
    if (job.array_id === null) rows.push(job);
    else if (last && last.array_id === job.array_id) last.tasks.push(job);
    else rows.push({ ...job, id: job.array_id, total_run_s: null, tasks: [job] });
  }
  return rows;
}

/** @param {Item} row of an array */
function arrayBadge({ tasks, array_size: size }) {
  const hasSucceeded = tasks.length === size && tasks.every((/** @type {Item} */ task) => task.ended_at);
  return h(`span.badge.${tasks.some(isUnsuccessful) ? 'red' : hasSucceeded ? 'green' : 'grey'}`, {}, count(size, 'task'));
}

/**
 * The job whose metrics a row shows: for an array, its best task.
 * @param {Item} row @param {string} [sort] @returns {Item | undefined}
 */
const jobOfRow = (row, sort) => (row.tasks ? bestTasks(row.tasks, sort || defaultSort(row.tasks))[0] : row);

/**
 * The sort keys other than metrics. A metric's name has no colon. An array has no run time of its own.
 * @type {Record<string, [string, (row: Item) => string | number]>}
 */
const FIELDS = {
  ':state': ['state', (row) => STATE_ORDER.indexOf((row.tasks ? row.tasks.find(isUnsuccessful) || row : row).state)],
  ':user': ['user', (row) => row.user],
  ':time': ['run time', (row) => row.total_run_s || 0],
};

/** @param {string} sort @returns {typeof FIELDS[string] | undefined} */
const sortedField = (sort) => (sortedMetric(sort)[0] === ':' ? FIELDS[sortedMetric(sort)] : undefined);

/** @param {string} sort @returns {string} empty if it names a field */
const metricSort = (sort) => (sortedField(sort) ? '' : sort);

/** @param {Item[]} rows @param {string} sort */
function sortRows(rows, sort) {
  const field = sortedField(sort);
  if (!field) return sortJobs(rows, sort, (row) => jobOfRow(row, sort));
  const [, valueOf] = field;
  return rows.sort((a, b) => (sort[0] === '-' ? -1 : 1) * (Number(valueOf(a) > valueOf(b)) - Number(valueOf(a) < valueOf(b))));
}

/**
 * A column's title that sorts by it: lowest first, then highest first, then by ID again.
 * @param {URL} url @param {string} key @param {string} label
 */
function sortLink(url, key, label) {
  const sort = url.searchParams.get('sort') || '';
  const isSorted = sortedMetric(sort) === key;
  const target = new URL(url);
  target.searchParams.delete('before');
  if (sort === `-${key}`) target.searchParams.delete('sort');
  else target.searchParams.set('sort', isSorted ? `-${key}` : key);
  return h('a', { href: target, 'aria-current': isSorted && 'true', title: `Sort by ${label}` },
    label, isSorted && (sort === key ? ' ▲' : ' ▼'));
}

/** @param {URL} url @param {string} name @returns {import('./widgets.js').Column} */
function metricColumn(url, name) {
  return [sortLink(url, name, name), (row) => {
    const sort = metricSort(url.searchParams.get('sort') || '');
    const job = jobOfRow(row, sort);
    return h('span', { title: row.tasks && job ? `Of the best task, ${jobId(job)}` : null }, metric(shownMetric(job, name, sort)));
  }, 'right'];
}

/** @param {Item} row */
const progressOfRow = (row) => (row.tasks ? h('span.muted', {}, stateCounts(row.tasks, row.array_size)) : progress(row));

/** @param {Item} job */
const hasWarning = (job) => job.warning_count > 0 || Boolean(job.result_state && job.result_state.doubt);

/**
 * A narrow screen has no column for the progress, and shows it under the state.
 * @param {Item} row
 */
function stateCell(row) {
  const shown = progressOfRow(row);
  return [row.tasks ? arrayBadge(row) : badge(row.state),
    (row.tasks || [row]).some(hasWarning) && [' ', h('span.badge.amber', { title: 'The page of the job has the text' }, 'Warning')],
    shown !== NONE && h('div.narrow', {}, shown)];
}

/** @param {string} id @param {Set<string>} chosen */
function chooser(id, chosen) {
  const onclick = () => {
    if (!chosen.delete(id)) chosen.add(id);
    refreshPage();
  };
  return h('input', { type: 'checkbox', 'data-key': id, 'aria-label': `Compare job ${id}`, checked: chosen.has(id),
    disabled: !chosen.has(id) && chosen.size >= TONES.length, onclick });
}

/** @param {URL} url @param {Item[]} jobs @param {Set<string>} chosen for a comparison @param {boolean} isPersonal */
const jobTable = (url, jobs, chosen, isPersonal) => table(jobs, [
  ['', (job) => !job.tasks && chooser(jobId(job), chosen), 'secondary'],
  ['ID', (job) => (job.tasks ? job.id : jobId(job)), 'right muted'],
  ['Name', (job) => (job.tasks ? h('a', { href: arrayUrl(job) }, job.name) : jobLink(job)), 'clip'],
  [sortLink(url, ':state', 'State'), stateCell],
  ['Progress or reason', progressOfRow, 'secondary'],
  argumentsColumn(jobs.filter((job) => !job.tasks)),
  ...metricNames(jobs.flatMap((job) => job.tasks || job), url.searchParams.get('sort') || '').map((name) => metricColumn(url, name)),
  !isPersonal && [sortLink(url, ':user', 'User'), (job) => job.user, 'secondary'],
  jobs.some((job) => job.project) && ['Project', (job) => job.project || NONE, 'clip secondary'],
  ['Systems', requestText, 'secondary'],
  [sortLink(url, ':time', 'Run time'), (job) => duration(job.total_run_s || null), 'right secondary'],
  ['Submitted', (job) => time(job.submitted_at), 'right muted secondary'],
]);

/** @param {URL} url changes with the filters @param {boolean} isPersonal */
function filters(url, isPersonal) {
  const parameters = url.searchParams;
  const form = h('form.filters', { role: 'search', onsubmit: () => false },
    h('input', { type: 'search', name: 'q', value: parameters.get('q'), 'aria-label': 'Search',
      placeholder: 'Name, ID, argument, user or label' }),
    h('select', { name: 'state', 'aria-label': 'State' }, h('option', { value: '' }, 'All states'),
      Object.keys(STATES).map((value) => h('option', { value, selected: value === parameters.get('state') }, words(value)))),
    !isPersonal && h('label', {}, h('input', { type: 'checkbox', name: 'mine', checked: parameters.has('mine') }), 'Only mine'));
  form.oninput = () => {
    const kept = ['array', 'size', 'sort'].map((key) => [key, parameters.get(key)]);
    const entries = /** @type {string[][]} */ ([...new FormData(form), ...kept]);
    url.search = String(new URLSearchParams(entries.filter(([, value]) => value)));
    history.replaceState(null, '', url);
    refreshPage();
  };
  return form;
}

/** @param {URL} url @param {string} label @param {number} [before] */
function pageLink(url, label, before) {
  const target = new URL(url);
  target.searchParams.delete('before');
  if (before) target.searchParams.set('before', String(before));
  return h('a.button', { href: target }, label);
}

/**
 * At least the rows of one page, and the `before` of the next. An array counts as one row, so it may take
 * further requests to fill the page.
 * @param {Record<string, string>} parameters of the URL
 */
async function findRows({ q = '', state, mine, before, array, size, sort }) {
  const query = { all_users: !mine, ended: !STATES[state], states: STATES[state] };
  const limit = array ? Math.min(Number(size) || SEARCHED, SEARCHED) : (q || sort) && SEARCHED;
  /** @type {Item[]} */
  let rows = [];
  /** @type {Item[]} */
  let jobs = [];
  let next = Number(before) || Number(array) + Number(size) || 0;
  for (let round = 0; round < (limit ? 1 : ROUNDS) && rows.length < PAGE && (next || !round); round++) {
    /** @type {import('./api.js').List} */
    const { items, truncated } = await get('/jobs', { ...query, before: next, limit: limit || (round ? COUNTED : PAGE) });
    const [oldest] = items;
    jobs = jobs.concat(items.filter((job) => matches(job, q) && (!array || job.array_id === Number(array))).reverse());
    rows = array ? jobs : collapse(jobs);
    next = truncated && !(oldest.id <= Number(array)) ? (round && oldest.array_id) || oldest.id : 0;
  }
  if (sort) return { rows: sortRows(rows, sort), next };
  return { rows, next: rows.length > PAGE ? rows[PAGE - 1].id : next };
}

/** @param {URL} url @param {AbortSignal} signal @param {Item} user @returns {import('./widgets.js').Page} */
export function jobsPage(url, signal, { personal }) {
  const compared = url.searchParams.get('compare');
  if (compared) return comparePage(compared.split(','), signal);
  /** @type {Set<string>} */
  const chosen = new Set();
  const example = personal ? 'wafer run python train.py' : 'wafer submit job.yaml';
  const compare = h('div.actions');
  const title = url.searchParams.has('array') ? `Array ${url.searchParams.get('array')}` : 'Jobs';
  const heading = h('h1', {}, title);
  const [summary, results, footer] = [h('div'), h('section.card'), h('div.heading')];

  async function refresh() {
    const parameters = Object.fromEntries(url.searchParams);
    const { q, state, mine, before, array, size, sort } = parameters;
    const { rows, next } = await findRows(parameters);
    const shown = rows.slice(0, PAGE);
    const tasks = array && (q || state || mine || before) ? (await findRows({ array, size })).rows : rows;
    if (array && tasks.length && !signal.aborted) {
      update(heading, tasks[0].name, h('span.badge.grey', {}, title));
      setTitle(`${tasks[0].name} · ${title}`);
    }
    update(summary, array && tasks.length > 0 && arraySummary(tasks, metricSort(sort || '') || defaultSort(tasks), TONES.length));
    update(compare, chosen.size > 1 && h('a.button', { href: `/jobs?compare=${[...chosen]}` }, `Compare ${chosen.size} jobs`));

    if (shown.length) update(results, jobTable(url, shown, chosen, personal));
    else if (url.search) update(results, empty('No matching jobs', h('a', { href: '/jobs' }, 'Clear the filters')));
    else update(results, empty('No jobs yet', 'Submit one with ', h('code', {}, example)));
    update(footer,
      h('span.muted', {}, `${count(shown.length, 'job')} shown`,
        sort && (next > 0 || rows.length > PAGE) &&
          `, the first of ${number(rows.length)} by ${(sortedField(sort) || [sortedMetric(sort)])[0]}`,
        q && next > 0 && shown.length < PAGE && `. Only ${number(SEARCHED)} jobs were searched; choose Older to continue.`),
      h('div.actions', {}, before && pageLink(url, 'Newest'), next > 0 && pageLink(url, 'Older', next)));
  }
  return { title, content: [h('div.heading', {}, heading, compare, filters(url, personal)), summary, results, footer], refresh };
}
