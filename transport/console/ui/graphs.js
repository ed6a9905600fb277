// The graphs of the last hour or day. They load beside their page, and never hold it up.

import {failureOf, get} from './api.js';
import {h, update} from './dom.js';
import {clock, LineChart} from './line-chart.js';
import {muted, notice} from './parts.js';
import {t} from './text.js';

const loadMillis = 4000; // between two loads; the node has a new point every 15 s
const listedChanges = 8;

/**
 * @typedef {object} Chart
 * @property {string} title
 * @property {(history: FigureHistory) => [string, Points][]} lines returns the name and the points of each
 * @property {number} [top] of the axis
 */

/** @type {(title: string, names: Values) => Chart} Draws those of some series that the history has. */
const chartOf = (title, names) => ({
  title,
  lines: ({series}) => Object.keys(names).filter(key => series[key]).map(key => [names[key], series[key]]),
});

/** @satisfies {Record<string, Chart>} */
export const charts = {
  traffic: chartOf(t('Messages per second'), {in: t('in'), out: t('out')}),
  lag: chartOf(t('Lag in messages'), {lag: t('lag')}),
  failures: chartOf(t('Failures per second'), {failed: t('failed')}),
  latency: chartOf(t('Send latency in ms'), {sendMean: t('mean'), send99: t('99 % below')}),
  disk: {
    title: t('Disk in use, in %'),
    top: 100,
    lines: ({disks = {}}) => Object.entries(disks).map(([node, points]) => [node, points.map(p => p && 100 * p)]),
  },
};

/** The place of the graphs in what a page shows. */
export const graphsHere = () => h('section', {id: 'graphs', 'data-own': true});

/**
 * A young history is not squeezed into the end of the axis: the axis begins with its first point, as long as it still
 * spans a twelfth of the hour or day.
 * @type {(chart: Chart, history: FigureHistory) => import('./line-chart.js').Plot}
 */
function plotOf({lines, top}, history) {
  const {start, step, series: {lag}, leaderChanges} = history;
  const from = Math.max(0, Math.min(lag.findIndex(point => point !== null), Math.floor((lag.length - 1) * 11 / 12)));
  return {
    times: lag.map((_, i) => start + (i + 1) * step).slice(from), // the end of each step
    lines: lines(history).map(([name, points]) => [name, points.slice(from)]),
    marks: leaderChanges.map(({at}) => at),
    top,
  };
}

/** @param {FigureHistory} history */
function remarks({leaderChanges, leftOut, series, missing}) {
  const changes = leaderChanges.slice(-listedChanges).map(({at, leader}) => `${clock(at)} ${leader}`).join(', ');
  return [
    missing && notice('warn',
      t('The graphs lack these broker groups, which do not respond: {names}', {names: missing.join(', ')})),
    leftOut ? muted(t('The node keeps graphs only for the busiest topics and consumer groups.')) :
      series.lag.every(point => point === null) && muted(t('The first points appear within half a minute.')),
    changes && h('p', {class: 'muted changes'},
      t('Leader changes: {changes}', {changes: (leaderChanges.length > listedChanges ? '…, ' : '') + changes})),
  ];
}

/** @type {(about: {topic?: string, group?: string}, ...wanted: Chart[]) => Graphs} */
export function graphsOf(about, ...wanted) {
  /** @type {LineChart[]} All show the values of the time that the pointer is at in one of them. */
  const graphs = wanted.map(({title}) => new LineChart(title, at => graphs.forEach(graph => graph.point(at))));
  const spans = h('div', {class: 'spans'}), notes = h('div', {});
  const element = h('div', {}, h('div', {class: 'title'}, h('h2', {}, t('History')), spans),
    h('div', {class: 'graphs'}, graphs.map(graph => graph.element)), notes);
  let loads = 0, loadedAt = -Infinity;

  /** @param {string} span */
  async function load(span) {
    localStorage.setItem('span', span);
    update(spans, [['hour', t('Last hour')], ['day', t('Last day')]].map(([value, text]) =>
      h('button', {'aria-pressed': String(value === span), onclick: () => load(value)}, text)));
    const mine = ++loads;
    loadedAt = performance.now();
    /** @type {FigureHistory | Error} */
    const answer = await /** @type {Promise<FigureHistory>} */ (get(['history'], {...about, span})).catch(failureOf);
    if (mine !== loads) return;
    if (answer instanceof Error) return update(notes, muted(answer.message));
    update(notes, remarks(answer));
    graphs.forEach((graph, i) => graph.show(plotOf(wanted[i], answer)));
  }

  return {
    refresh() {
      const slot = document.getElementById('graphs');
      if (!slot) return;
      if (element.parentNode !== slot) slot.replaceChildren(element);
      if (performance.now() - loadedAt > loadMillis) load(localStorage.getItem('span') === 'day' ? 'day' : 'hour');
    },
    close() {
      loads++;
      graphs.forEach(graph => graph.close());
    },
  };
}
