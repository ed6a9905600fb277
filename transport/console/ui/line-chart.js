// A chart of lines over time, in SVG. console.css has its colors, so it follows the theme without being drawn again.

import {h, svg, update} from './dom.js';
import {localTime, number} from './format.js';
import {language} from './text.js';

// All lengths are in CSS pixels. The lines stay within the edges, and the labels of the axes are outside them.
const height = 130;
const edge = {top: 8, bottom: height - 24, left: 46};
const rightMargin = 18;
const timeSpacing = 55, valueSpacing = 28; // at least, between two labels

const minute = 60000;
const minutesBetweenLabels = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720];
const colors = 5; // the classes line0 to line4

const compact = new Intl.NumberFormat(language, {notation: 'compact', maximumSignificantDigits: 3}).format;
/** @type {(millis: number, length?: number) => string} */
export const clock = (millis, length = 19) => localTime(millis, length).slice(11);

/**
 * @typedef {object} Plot is what a chart shows
 * @property {number[]} times of the points in milliseconds: at least two, at equal distances
 * @property {[string, Points][]} lines the name and the points of each; none is negative, and null is a gap
 * @property {number[]} marks the times that get a dashed line
 * @property {number} [top] of the axis of values; without it the axis ends a little above the highest point
 */

/**
 * @typedef {object} Scale says where things are drawn
 * @property {(time: number) => number} x puts a time outside the axis at its nearer end
 * @property {(value: number) => number} y
 * @property {number} top the highest value
 * @property {number} right the edge
 */

/** @type {(plot: Plot, right: number) => Scale} */
function scaleOf({times, lines, top: fixed}, right) {
  const top = fixed ?? (1.1 * Math.max(0, ...lines.flatMap(([, points]) => points.map(point => point ?? 0))) || 1);
  const first = times[0], span = times[times.length - 1] - first;
  return {
    x: time => edge.left + (right - edge.left) * Math.min(Math.max((time - first) / span, 0), 1),
    y: value => edge.bottom - (edge.bottom - edge.top) * value / top,
    top,
    right,
  };
}

/** @type {(top: number) => number[]} Returns as many round values from 0 to the top as there is room for. */
function roundValues(top) {
  const least = top * valueSpacing / (edge.bottom - edge.top), power = 10 ** Math.floor(Math.log10(least));
  const step = power * ([1, 2, 2.5, 5].find(factor => power * factor >= least) ?? 10);
  return Array.from({length: Math.floor(top / step) + 1}, (_, i) => i * step);
}

/**
 * Returns as many round times as there is room for. They are round on the browser's clock, whose distance from UTC
 * need not be whole hours and can change within the span.
 * @type {(times: number[], width: number) => number[]}
 */
function roundTimes(times, width) {
  const first = times[0], last = times[times.length - 1], least = (last - first) / minute * timeSpacing / width;
  const step = minutesBetweenLabels.find(minutes => minutes >= least) ?? 24 * 60;
  const round = [];
  for (let time = Math.ceil(first / minute) * minute; time <= last; time += minute) {
    const date = new Date(time);
    if ((60 * date.getHours() + date.getMinutes()) % step === 0) round.push(time);
  }
  return round;
}

/** @type {(position: number) => number} A thin line is sharp in the middle of a pixel. */
const sharp = position => Math.floor(position) + .5;

/** @type {(kind: string, x: number) => SVGElement} */
const upright = (kind, x) => svg('line', {class: kind, x1: sharp(x), x2: sharp(x), y1: edge.top, y2: edge.bottom});

/** @type {(plot: Plot, scale: Scale) => Child} */
const axes = ({times}, {x, y, top, right}) => [
  svg('g', {class: 'time-axis'}, roundTimes(times, right - edge.left).map(time => [
    upright('grid', x(time)),
    svg('text', {x: x(time), y: edge.bottom + 14}, clock(time, 16)),
  ])),
  svg('g', {class: 'value-axis'}, roundValues(top).map(value => [
    svg('line', {class: 'grid', x1: edge.left, x2: right, y1: sharp(y(value)), y2: sharp(y(value))}),
    svg('text', {x: edge.left - 5, y: y(value) + 4}, compact(value)),
  ])),
];

/** @type {(points: Points, times: number[], scale: Scale) => Child} A point between two gaps is drawn as a dot. */
function line(points, times, {x, y}) {
  /** @param {number} i */
  const known = i => typeof points[i] === 'number';
  const d = points.map((value, i) =>
    value === null ? '' : `${known(i - 1) ? 'L' : 'M'}${x(times[i]).toFixed(1)} ${y(value).toFixed(1)}`).join('');
  return [
    svg('path', {d}),
    points.map((value, i) =>
      value !== null && !known(i - 1) && !known(i + 1) && svg('circle', {cx: x(times[i]), cy: y(value), r: 2})),
  ];
}

/** @type {(plot: Plot, scale: Scale, at: number) => Child} */
const cursor = ({times, lines}, {x, y}, at) => [
  upright('cursor', x(times[at])),
  lines.map(([, {[at]: value}], i) =>
    value !== null && svg('circle', {class: `line${i % colors}`, cx: x(times[at]), cy: y(value), r: 3})),
];

/**
 * Names the lines, with their values at a point or else with their newest. The last step may not be measured yet.
 * @type {(plot: Plot, at: number | null) => Child}
 */
const legend = ({times, lines}, at) => [
  lines.map(([name, points], i) => {
    const value = at === null ? points.at(-1) ?? points.at(-2) ?? null : points[at];
    return h('span', {class: `line${i % colors}`}, name, ' ', h('b', {}, value === null ? '–' : number(value)));
  }),
  at !== null && h('time', {}, clock(times[at])),
];

/** A chart with its title and legend. It is as wide as its place, and must be closed. */
export class LineChart {
  /** @type {Plot | undefined} */
  #plot;
  /** @type {Scale | undefined} */
  #scale;
  /** @type {number | null} */
  #pointer = null;
  #legend = h('div', {class: 'values'});
  #drawing = svg('g', {});
  #cursor = svg('g', {});
  /** @type {HTMLElement} */
  #area;
  #resizes = new ResizeObserver(() => this.#draw());

  /**
   * @param {string} title
   * @param {(pointer: number | null) => void} onPoint is told where the pointer is, in the form that point takes
   */
  constructor(title, onPoint) {
    // These are events of the mouse because a tap causes them too, and then the values stay until the next tap.
    this.#area = h('div', {
      'class': 'chart', 'role': 'img', 'aria-label': title,
      'onmousemove': event => onPoint(this.#pointerOf(event)), 'onmouseleave': () => onPoint(null),
    }, svg('svg', {width: '100%', height}, this.#drawing, this.#cursor));
    this.element = h('figure', {}, h('figcaption', {}, h('strong', {}, title), this.#legend), this.#area);
    this.#resizes.observe(this.#area);
  }

  /** @param {Plot} plot */
  show(plot) {
    this.#plot = plot;
    this.#draw();
  }

  /**
   * Shows the values of the point that is nearest to the pointer.
   * @param {number | null} pointer from 0 to 1 along the axis of time, or null for the newest values
   */
  point(pointer) {
    this.#pointer = pointer;
    const plot = this.#plot, scale = this.#scale;
    if (!plot || !scale) return;
    const at = pointer === null ? null : Math.round(pointer * (plot.times.length - 1));
    update(this.#legend, legend(plot, at));
    update(this.#cursor, at !== null && cursor(plot, scale, at));
  }

  close() {
    this.#resizes.disconnect();
  }

  #draw() {
    const plot = this.#plot, right = this.#area.clientWidth - rightMargin;
    if (!plot || right <= edge.left) return; // it is drawn when it has a place on the page
    const scale = this.#scale = scaleOf(plot, right);
    update(this.#drawing, axes(plot, scale),
      plot.lines.map(([, points], i) => svg('g', {class: `line${i % colors}`}, line(points, plot.times, scale))),
      plot.marks.map(time => upright('mark', scale.x(time))));
    this.point(this.#pointer);
  }

  /** @param {MouseEvent} event */
  #pointerOf({clientX}) {
    const {left, width} = this.#area.getBoundingClientRect();
    const pointer = (clientX - left - edge.left) / (width - rightMargin - edge.left);
    return pointer >= 0 && pointer <= 1 ? pointer : null;
  }
}
