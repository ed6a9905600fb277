// The graphs of the last hour or day, drawn by uPlot. They load beside their page, and never hold it up.

import {failureOf, get} from './api.js';
import {h, update} from './dom.js';
import {localTime, number} from './format.js';
import {muted} from './parts.js';
import {language, t} from './text.js';
import uPlot from './uplot/uPlot.esm.js';

const height = 130;
const loadMillis = 4000; // between two loads; the node has a new point every 15 s
const listedChanges = 8;
const ticks = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map(minutes => 60 * minutes); // of the axis of time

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
  latency: chartOf(t('Time of a send in ms'), {sendMean: t('mean'), send99: t('99 % below')}),
  disk: {
    title: t('Disk in use, in %'),
    top: 100,
    lines: ({disks = {}}) => Object.entries(disks).map(([node, points]) => [node, points.map(p => p && 100 * p)]),
  },
};

/** The place of the graphs in what a page shows. */
export const graphsHere = () => h('section', {id: 'graphs', 'data-own': true});

const compact = new Intl.NumberFormat(language, {notation: 'compact', maximumSignificantDigits: 3}).format;
/** @type {(millis: number, length?: number) => string} */
const clock = (millis, length = 19) => localTime(millis, length).slice(11);

/** @type {(points: ArrayLike<number | null | undefined>) => number[]} A line cannot show a point between two gaps. */
const alone = points => Array.from(points, (_, i) => i).filter(i =>
  typeof points[i] === 'number' && typeof points[i - 1] !== 'number' && typeof points[i + 1] !== 'number');

/** One chart with its caption, which has the newest values or those under the pointer. */
class Graph {
  /** @param {Chart} chart */
  constructor(chart) {
    this.chart = chart;
    this.values = h('div', {class: 'values'});
    this.canvas = h('div', {class: 'canvas', role: 'img', 'aria-label': chart.title});
    this.element = h('figure', {}, h('figcaption', {}, h('strong', {}, chart.title), this.values), this.canvas);
    /** @type {[string, Points][]} */
    this.lines = [];
    /** @type {FigureHistory['leaderChanges']} */
    this.changes = [];
    /** @type {uPlot | undefined} */
    this.plot = undefined;
    /** The time of the first point. A young history is not squeezed into the end of the axis. */
    this.began = 0;
    this.watch = new ResizeObserver(() => this.plot?.setSize({width: this.canvas.clientWidth, height}));
    this.watch.observe(this.canvas);
  }

  /** @param {FigureHistory} history */
  draw(history) {
    const lines = this.chart.lines(history), {start, step} = history;
    if (lines.length !== this.lines.length) this.plot = void this.plot?.destroy();
    this.lines = lines;
    this.changes = history.leaderChanges;
    const times = (lines[0]?.[1] ?? []).map((_, i) => (start + (i + 1) * step) / 1000); // the end of each step
    this.began = times[history.series.lag.findIndex(point => point !== null)] ?? 0;
    /** @type {uPlot.AlignedData} */
    const data = [times, ...lines.map(([, points]) => points)];
    this.plot ??= new uPlot(this.options(), data, this.canvas);
    this.plot.setData(data);
    this.caption();
  }

  caption() {
    const at = this.plot?.cursor.idx ?? null;
    update(this.values, this.lines.map(([name, points], i) => {
      const value = at === null ? points.at(-1) ?? points.at(-2) ?? null : points[at];
      return h('span', {class: `line${i % 5}`}, name, ' ', h('b', {}, value === null ? '–' : number(value)));
    }), at !== null && this.plot && h('time', {}, clock(this.plot.data[0][at] * 1000)));
  }

  /** @param {string} name of a CSS variable. A canvas needs the color that it has in the theme of the moment. */
  color(name) {
    this.canvas.style.color = `var(--${name})`;
    return getComputedStyle(this.canvas).color;
  }

  /** @returns {uPlot.Options} */
  options() {
    const grid = {stroke: () => this.color('line'), width: 1};
    const axis = {stroke: () => this.color('muted'), font: '11px system-ui, sans-serif', grid, ticks: {show: false}};
    return {
      width: this.canvas.clientWidth,
      height,
      padding: [8, 18, 0, 0],
      legend: {show: false},
      cursor: {y: false, drag: {x: false, y: false}, sync: {key: 'page'}},
      scales: {
        x: {range: (_, first, last) => [Math.max(first, Math.min(this.began, last - (last - first) / 12)), last]},
        y: {range: (_, __, most) => [0, this.chart.top ?? (1.1 * most || 1)]},
      },
      axes: [
        {...axis, size: 24, space: 55, incrs: ticks, values: (_, times) => times.map(at => clock(at * 1000, 16))},
        {...axis, size: 46, space: 28, values: (_, values) => values.map(value => compact(value))},
      ],
      series: [{}, ...this.lines.map((_, i) => {
        const stroke = () => this.color(`line${i % 5}`);
        /** @type {uPlot.Series.Points} */
        const points = {show: false, size: 4, fill: stroke, filter: (plot, n) => alone(plot.data[n])};
        return {stroke, width: 1.5, points};
      })],
      hooks: {setCursor: [() => this.caption()], draw: [plot => this.markChanges(plot)]},
    };
  }

  /** @param {uPlot} plot */
  markChanges(plot) {
    const {ctx, bbox} = plot;
    ctx.save();
    ctx.strokeStyle = this.color('warn');
    ctx.lineWidth = devicePixelRatio;
    ctx.setLineDash([4 * devicePixelRatio, 3 * devicePixelRatio]);
    ctx.beginPath();
    for (const {at} of this.changes) {
      const x = Math.round(Math.min(Math.max(plot.valToPos(at / 1000, 'x', true), bbox.left), bbox.left + bbox.width));
      ctx.moveTo(x + 0.5, bbox.top);
      ctx.lineTo(x + 0.5, bbox.top + bbox.height);
    }
    ctx.stroke();
    ctx.restore();
  }

  close() {
    this.watch.disconnect();
    this.plot?.destroy();
  }
}

/** @param {FigureHistory} history */
function remarks({leaderChanges, leftOut, series}) {
  const changes = leaderChanges.slice(-listedChanges).map(({at, leader}) => `${clock(at)} ${leader}`).join(', ');
  return [
    leftOut ? muted(t('The node keeps graphs only for the busiest topics and groups.')) :
      series.lag.every(point => point === null) && muted(t('The first points appear within half a minute.')),
    changes && h('p', {class: 'muted changes'},
      t('Leader changes: {changes}', {changes: (leaderChanges.length > listedChanges ? '…, ' : '') + changes})),
  ];
}

/** @type {(about: {topic?: string, group?: string}, ...wanted: Chart[]) => Graphs} */
export function graphsOf(about, ...wanted) {
  const graphs = wanted.map(chart => new Graph(chart));
  const spans = h('div', {class: 'spans'}), notes = h('div', {});
  const element = h('div', {}, h('div', {class: 'title'}, h('h2', {}, t('History')), spans),
    h('div', {class: 'graphs'}, graphs.map(graph => graph.element)), notes);
  /** @type {FigureHistory | undefined} */
  let history;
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
    history = answer;
    update(notes, remarks(answer));
    graphs.forEach(graph => graph.draw(answer));
  }

  return {
    refresh() {
      const slot = document.getElementById('graphs');
      if (!slot) return;
      if (element.parentNode !== slot) slot.replaceChildren(element);
      if (performance.now() - loadedAt > loadMillis) load(localStorage.getItem('span') === 'day' ? 'day' : 'hour');
      graphs.forEach(graph => history && graph.draw(history));
    },
    close() {
      loads++;
      graphs.forEach(graph => graph.close());
    },
  };
}
