// The tables of `wafer quota show` and `wafer usage --by project`.
import { optional } from './api.js';
import { h, update } from './dom.js';
import { bytes, duration, NONE, number } from './format.js';
import { card, empty, meter, table } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */

const DAY_S = 86400;

/**
 * An amount, with a bar if it has a limit.
 * @param {number | null} used @param {number | null} limit @param {(value: number) => string} format @param {string} [note]
 */
function amount(used, limit, format = number, note = '') {
  if (used === null) return NONE;
  if (limit === null) return format(used);
  const tone = used >= limit ? 'red' : used >= 0.8 * limit ? 'amber' : 'blue';
  return h('span.limit', {}, h('span', {}, `${format(used)} of ${format(limit)}`, note && h('span.muted', {}, ` ${note}`)),
    meter(limit ? used / limit : 1, tone));
}

/** @param {number} seconds */
const windowText = (seconds) => `in ${seconds % DAY_S ? duration(seconds) : `${seconds / DAY_S}d`}`;

/** @param {Item} quota */
const hours = ({ system_s: used, system_max_s: limit, system_since: since, system_window_s: window }) =>
  amount(used, limit, (seconds) => number(seconds / 3600, 1), since ? `since ${since}` : window ? windowText(window) : '');

/** @param {Item} quota */
const spent = ({ cost, budget_hard: hard, budget_soft: soft, currency, budget_window_s: window }) => (cost === null ? NONE
  : amount(Number(cost), Number(hard || soft), (value) => number(value, 2), `${currency} ${windowText(window)}`));

/** @param {Item} quota */
function otherLimits(quota) {
  return [
    quota.pools.length > 0 && `systems and hours count only ${quota.pools.join(', ')}`,
    quota.limit_max_s !== null && `time limit at most ${duration(quota.limit_max_s)}`,
    quota.limit_min_s !== null && `time limit at least ${duration(quota.limit_min_s)}`,
    quota.limit_default_s !== null && `default time limit ${duration(quota.limit_default_s)}`,
    quota.array_max !== null && `at most ${number(quota.array_max)} tasks in an array`,
    quota.submitted_max !== null && `at most ${number(quota.submitted_max)} pending and running jobs`,
    quota.job_systems_min !== null && `job size at least ${number(quota.job_systems_min)}`,
    quota.job_systems_max !== null && `job size at most ${number(quota.job_systems_max)}`,
    quota.grace_max_s !== null && `grace period at most ${duration(quota.grace_max_s)}`,
    quota.priority_max && `maximum priority ${quota.priority_max}`,
    quota.priority_default && `default priority ${quota.priority_default}`,
    quota.system_renewal && `hours return to 0 on ${quota.system_renewal}`,
    quota.qos_default.length > 0 && `default QOS ${quota.qos_default.join(', ')}`,
    quota.cpus_default !== null && `default CPUs per task ${number(quota.cpus_default)}`,
    quota.memory_default_bytes !== null && `default memory per node ${bytes(quota.memory_default_bytes)}`,
    ...quota.limits.map((/** @type {Item} */ limit) => limit.note),
    quota.by_hand && 'overridden by an operator',
  ].filter(Boolean).join('; ');
}

/** @param {Item} list */
function quotaTable({ items, selective }) {
  /** @type {Item[]} */
  const rows = items.flatMap((/** @type {Item} */ quota) =>
    [quota, ...selective.filter((/** @type {Item} */ { kind, uid, name }) =>
      kind === quota.kind && uid === quota.uid && name === quota.name)]);
  if (!rows.length) return empty('No quotas', 'No limit applies to you.');
  const has = (/** @type {string} */ key) => rows.some((quota) => quota[key] !== null);
  return table(rows, [
    ['Name', ({ kind, name, only }) => [h('span.muted', {}, `${kind.toLowerCase()} `), name,
      only && h('span.muted', {}, ` (only ${[...only.pools, ...only.projects, ...only.qos, ...only.priorities].join(', ')})`)]],
    ['Systems', (quota) => amount(quota.systems_used, quota.systems_max)],
    ['Running', (quota) => amount(quota.running, quota.running_max)],
    ['Pending', (quota) => amount(quota.pending, quota.pending_max)],
    has('system_s') && ['System-hours', hours],
    has('cost') && ['Spent', spent],
    has('storage_bytes') && ['Storage', (quota) => amount(quota.storage_bytes, quota.storage_max_bytes, bytes)],
    rows.some(otherLimits) && ['Other limits', otherLimits, 'muted wrap'],
  ]);
}

/** @param {Item} list */
function usageTable({ items, warnings }) {
  return [
    items.length ? table(items, [
      ['Project', ({ project }) => project || h('span.muted', {}, 'no project')],
      ['System-hours', (usage) => number(usage.system_hours, 2), 'right'],
      ['Utilisation', ({ utilisation }) => (utilisation === null ? NONE : `${number(100 * utilisation, 1)}%`), 'right'],
      ['Cost', ({ cost, currency }) => (cost === null ? NONE : `${number(cost, 2)} ${currency || ''}`), 'right'],
    ]) : empty('No usage', 'No job that you may see has run in this period.'),
    warnings.map((/** @type {string} */ text) => h('p.muted.detail.advice', {}, `${text}.`)),
  ];
}

/** @param {Item} list its `until` is the end of the last day */
const period = ({ since, until }) => `${since.slice(0, 10)} to ${new Date(Date.parse(until) - 1).toISOString().slice(0, 10)} (UTC)`;

/** @returns {import('./widgets.js').Page} */
export function usagePage() {
  const [getQuotas, getUsage] = [optional('/quotas'), optional('/usage', { by_project: true })];
  const cards = h('div.stack');
  const denied = () => empty('Not shown', 'You may not read this table.');

  async function refresh() {
    const [quotas, usage] = await Promise.all([getQuotas(), getUsage()]);
    update(cards, card('Usage by project', usage ? usageTable(usage) : denied(), usage && h('span.muted', {}, period(usage))),
      card('Quotas', quotas ? quotaTable(quotas) : denied()));
  }
  return { title: 'Usage', content: [h('div.heading', {}, h('h1', {}, 'Usage and quotas')), cards], refresh };
}
