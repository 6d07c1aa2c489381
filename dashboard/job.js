// The page of one job.
import { get, optional } from './api.js';
import { curves, hasFailed } from './curves.js';
import { h, update } from './dom.js';
import { eventTable, recentEvents } from './events.js';
import { bytes, commandLine, count, duration, jobId, metric, names, NONE, number, reasonText, requestText, time, words } from './format.js';
import { loadCharts } from './load.js';
import { errorTail, liveLog } from './log.js';
import { resultCard } from './result.js';
import { arrayUrl, isRepeated, metricOf } from './sweep.js';
import { actionButton, badge, card, empty, facts, meter, redirect, setTitle, stat, table } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */

/** @param {Item} explanation */
function actions({ job, actions: permitted, fallback_pools: pools, return_pool: home }) {
  const id = jobId(job);
  /** @param {string} verb @param {string} label @param {string} question @param {string} effect @param {object} [more] */
  const button = (verb, label, question, effect, more) =>
    permitted.includes(['fallback', 'return'].includes(verb) ? 'resume' : verb) &&
    actionButton({ path: `/jobs/${id}/${verb}`, label, question, effect, ...more });
  return h('div.actions', {},
    job.state === 'HELD'
      ? button('release', 'Release', `Release job ${id}?`, 'The job returns to the queue.')
      : job.state === 'PENDING' && button('hold', 'Hold', `Hold job ${id}?`, 'The job does not start until it is released.'),
    pools.length > 0 && button('fallback', 'Fall back', `Move job ${id} to another pool?`,
      'The job resumes there from its newest checkpoint.', { choices: { pool: pools } }),
    home && button('return', 'Return', `Return job ${id} to pool ${home}?`, 'The job resumes there from its newest checkpoint.'),
    button('cancel', 'Cancel job', `Cancel job ${id}?`, 'A running job has its grace period to save a checkpoint.', { style: 'danger' }));
}

/** @param {Item} explanation @param {boolean} isPersonal */
function heading(explanation, isPersonal) {
  const { job, simulated } = explanation;
  const about = [job.title, `Job ${jobId(job)}`, !isPersonal && job.user, job.project && `project ${job.project}`,
    requestText(job) + (simulated ? ' (simulated)' : ''), `submitted ${time(job.submitted_at)}`,
    job.state === 'RUNNING' && job.phase && `phase: ${job.phase.toLowerCase()}`];
  return [
    h('div', {}, h('h1', {}, job.name, badge(job.state)), h('p.muted', {}, about.filter(Boolean).join(' · '))),
    !job.ended_at && actions(explanation),
  ];
}

/** @param {Item} job */
const warnings = (job) => job.warnings.length > 0 && h('section.card.warnings.amber', { 'aria-label': 'Warnings' },
  job.warnings.map((/** @type {string} */ text) => h('p', {}, h('strong', {}, 'Warning: '), text)));

/**
 * The commit that the latest attempt found, or else the one of the submission.
 * @param {Item} provenance
 */
function commit({ code: submitted, placements }) {
  const known = [submitted, ...placements.map((/** @type {Item} */ { code }) => code)].filter((code) => code && code.commit);
  if (!known.length) return null;
  const last = known[known.length - 1];
  const earlier = [...new Set(known.map((code) => code.commit))].filter((id) => id !== last.commit);
  const short = (/** @type {string} */ id) => h('code', { title: id }, id.replace(/^([\da-f]{12})[\da-f]+$/, '$1'));
  return [short(last.commit), last.dirty && ' with uncommitted changes',
    earlier.length > 0 && h('span.muted', {}, '; earlier', earlier.map((id) => [' ', short(id)]))];
}

/** @param {Item} explanation @param {Item | null} provenance @param {boolean} isPersonal */
function details({ job, command, workdir }, provenance, isPersonal) {
  const { use } = job;
  const code = (/** @type {string | null} */ text) => text && h('code', {}, text);
  return facts({
    Command: code(commandLine(command)),
    Commit: provenance && commit(provenance),
    Array: job.array_size > 1 && h('a', { href: arrayUrl(job) }, `all ${count(job.array_size, 'task')}`),
    Metrics: Object.keys(job.metrics).filter((name) => !isRepeated(job, name))
      .map((name) => `${name} ${metric(metricOf(job, name))}`).join(', '),
    Labels: Object.entries(job.labels).map((pair) => pair.join('=')).join(', '),
    'Working directory': code(workdir),
    'Output directory': !job.outputs && code(job.output_dir),
    'Checkpoint in place': job.checkpoint && job.checkpoint.in_place &&
      `${job.checkpoint.in_place.id}, on ${job.checkpoint.in_place.host}`,
    'After a crash': job.after_crash &&
      [job.after_crash.text, job.after_crash.advice && h('p.muted', {}, job.after_crash.advice)],
    Note: job.state === 'SUCCEEDED' && !job.warnings.includes(job.detail) && job.detail,
    'Files not stored': job.unstored_files,
    'Data label': (!isPersonal || job.class !== 'internal' || job.categories.length > 0) &&
      [job.class, job.categories.join(',')].filter(Boolean).join('+'),
    Datasets: job.datasets.map((/** @type {Item} */ { name }) => name).join(', '),
    CPU: use && use.run_ms && `${number(use.cpu_ms / use.run_ms, 1)} cores on average`,
    'Peak memory': use && [bytes(use.peak_memory_bytes), use.memory_limit_bytes && ` of ${bytes(use.memory_limit_bytes)}`],
    GPU: use && use.gpu_percent !== null && `${use.gpu_percent}% busy on average`,
    'Peak GPU memory': use && use.peak_gpu_memory_bytes && bytes(use.peak_gpu_memory_bytes),
  });
}

/** @param {Item} explanation @param {Item[]} points @param {boolean} isPersonal */
function summary({ job, simulated }, points, isPersonal) {
  const { progress, checkpoint, cost } = job;
  const [loss = null] = [...points.map((point) => point.loss), metricOf(job, 'loss')].filter((value) => value !== null).slice(-1);
  const runsOnOwnCpus = simulated && job.command.length > 0;
  const showsCost = !isPersonal || (Number(cost.amount) > 0 && !runsOnOwnCpus);
  const saved = checkpoint ? checkpoint.last_good_step : null;
  return [
    stat('Step', [number(progress.step), progress.max_steps > 0 && h('small.muted', {}, ` of ${number(progress.max_steps)}`)],
      progress.max_steps > 0 && h('span.progress', {}, meter(progress.step / progress.max_steps),
        progress.eta_s !== null && `${duration(progress.eta_s)} left`)),
    stat('Loss', metric(loss), progress.tokens_per_s > 0 && `${number(progress.tokens_per_s)} tokens/s`),
    stat('Last checkpoint', saved === null ? NONE : `step ${number(saved)}`,
      saved !== null && `${time(checkpoint.at)}${checkpoint.verified ? ', verified' : ''}`),
    stat('Run time', duration(job.total_run_s), job.limit_s ? `limit ${duration(job.limit_s)}` : 'no time limit'),
    showsCost && stat(simulated ? 'Simulated cost' : 'Cost',
      [number(Number(cost.amount), 2), h('small.muted', {}, ` ${cost.currency}`)],
      `${number(cost.system_s / 3600, 1)} system-hours`),
  ];
}

/** @param {{job: Item, position: number, queued: number, checks: Item[], advice: Item[]}} explanation @param {string} errors */
function why({ job, position, queued, checks, advice }, errors) {
  const { reason } = job;
  const code = reason ? reason.code : job.ended_at && job.state !== 'SUCCEEDED' && job.cause;
  if (!code) return null;
  const detail = reason ? reason.detail : job.detail;
  const estimate = reason && [reason.est_start && time(reason.est_start), reason.est_basis].filter(Boolean).join(', ');
  return card(reason ? `Why it is ${job.state.toLowerCase()}` : 'Why it ended', [
    h('p', {}, h('strong', {}, reason ? reasonText(job) : words(code)), detail && `: ${detail}`),
    reason && reason.needs && h('p', {}, `It needs a ${reason.needs.toLowerCase()} before it can start.`),
    errors && h('pre.log', { 'aria-label': 'End of standard error' }, errors),
    estimate && h('p.muted', {}, `Expected start: ${estimate}`),
    h('ul', {},
      reason && reason.blockers.map((/** @type {Item} */ { id }) =>
        h('li', {}, 'Waits for ', h('a', { href: `/jobs/${id}` }, `job ${id}`))),
      code === 'ApprovalNeeded' && job.approvals.map((/** @type {string} */ id) =>
        h('li', {}, job.state === 'HELD' ? 'See ' : 'Waits for ', h('a', { href: `/approvals/${id}` }, `approval ${id}`))),
      checks.filter((check) => check.holds).map((check) => h('li', {}, `Also blocked by ${check.text}`)),
      advice.map(({ text, command }) => h('li.advice', {}, text, command && [' ', h('code', {}, command)]))),
  ], position > 0 && h('span.muted', {}, `Position ${number(position)} of ${number(queued)}`));
}

/** @param {Item[]} attempts */
function attemptTable(attempts) {
  if (!attempts.length) return empty('No attempts', 'The job has not started.');
  const tone = (/** @type {Item} */ attempt) =>
    (!attempt.ended_at ? 'blue' : hasFailed(attempt) ? 'red' : attempt.cause === 'FINISHED' ? 'green' : 'grey');
  const ribbon = attempts.filter((attempt) => attempt.granted_at).map((attempt) => {
    const { total_s: total, held_s: held, queue_s: queued, backoff_s: backoff } = attempt.time;
    const seconds = Math.max(0, total - held - queued - backoff);
    return h(`span.${tone(attempt)}`, { title: `Attempt ${attempt.attempt}: ${duration(seconds)}`, style: `flex-grow: ${seconds + 1};` });
  });
  return [h('div.ribbon', {}, ribbon), table(attempts, [
    ['#', (attempt) => attempt.attempt || NONE, 'right muted'],
    ['Outcome', (attempt) => h(`span.badge.${tone(attempt)}`, {}, words(attempt.ended_at ? attempt.cause || 'ENDED' : 'RUNNING'))],
    ['Pool', (attempt) => attempt.pool],
    ['Systems', (attempt) => names(attempt.systems)],
    ['Started', (attempt) => time(attempt.started_at)],
    ['Steps', (attempt) => `${number(attempt.first_step)} to ${number(attempt.last_step)}`],
    ['Lost', (attempt) => (attempt.steps_lost ? count(attempt.steps_lost, 'step') : NONE)],
    ['Detail', (attempt) => attempt.detail, 'muted wrap'],
  ])];
}

/**
 * The job's memory limit in bytes, or else the memory of its largest host. 0 if neither is known.
 * @param {{job: Item, attempts: Item[]}} explanation @param {Item[]} systems
 */
function memoryCapacity({ job, attempts }, systems) {
  const used = systems.filter((system) => system.host_load && attempts.some((attempt) => attempt.systems.includes(system.name)));
  return (job.use && job.use.memory_limit_bytes) || Math.max(0, ...used.map((system) => system.host_load.memory_bytes));
}

/** @param {URL} url @param {AbortSignal} signal @param {Item} user @returns {import('./widgets.js').Page} */
export function jobPage(url, signal, { personal }) {
  const id = url.pathname.split('/')[2];
  const path = `/jobs/${id}`;
  const [top, stats] = [h('div.heading'), h('div.stats')];
  const [alerts, reason, result, attempts, events] = [h('div'), h('div'), h('div'), h('div'), h('div')];
  const getEvents = recentEvents(path);
  const [getSeries, getLoad, getCheckpoints, getReport] = ['metrics', 'load', 'checkpoints', 'report']
    .map((part) => optional(`${path}/${part}`));
  const about = h('div');
  const charts = curves(signal);
  const usage = loadCharts(signal);
  const log = liveLog(path, signal);
  const output = h('div.columns.output', {}, charts.loss, log.node);
  /** @type {string | null} */
  let errors = null;

  async function refresh() {
    const { item: explanation } = await get(`${path}/explain`);
    if (signal.aborted) return;
    const { job } = explanation;
    if (jobId(job) !== id) { // a name may later mean another job
      const isArray = job.array_size > 1 && (id === String(job.array_id) || id === job.name);
      redirect(isArray ? arrayUrl(job) : `/jobs/${jobId(job)}`);
      return;
    }
    const { readable } = explanation; // a request for anything else would be audited as a denial
    const [series, load, checkpoints, report, recent, systems] = await Promise.all([
      readable.includes('metrics') ? getSeries() : null,
      readable.includes('metrics') ? getLoad() : null,
      readable.includes('checkpoints') ? getCheckpoints() : null, getReport(), getEvents(),
      personal ? get('/systems') : null]); // a site limits each job's memory, and may deny this list
    if (errors === null && job.state === 'FAILED' && readable.includes('logs')) errors = await errorTail(path);
    if (signal.aborted) return;
    update(top, heading(explanation, personal));
    update(about, details(explanation, report && report.items[0].provenance, personal));
    update(stats, summary(explanation, series ? series.points : [], personal));
    update(reason, why(explanation, errors || ''));
    update(attempts, attemptTable(explanation.attempts));
    update(events, eventTable(recent));
    update(alerts, warnings(job));
    update(result, resultCard(job, checkpoints));
    setTitle(`${job.name} · Job ${id}`);
    const lacksCurve = Boolean(series) && !series.points.length;
    const expectsCurve = !job.ended_at && !personal;
    output.hidden = !explanation.attempts.length;
    charts.rate.hidden = output.hidden || (lacksCurve && !expectsCurve);
    log.keepEnd(() => { charts.loss.hidden = charts.rate.hidden; });
    charts.draw(series, explanation.attempts, checkpoints ? checkpoints.items : []);
    usage.draw(load ? load.points : [], explanation.attempts, memoryCapacity(explanation, systems ? systems.items : []));
    if (explanation.attempts.length) log.follow(readable.includes('logs'));
  }
  const content = [top, alerts, reason, stats, output, result, usage.node, h('div.columns', {}, card('Details', about), charts.rate),
    card('Attempts', attempts), card('Recent events', events)];
  return { title: `Job ${id}`, content, refresh };
}
