// Finds messages by id, key, time, tag or text, and lists those of a queue.

import {get} from './api.js';
import {textOf} from './body.js';
import {h, update} from './dom.js';
import {localTime, number, time, universalTime} from './format.js';
import {badge, code, empty, field, href, link, muted, notice, pager, table, valuesOf} from './parts.js';
import {t} from './text.js';

const maxByKey = 64; // the API's

/** @param {string | undefined} text */
export const shortened = text => text?.replace(/^(.{24}).{2,}$/su, '$1…');

/** @type {(messages: Message[], ...columns: Column<Message>[]) => Child} Further columns follow the time. */
export const messageTable = (messages, ...columns) => table(t('Messages'), messages,
  [t('Stored'), m => link(time(m.stored), ['messages', m.id])],
  ...columns,
  [t('Offset'), m => number(m.offset), 'number'],
  [t('Tag'), m => shortened(m.tag)],
  [t('Keys'), m => shortened(m.keys)],
  [t('Body'), m => textOf(m) === null ? badge(t('binary')) : code(textOf(m)), 'wide']);

/** @type {(place: Place) => Page<List<Message> | null>} */
export const searchPage = place => ({
  title: t('Messages'),
  once: true,
  form: searchForms(place.query),
  load: () => place.query.topic ? get(place.path, place.query) : null,
  show(found) {
    if (!found) {
      return empty(t('Find a message'), t('Enter a topic, with a key or times if you know them, or a message id.'));
    }
    const {key, queue, tag, text} = place.query;
    const amongNewest = key && (tag || text) &&
      notice('', t('Only the newest {n} messages with this key are searched. Set “To” to search older messages.',
        {n: maxByKey}));
    if (found.items.length === 0) {
      const none = found.next ? empty(t('Nothing on this page'), t('The next page continues the search.')) :
        empty(t('No message found'), t('A key must match exactly. Old messages expire.'));
      return [amongNewest, none, pager(place, found.next)];
    }
    return [
      amongNewest || key && found.items.length === maxByKey &&
        notice('', t('These are the newest {n} messages with this key. Set “To” to find older ones.', {n: maxByKey})),
      muted(queue ? t('Queue {queue}, newest first', {queue}) : t('Oldest first')),
      messageTable(found.items, [t('Queue'), m => m.queue, 'number']),
      pager(place, found.next),
    ];
  },
});

/** @param {Values} query */
function searchForms(query) {
  const names = h('datalist', {id: 'topic-names'});
  /** @param {{target: HTMLInputElement}} event */
  async function suggest({target}) {
    const match = target.value;
    const asked = /** @type {Promise<List<TopicSummary>>} */ (get(['topics'], {match, limit: 12}));
    const found = await asked.catch(() => null);
    if (found && match === target.value) update(names, found.items.map(({topic}) => h('option', {value: topic})));
  }
  /** @type {(destination: (values: Values) => string) => (event: Event & {target: HTMLFormElement}) => void} */
  const go = destination => event => {
    event.preventDefault();
    const hash = destination(valuesOf(event.target));
    if (hash === location.hash) dispatchEvent(new Event('outdated'));
    location.hash = hash;
  };
  /** @type {(title: string, name: string) => Child} */
  const timeField = (title, name) =>
    field(title, {name, type: 'datetime-local', step: 1, value: localTime(query[name])});
  const search = go(v => href(['messages'], {...v, from: universalTime(v.from), to: universalTime(v.to)}));
  const byTopic = h('form', {class: 'bar', onsubmit: search},
    field(t('Topic'), {name: 'topic', value: query.topic, required: true, list: names.id, oninput: suggest}), names,
    field(t('Key'), {name: 'key', value: query.key}), timeField(t('From'), 'from'), timeField(t('To'), 'to'),
    field(t('Tag'), {name: 'tag', value: query.tag}), field(t('Text in the body'), {name: 'text', value: query.text}),
    h('button', {class: 'primary'}, t('Search')));
  const open = go(v => href(['messages', v.message], {topic: valuesOf(byTopic).topic}));
  return h('div', {role: 'search'}, byTopic, h('form', {class: 'bar', onsubmit: open},
    field(t('Message id'), {name: 'message', required: true, placeholder: t('msgId or offsetMsgId')}),
    h('button', {}, t('Open'))));
}
