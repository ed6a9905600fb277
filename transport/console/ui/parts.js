// The parts of which pages are made.

import {address, session} from './api.js';
import {h} from './dom.js';
import {t} from './text.js';

/** @type {(path: string[], query?: Query) => string} */
export const href = (path, query) => '#/' + address(path, query);
/** @type {(text: Child, path: string[], query?: Query) => Child} */
export const link = (text, path, query) => h('a', {href: href(path, query)}, text);
/** @type {(text: Child, path: string[], query?: Query) => Child} */
export const linkButton = (text, path, query) => h('a', {class: 'button', href: href(path, query)}, text);
/** @type {(row: {topic: string}) => Child} */
export const topicLink = ({topic}) => link(topic, ['topics', topic]);
/** @type {(row: {group: string}) => Child} */
export const groupLink = ({group}) => link(group, ['groups', group]);
/** @param {Child} text */
export const code = text => h('code', {}, text);
/** @param {Child} text */
export const badge = (text, tone = '') => h('span', {class: 'badge ' + tone}, text);
/** @type {(tone: string, ...text: Child[]) => Child} */
export const notice = (tone, ...text) => h('p', {class: 'notice ' + tone}, text);
/** @param {Child[]} text */
export const muted = (...text) => h('p', {class: 'muted'}, text);
/** @type {(title: string, ...content: Child[]) => Child} */
export const section = (title, ...content) => h('section', {}, h('h2', {}, title), content);
/** @type {(title: string, ...text: Child[]) => Child} */
export const empty = (title, ...text) => h('div', {class: 'empty'}, h('strong', {}, title), h('p', {}, text));

/** @type {<T>(list: (T | false | undefined)[]) => T[]} */
const given = list => list.flatMap(entry => entry ? [entry] : []);

/** @type {(...list: ([string, Child, (string | false)?] | false)[]) => Child} Shows name, value and tone as cards. */
export const figures = (...list) => h('dl', {class: 'figures'},
  given(list).map(([name, value, tone]) => h('div', {class: tone}, h('dt', {}, name), h('dd', {}, value))));

/** @type {(list: ([string, Child] | false | undefined)[]) => Child} */
export const facts = list => h('dl', {class: 'facts'},
  given(list).map(([name, value]) => [h('dt', {}, name), h('dd', {}, value)]));

/** @type {<T>(name: string, rows: T[], ...columns: (Column<NoInfer<T>> | false)[]) => Child} */
export function table(name, rows, ...wanted) {
  const columns = given(wanted);
  const head = columns.map(([title, , kind, order]) =>
    h('th', {scope: 'col', class: kind, 'aria-sort': order?.active && 'descending'},
      order ? h('a', {href: order.href}, title) : title));
  return h('div', {class: 'table'}, h('table', {'aria-label': name},
    h('thead', {}, h('tr', {}, head)),
    h('tbody', {}, rows.map(row => h('tr', {},
      columns.map(([title, cell, kind]) => h('td', {class: kind, 'data-title': title}, cell(row))))))));
}

/** @type {(rows: {broker: string}[]) => Column<{broker: string}> | false} A column only for several broker groups. */
export const brokerColumn = rows => rows.some(row => row.broker !== rows[0].broker) && [t('Broker'), row => row.broker];

/**
 * Links to the first and the next page of the list that a parameter of the place belongs to.
 * @type {(place: Place, next?: string | number | false, parameter?: string) => Child}
 */
export function pager({path, query}, next, parameter = 'after') {
  return h('div', {class: 'buttons'},
    query[parameter] && linkButton(t('First page'), path, {...query, [parameter]: ''}),
    next && linkButton(t('Next page'), path, {...query, [parameter]: next}));
}

/**
 * A section with a table of rows that have all been loaded, and may be thousands. none is shown for an empty one.
 * @type {<T>(place: Place, about: {title: string, parameter: string, none?: Child}, rows: T[],
 *   ...columns: (Column<NoInfer<T>> | false)[]) => Child}
 */
export function tableSection(place, {title, parameter, none}, rows, ...columns) {
  if (rows.length === 0) return none && section(title, none);
  const from = Number(place.query[parameter]) || 0, to = from + 100;
  return section(title, table(title, rows.slice(from, to), ...columns),
    pager(place, to < rows.length && to, parameter));
}

/** @type {(title: string, attributes: Attributes, hint?: string) => HTMLElement} */
export const field = (title, attributes, hint) => h('label', {}, title,
  h('input', {autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes}),
  hint && h('small', {}, hint));

/** @type {(title: string, attributes: Attributes) => Child} */
export const checkbox = (title, attributes) =>
  h('label', {class: 'check'}, h('input', {type: 'checkbox', value: 'true', ...attributes}), title);

/** @type {(title: string, attributes: Attributes, options: string[][], chosen?: string) => Child} */
export const choice = (title, attributes, options, chosen) => h('label', {}, title,
  h('select', attributes, options.map(([value, text]) => h('option', {value, selected: value === chosen}, text))));

/** @type {(form: HTMLFormElement) => Values} */
export const valuesOf = form =>
  Object.fromEntries([...new FormData(form)].map(([name, text]) => [name, String(text).trim()]));

export const mayOperate = () => session.right === 'operate' || session.right === 'administer';

/** Tells a visitor why he may not read messages or make a change. */
export function whyNot() {
  if (session.user) return t('Your permissions do not allow this.');
  return session.tokens ? t('Sign in to read messages and make changes.') :
    t('To read messages and make changes, open the console at localhost on its machine or through an SSH tunnel.');
}

/**
 * The button of a change. kind is its class.
 * @type {(text: string, onclick: () => void, may?: boolean, more?: {possible?: boolean, kind?: string}) => Child}
 */
export const action = (text, onclick, may, {possible = true, kind} = {}) =>
  h('button', {class: kind, onclick, disabled: !may || !possible, title: !may && whyNot()}, text);
