// A page that lists names. The node filters, sorts and pages, so the size of the cluster does not matter here.

import {get} from './api.js';
import {h} from './dom.js';
import {checkbox, choice, empty, field, href, pager, valuesOf} from './parts.js';
import {t} from './text.js';

const typingMillis = 120;

/**
 * A form whose values become the query of the place while they are typed.
 * @type {(place: Place, ...fields: Child[]) => HTMLFormElement}
 */
export function filterForm(place, ...fields) {
  let typing = 0, shownAt = location.hash;
  const oninput = () => {
    clearTimeout(typing);
    typing = setTimeout(() => {
      if (!form.isConnected || location.hash !== shownAt) return;
      place.query = valuesOf(form);
      history.replaceState(null, '', href(place.path, place.query));
      shownAt = location.hash;
      dispatchEvent(new Event('outdated'));
    }, typingMillis);
  };
  const form = h('form', {class: 'bar', role: 'search', oninput, onsubmit: event => event.preventDefault()}, fields);
  return form;
}

/**
 * @template T
 * @param {Place} place
 * @param {object} list
 * @param {string} list.title
 * @param {(items: T[], sortable: (order: string, cell: (row: T) => Child) => Column<T>) => Child} list.show
 * @param {() => Child} list.none stands for an empty list
 * @param {string} [list.all] is the text of the checkbox that includes the broker's own
 * @param {Values} [list.orders] are the titles of the figures by which the node can sort
 * @param {() => Child} [list.actions]
 * @returns {Page<List<T>>}
 */
export function listPage(place, {title, actions, all, none, show, orders}) {
  /** @type {(order: string, cell: (row: T) => Child) => Column<T>} */
  const sortable = (order, cell) => {
    const active = place.query.sort === order;
    const target = href(place.path, {...place.query, after: '', sort: active ? '' : order});
    return [orders?.[order] ?? order, cell, 'number', {href: target, active}];
  };
  const byFigure = Object.entries(orders ?? {}).map(([order, name]) => [order, t('Sort by: {name}', {name})]);
  return {
    title,
    actions,
    form: filterForm(place,
      field('', {
        type: 'search', name: 'match', value: place.query.match, placeholder: t('Filter by name (press /)'),
        'aria-label': t('Filter by name'),
      }),
      orders && choice('', {name: 'sort', 'aria-label': t('Order')},
        [['', t('Sort by: {name}', {name: t('Name')})], ...byFigure], place.query.sort),
      all && checkbox(all, {name: 'all', checked: place.query.all === 'true'})),
    load: () => get(place.path, place.query),
    show({items, next}) {
      const {after, match} = place.query;
      if (items.length > 0) return [show(items, sortable), pager(place, next)];
      if (after || next) return [empty(next ? t('Nothing on this page') : t('End of the list')), pager(place, next)];
      return match ? empty(t('No match'), t('No name contains “{match}”.', {match})) : none();
    },
  };
}
