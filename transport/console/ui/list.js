// A page that lists names. The node filters and pages, so the size of the cluster does not matter to the browser.

import {get} from './api.js';
import {h} from './dom.js';
import {checkbox, empty, field, href, pager, valuesOf} from './parts.js';

const typingMillis = 120;

// listPage: show makes the table, none what stands for an empty list, and all is the text of a checkbox.
export function listPage(place, {title, actions, all, none, show}) {
  let typing;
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
  let shownAt = location.hash;
  const form = h('form', {class: 'bar', role: 'search', oninput, onsubmit: event => event.preventDefault()},
    field('', {
      type: 'search', name: 'match', value: place.query.match, placeholder: 'Filter by name (press /)',
      'aria-label': 'Filter by name',
    }),
    all && checkbox(all, {name: 'all', checked: place.query.all === 'true'}));
  return {
    title, form, actions,
    load: () => get(place.path, place.query),
    show({items, next}) {
      if (items.length > 0) return [show(items), pager(place, next)];
      if (place.query.after) return [empty('End of the list'), pager(place)];
      return place.query.match ? empty('No match', `No name contains “${place.query.match}”.`) : none();
    },
  };
}
