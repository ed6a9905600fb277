// Follows the newest messages of a topic.

import {allowed, get} from './api.js';
import {h} from './dom.js';
import {number} from './format.js';
import {filterForm} from './list.js';
import {empty, field, muted} from './parts.js';
import {messageTable} from './search.js';
import {sendAction} from './send.js';
import {t} from './text.js';

const shownMessages = 100;

/**
 * @typedef {object} Followed is what was found with one filter
 * @property {Values} filter
 * @property {Message[]} messages newest first
 * @property {number} searched
 * @property {string} [next]
 * @property {boolean} [missed] says that messages arrived faster than they were read
 */

/** @type {(place: Place) => Page<[Followed, Allowed]>} */
export function livePage(place) {
  const topic = place.path[1];
  /** @type {Followed | undefined} */
  let followed;
  let paused = false;

  async function follow() {
    if (followed?.filter !== place.query) followed = {filter: place.query, messages: [], searched: 0};
    const mine = followed, after = mine.next;
    if (paused && after) return mine;
    /** @type {Newest} */
    const found = await get(['topics', topic, 'newest'], {...mine.filter, after, limit: shownMessages});
    if (mine.next !== after) return mine; // another load was quicker
    const fresh = new Set(found.items.map(m => m.id));
    mine.messages = [...found.items, ...mine.messages.filter(m => !fresh.has(m.id))].slice(0, shownMessages);
    mine.missed ||= Boolean(after) && found.skipped;
    mine.searched += found.searched;
    mine.next = found.next;
    return mine;
  }

  function toggle() {
    paused = !paused;
    dispatchEvent(new Event('outdated'));
  }

  /** @type {(title: string, name: string) => Child} */
  const filter = (title, name) => field(title, {name, type: 'search', value: place.query[name]});
  return {
    title: t('Live messages'),
    form: filterForm(place, filter(t('Text in the body'), 'text'), filter(t('Tag'), 'tag'), filter(t('Key'), 'key')),
    load: () => Promise.all([follow(), allowed({topic})]),
    actions: ([, may]) => [h('button', {onclick: toggle}, paused ? t('Resume') : t('Pause')), sendAction(topic, may)],
    show: ([{messages, searched, missed}]) => [
      muted(paused ? t('Paused.') : t('New messages appear at the top.'), ' ',
        t('Messages searched: {searched}.', {searched: number(searched)}), ' ',
        missed && t('Some were skipped, because too many arrived at once.')),
      messages.length === 0 ? empty(t('Waiting for messages')) :
        messageTable(messages, [t('Queue'), m => m.queue, 'number']),
    ],
  };
}
