// The messages that a group has begun and not finished, and releasing one or making it a dead letter.

import {allowed, get, post} from './api.js';
import {openDialog} from './dialog.js';
import {h} from './dom.js';
import {number, time} from './format.js';
import {filterForm} from './list.js';
import {action, badge, empty, field, link, linkButton, notice, table, topicLink} from './parts.js';
import {shortened} from './search.js';
import {t} from './text.js';

/** @type {Record<string, [string, string]>} */
const states = {'in flight': [t('in flight'), ''], retrying: [t('retrying'), 'warn'], waiting: [t('waiting'), '']};

const pulledNotice = () => notice('',
  t('Of a queue that is pulled in order, the cluster knows only the first uncommitted message.'), ' ',
  t('If the listener takes batches or hangs, a later message may be the cause. Check the log of the consumer.'));

/** @type {(place: Place) => Page<[InFlightPage, Allowed]>} */
export const inFlightPage = ({path, query}) => ({
  title: t('In-flight messages of {name}', {name: path[1]}),
  form: filterForm({path, query: {client: query.client}},
    field(t('Client'), {name: 'client', type: 'search', value: query.client})),
  load: () => Promise.all([get(path, {client: query.client, from: query.from}), allowed({group: path[1]})]),
  actions: ([{group, messages}, may]) => [
    query.client && action(t('Release all of this client'), () => release(group, {client: query.client}),
      may.reset, {possible: messages.some(m => !m.pulled)}),
  ],
  show: ([{group, messages, next}, may]) => [
    messages.some(m => m.pulled) && pulledNotice(),
    messages.length === 0 ? empty(t('No message is popped, or blocks a queue that is pulled in order')) :
      table(t('In-flight messages'), messages,
        [t('Stored'), m => link(time(m.storedMillis), ['messages', m.id])],
        [t('Topic'), topicLink],
        [t('Keys'), m => shortened(m.keys)],
        [t('Message group'), m => shortened(m.messageGroup)],
        [t('State'), m => badge(...states[m.state] ?? [m.state])],
        [t('Client'), m => m.client && link(m.client, path, {client: m.client})],
        [t('Attempt'), m => m.attempt || '–', 'number'],
        [t('Deadline'), m => m.deadlineMillis ? time(m.deadlineMillis) : '–'],
        [t('Behind it'), m => [number(m.behind), m.moreBehind && '+'], 'number'],
        ['', m => [
          action(t('Release'), () => release(group, {id: m.id}), may.reset,
            {possible: !m.pulled && m.state !== 'waiting'}), ' ',
          action(t('Dead letter'), () => deadLetter(group, m), may.reset, {kind: 'bad'}),
        ], 'number wide']),
    next && linkButton(t('Later messages'), path, {client: query.client, from: next}),
  ],
});

/** @type {(group: string, which: {id?: string, client?: string}) => void} */
function release(group, which) {
  openDialog({
    title: t('Release'),
    content: h('p', {}, t('Released messages are redelivered now, and use no attempt. Their consumer is not stopped.')),
    confirm: t('Release now'),
    async submit() {
      /** @type {{released: number}} */
      const {released} = await post(['groups', group, 'release'], which);
      return t('Released messages: {n}', {n: released});
    },
  });
}

/** @type {(group: string, message: InFlightMessage) => void} */
function deadLetter(group, {id, uniqueKey, pulled}) {
  openDialog({
    title: t('Dead letter'),
    content: [h('p', {}, t('{name} goes on without message {id}. If it is resent, it comes out of order.',
      {name: group, id: uniqueKey})), pulled && pulledNotice()],
    confirm: t('Move to the dead letters'),
    kind: 'primary bad',
    async submit() {
      await post(['groups', group, 'dead-letter'], {id});
      return t('The message is a dead letter.');
    },
  });
}
