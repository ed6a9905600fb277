// Writes numbers and times for people.

import {counted, language, t} from './text.js';

const plain = new Intl.NumberFormat(language, {maximumFractionDigits: 1});
const small = new Intl.NumberFormat(language, {maximumSignificantDigits: 2});

/** @type {(n: Whole) => string} A rate that is not 0 is never shown as 0. */
export const number = n => (n > 0 && n < 1 ? small : plain).format(n);

/** @type {(a: Whole, b: Whole) => bigint} */
export const difference = (a, b) => BigInt(a) - BigInt(b);

/** @param {Whole} count */
export function bytes(count) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];
  const power = Math.floor(Math.log2(Math.max(Number(count), 1)) / 10);
  return `${number(Number(count) / 1024 ** power)} ${units[power]}`;
}

/** @param {number} millis */
export function duration(millis) {
  const s = Math.floor(millis / 1000), min = Math.floor(s / 60), h = Math.floor(min / 60);
  if (s < 1) return t('{ms} ms', {ms: Math.round(millis)});
  if (min < 1) return t('{s} s', {s});
  if (h < 1) return t('{min} min {s} s', {min, s: s % 60});
  return h < 24 ? t('{h} h {min} min', {h, min: min % 60}) : t('{d} d {h} h', {d: Math.floor(h / 24), h: h % 24});
}

const dayMillis = 24 * 3600 * 1000;

/** @type {(millis: number) => string} A duration that somebody has set, which is often a number of days. */
export const period = millis =>
  millis % dayMillis === 0 ? counted(millis / dayMillis, '{n} day', '{n} days') : duration(millis);

/**
 * A time in the browser's zone, as an input element takes it, and '' for none.
 * @param {string | number | undefined} value
 */
export function localTime(value, length = 19) {
  const date = new Date(value || NaN), millis = date.getTime() - date.getTimezoneOffset() * 60000;
  return isNaN(millis) ? '' : new Date(millis).toISOString().slice(0, length);
}

/** @type {(local: string | undefined) => string | undefined} The value of an input element as the API takes it. */
export const universalTime = local => local && new Date(local).toISOString();

/** @param {string | number | undefined} value */
export const time = value => localTime(value, 23).replace('T', ' ') || '–';

/** @param {boolean | undefined} value */
export const yesNo = value => value ? t('yes') : t('no');
