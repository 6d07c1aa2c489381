// A card for each real host: its CPUs and memory, and a tile for each GPU.
import { h } from './dom.js';
import { bytes, count, jobId, NONE, number } from './format.js';
import { reasonOf, TONES, useOf } from './systems.js';
import { card, jobLink, meter } from './widgets.js';

/** @typedef {import('./api.js').Item} Item */

const HOSTS_MAX = 8; // a larger site has only the grid of systems

/** @param {string} label @param {number} fraction @param {import('./dom.js').Content} text @param {string} [tone] */
const gauge = (label, fraction, text, tone) =>
  [h('span.muted', {}, label), meter(fraction || 0, tone), h('span.right', {}, text)];

/** @param {Item} job */
const holder = (job) => h('span.clip', {}, h('span.muted', {}, `${jobId(job)} `), jobLink(job),
  job.gpu_fraction && h('span.muted', {}, ` · ${number(Number(job.gpu_fraction), 3)} GPU`));

/** @param {Item} system @param {Item} gpu @param {Item[]} running */
function gpuTile(system, gpu, running) {
  const use = useOf(system);
  const isForeign = gpu.foreign && use === 'Drained';
  const isShared = use === 'Busy' && system.sharing_jobs > 0;
  const label = isForeign ? 'Other process' : isShared ? `Shared, ${number(Number(system.shared_fraction), 3)} taken` : use;
  const tone = TONES[use] === 'idle' ? 'grey' : TONES[use];
  const jobs = running.filter((job) => !job.systems.freed && job.systems.allocated.includes(system.name));
  const memory = gpu.memory_used_bytes === null ? NONE
    : [bytes(gpu.memory_used_bytes), gpu.memory_bytes && ` of ${bytes(gpu.memory_bytes)}`];
  return h(`div.gpu.${tone}`, { 'data-key': `${system.name} ${gpu.uuid}` },
    h('div.heading', {},
      h('h3', {}, gpu.index === null ? 'GPU' : `GPU ${gpu.index}`, h('span.muted', {}, system.name)),
      h(`span.badge.${tone}`, {}, label)),
    h('p.muted.clip', { title: gpu.uuid }, gpu.model, gpu.mig && ' · MIG is on'),
    h('div.gauges', {},
      gauge('Load', gpu.load_percent / 100, gpu.load_percent === null ? NONE : `${gpu.load_percent}%`, tone),
      gauge('Memory', gpu.memory_bytes && gpu.memory_used_bytes / gpu.memory_bytes, memory, tone)),
    jobs.map(holder),
    system.busy && !jobs.length && h('span.muted', {}, 'another user’s job'),
    reasonOf(system) && h('span.muted.advice', {}, reasonOf(system)));
}

/** @param {Item | undefined} resources what jobs may request @param {Item | null} load of the whole machine */
function hostGauges(resources, load) {
  return h('div.columns', {},
    h('div.gauges', {},
      resources && gauge('CPUs allocated', resources.cpus_allocated / resources.cpus,
        `${number(resources.cpus_allocated)} of ${number(resources.cpus)}`),
      load && gauge('CPU load', load.load / load.cpus, `${number(load.load, 1)} on ${count(load.cpus, 'CPU')}`, 'grey')),
    h('div.gauges', {},
      resources && gauge('Memory allocated', resources.memory_allocated_bytes / resources.memory_bytes,
        `${bytes(resources.memory_allocated_bytes)} of ${bytes(resources.memory_bytes)}`),
      load && load.memory_bytes && gauge('Memory used', load.memory_used_bytes / load.memory_bytes,
        `${bytes(load.memory_used_bytes)} of ${bytes(load.memory_bytes)}`, 'grey')));
}

/**
 * The systems that the cards show.
 * @param {Item[]} systems
 */
export function realSystems(systems) {
  const real = systems.filter((system) => system.is_cpu || system.gpus.length);
  return new Set(real.map((system) => system.host)).size <= HOSTS_MAX ? real : [];
}

/** @param {Item[]} real from realSystems() @param {Item[]} hosts @param {Item[]} running */
export function hostCards(real, hosts, running) {
  return [...new Set(real.map((system) => system.host))].map((name) => {
    const own = real.filter((system) => system.host === name);
    const cpus = own.filter((system) => system.is_cpu);
    const tiles = own.flatMap((system) => system.gpus.map((/** @type {Item} */ gpu) => gpuTile(system, gpu, running)));
    const problem = cpus.map(reasonOf).find(Boolean);
    const jobs = cpus.filter((system) => system.busy).length;
    return card(`Host ${name}`, h('div.stack', {},
      hostGauges(hosts.find((host) => host.name === name), own[0].host_load),
      problem && h('p.error', {}, `Some CPUs are unavailable: ${problem}`),
      h('div.gpus', {}, tiles)),
    jobs > 0 && h('a', { href: '/jobs?state=running' }, `${count(jobs, 'job')} without a GPU`));
  });
}
