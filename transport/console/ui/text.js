// The console's texts in the browser's language. They are written in English, as one literal each; chinese.js has the
// translations by their English text. {name} stands for a value.

import {chinese} from './chinese.js';

/** The first of the browser's languages that the console has. */
export const language = navigator.languages.find(tag => /^(en|zh)\b/i.test(tag))?.match(/^zh/i) ? 'zh-CN' : 'en';

const numbers = new Intl.NumberFormat(language, {maximumFractionDigits: 1});

/**
 * Translates a text whose values may be elements.
 * @param {string} text
 * @param {Record<string, Child>} values
 * @returns {Child[]}
 */
export function rich(text, values) {
  const translated = language === 'en' ? text : chinese[text] ?? text;
  return translated.split(/\{(\w+)\}/).map((part, i) => i % 2 === 0 ? part : values[part]);
}

/** @type {(text: string, values?: Record<string, string | number | undefined>) => string} */
export const t = (text, values = {}) => rich(text, values).join('');

/**
 * Translates a text about {n} things. Chinese has one form, which is found by the plural.
 * @type {(n: Whole, singular: string, plural: string) => string}
 */
export const counted = (n, singular, plural) =>
  t(language === 'en' && Number(n) === 1 ? singular : plural, {n: numbers.format(n)});
