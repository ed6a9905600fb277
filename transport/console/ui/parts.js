// The parts of which pages are made.

import {address, session} from './api.js';
import {h} from './dom.js';

export const href = (path, query) => '#/' + address(path, query);
export const link = (text, path, query) => h('a', {href: href(path, query)}, text);
export const linkButton = (text, path, query) => h('a', {class: 'button', href: href(path, query)}, text);
export const code = text => h('code', {}, text);
export const badge = (text, tone = '') => h('span', {class: 'badge ' + tone}, text);
export const notice = (tone, ...text) => h('p', {class: 'notice ' + tone}, text);
export const section = (title, ...content) => h('section', {}, h('h2', {}, title), content);
export const empty = (title, ...text) => h('div', {class: 'empty'}, h('strong', {}, title), h('p', {}, text));

// figures shows [name, value, tone] as cards, facts shows [name, value] as a list.
export const figures = (...list) => h('dl', {class: 'figures'},
  list.map(([name, value, tone]) => h('div', {class: tone}, h('dt', {}, name), h('dd', {}, value))));
export const facts = list => h('dl', {class: 'facts'},
  list.filter(Boolean).map(([name, value]) => [h('dt', {}, name), h('dd', {}, value)]));

// table takes columns as [title, function of a row, class].
export function table(name, rows, ...columns) {
  columns = columns.filter(Boolean);
  return h('div', {class: 'table'}, h('table', {'aria-label': name},
    h('thead', {}, h('tr', {}, columns.map(([title, , kind]) => h('th', {scope: 'col', class: kind}, title)))),
    h('tbody', {}, rows.map(row => h('tr', {},
      columns.map(([title, cell, kind]) => h('td', {class: kind, 'data-title': title}, cell(row))))))));
}

// brokerColumn is a column only where rows are of several broker groups.
export const brokerColumn = rows => rows.some(row => row.broker !== rows[0].broker) && ['Broker', row => row.broker];

// pager links to the first and the next page of the list that a parameter of the place belongs to.
export function pager({path, query}, next, parameter = 'after') {
  return h('div', {class: 'buttons'},
    query[parameter] && linkButton('First page', path, {...query, [parameter]: ''}),
    next && linkButton('Next page', path, {...query, [parameter]: next}));
}

// pagedTable is a table of rows that have all been loaded, and may be thousands.
export function pagedTable(place, name, rows, ...columns) {
  const parameter = name.toLowerCase(), from = Number(place.query[parameter]) || 0, to = from + 100;
  return [table(name, rows.slice(from, to), ...columns), pager(place, to < rows.length && to, parameter)];
}

export const field = (title, attributes, hint) => h('label', {}, title,
  h('input', {autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...attributes}),
  hint && h('small', {}, hint));
export const checkbox = (title, attributes) =>
  h('label', {class: 'check'}, h('input', {type: 'checkbox', value: 'true', ...attributes}), title);
export const choice = (title, attributes, options) =>
  h('label', {}, title, h('select', attributes, options.map(([value, text]) => h('option', {value}, text))));
export const valuesOf = form => Object.fromEntries([...new FormData(form)].map(([name, text]) => [name, text.trim()]));

export const mayOperate = () => session.right === 'operate';

// howToOperate tells a visitor who may not read messages or make changes how to get the right.
export const howToOperate = () => session.tokens ? 'Sign in to read messages and make changes.' :
  'To read messages and make changes, open the console at localhost on the node’s machine or through an SSH tunnel.';

// action is the button of a change.
export const action = (text, onclick, possible = true) =>
  h('button', {class: 'primary', onclick, disabled: !mayOperate() || !possible, title: !mayOperate() && howToOperate()},
    text);
