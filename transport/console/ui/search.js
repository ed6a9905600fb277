// Finds messages by id, key or time, and lists those of a queue.

import {get} from './api.js';
import {h, update} from './dom.js';
import {localTime, number, time, universalTime} from './format.js';
import {badge, code, empty, field, href, link, notice, pager, table, valuesOf} from './parts.js';

const maxByKey = 64; // the API's

const shortened = text => text?.replace(/^(.{24}).{2,}$/su, '$1…');

// messageTable puts further columns between a message's time and its body.
export const messageTable = (messages, ...columns) => table('Messages', messages,
  ['Stored', m => link(time(m.stored), ['messages', m.id])],
  ...columns,
  ['Offset', m => number(m.offset), 'number'],
  ['Tag', m => shortened(m.tag)],
  ['Keys', m => shortened(m.keys)],
  ['Body', m => m.bodyBase64 ? badge('binary') : code(m.body), 'wide']);

export const searchPage = place => ({
  title: 'Messages',
  once: true,
  form: searchForms(place.query),
  load: () => place.query.topic && get(place.path, place.query),
  show(found) {
    if (!found) return empty('Find a message', 'Enter a topic, with a key or times if you know them, or a message id.');
    if (found.items.length === 0) return empty('No message found', 'A key must match exactly. Old messages expire.');
    const {key, queue} = place.query;
    return [
      key && found.items.length === maxByKey &&
        notice('', `These are the newest ${maxByKey} messages with this key. Set “To” to find older ones.`),
      h('p', {class: 'muted'}, queue ? `Queue ${queue}, newest first` : 'Oldest first'),
      messageTable(found.items, ['Queue', m => m.queue, 'number']),
      pager(place, found.next),
    ];
  },
});

function searchForms(query) {
  const names = h('datalist', {id: 'topic-names'});
  async function suggest({target}) {
    const match = target.value, found = await get(['topics'], {match, limit: 12}).catch(() => null);
    if (found && match === target.value) update(names, found.items.map(t => h('option', {value: t.topic})));
  }
  const go = destination => event => {
    event.preventDefault();
    const hash = destination(valuesOf(event.target));
    if (hash === location.hash) dispatchEvent(new Event('outdated'));
    location.hash = hash;
  };
  const timeField = (title, name) =>
    field(title, {name, type: 'datetime-local', step: 1, value: localTime(query[name])});
  const search = go(v => href(['messages'], {...v, from: universalTime(v.from), to: universalTime(v.to)}));
  const byTopic = h('form', {class: 'bar', onsubmit: search},
    field('Topic', {name: 'topic', value: query.topic, required: true, list: names.id, oninput: suggest}), names,
    field('Key', {name: 'key', value: query.key}), timeField('From', 'from'), timeField('To', 'to'),
    h('button', {class: 'primary'}, 'Search'));
  const open = go(v => href(['messages', v.message], {topic: valuesOf(byTopic).topic}));
  return h('div', {role: 'search'}, byTopic, h('form', {class: 'bar', onsubmit: open},
    field('Message id', {name: 'message', required: true, placeholder: 'msgId or offsetMsgId'}),
    h('button', {}, 'Open')));
}
