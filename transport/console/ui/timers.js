// The timer messages that wait, and recalling one.

import {get, post} from './api.js';
import {openDialog} from './dialog.js';
import {h} from './dom.js';
import {bytes, duration, number, time} from './format.js';
import {filterForm} from './list.js';
import {action, empty, field, figures, link, muted, table, topicLink} from './parts.js';
import {shortened} from './search.js';
import {t} from './text.js';

const shownTimers = 100;

/** @type {(place: Place) => Page<Timers>} */
export const timersPage = place => ({
  title: t('Timers'),
  form: filterForm(place,
    field(t('Topic'), {name: 'topic', type: 'search', value: place.query.topic, placeholder: t('All topics')})),
  load: () => get(['timers'], {topic: place.query.topic, limit: shownTimers}),
  show: ({pending, messages, more}) => [
    figures([t('Pending in all topics'), number(pending)]),
    messages.length === 0 ? empty(t('No timer message waits')) :
      table(t('Timers'), messages,
        [t('Due'), m => link(time(m.dueMillis), ['messages', m.id])],
        [t('Time left'), m => duration(Math.max(m.dueMillis - Date.now(), 0)), 'number'],
        [t('Topic'), topicLink],
        [t('Tag'), m => shortened(m.tag)],
        [t('Keys'), m => shortened(m.keys)],
        [t('Size'), m => bytes(m.size), 'number'],
        ['', m => action(t('Recall'), () => recall(m), m.mayRecall, {kind: 'bad'}), 'number wide']),
    muted(more && t('These are the earliest. Later ones are not listed.'), ' ',
      t('A recalled message counts until its time.')),
  ],
});

/** @param {Timer} timer */
function recall({topic, recallHandle, uniqueKey, dueMillis}) {
  openDialog({
    title: t('Recall a message'),
    content: h('p', {},
      t('Message {id} will not be delivered to {topic} at {time}.', {id: uniqueKey, topic, time: time(dueMillis)})),
    confirm: t('Recall message'),
    kind: 'primary bad',
    async submit() {
      await post(['timers', 'recall'], {topic, recallHandle});
      return t('The message was recalled.');
    },
  });
}
