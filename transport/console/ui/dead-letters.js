// Dead letters: the groups that have some, those of one group, and resending them.

import {allowed, get, post} from './api.js';
import {openDialog} from './dialog.js';
import {h} from './dom.js';
import {difference, number, time} from './format.js';
import {listPage} from './list.js';
import {
  action, badge, empty, field, figures, groupLink, link, linkButton, notice, pager, section, table, topicLink, whyNot,
} from './parts.js';
import {messageTable} from './search.js';
import {counted, rich, t} from './text.js';

/** @param {DeadLetters} letters */
const topicOf = ({group}) => '%DLQ%' + group;
const none = () => empty(t('No dead letters'), t('A message becomes one when its consumers have failed too often.'));

/** @type {(place: Place) => Page<List<DeadLetters>>} */
export const deadLetterQueuesPage = place => listPage(place, {
  title: t('Dead letters'),
  none,
  show: queues => table(t('Dead letters'), queues,
    [t('Group'), d => link(d.group, ['dead-letters', d.group])],
    [t('Waiting'), d => number(d.waiting), 'number'],
    [t('Resent'), d => number(d.resent), 'number'],
    [t('Newest'), d => time(d.lastStored), 'wide']),
});

/** @typedef {DeadLetters & {may: Allowed, brokers: string[], broker: string, found?: List<Message>}} Loaded */

/**
 * Asks for the messages again only when there are others: the node reads their whole bodies.
 * @type {(place: Place) => () => Promise<Loaded>}
 */
function loader(place) {
  /** @type {List<Message> | undefined} */
  let found;
  let known = '';
  return async () => {
    /** @type {[DeadLetters, Allowed]} */
    const [d, may] = await Promise.all([get(place.path), allowed({group: place.path[1]})]);
    const brokers = Object.keys(d.firstWaiting), broker = place.query.broker ?? brokers[0];
    const state = [d.total, d.lastStored, broker, place.query.after, may.readDeadLetters].join();
    if (state !== known || found?.items.length === 0) {
      found = d.total > 0 && may.readDeadLetters ?
        await get(['messages'], {topic: topicOf(d), broker, queue: 0, after: place.query.after}) : undefined;
      known = state;
    }
    return {...d, may, brokers, broker, found};
  };
}

/** @type {(d: Loaded, m: Message) => ReturnType<typeof badge>} */
function stateBadge(d, {offset}) {
  const chosen = d.settled?.[d.broker]?.find(({from, to}) => from <= offset && offset < to);
  if (chosen?.discarded) return badge(t('discarded'));
  return chosen || offset < d.firstWaiting[d.broker] ? badge(t('resent')) : badge(t('waiting'), 'warn');
}

/** @type {(place: Place) => Page<Loaded>} */
export const deadLettersPage = place => ({
  title: t('Dead letters of {group}', {group: place.path[1]}),
  load: loader(place),
  actions: d =>
    action(t('Resend dead letters'), () => resend(d), d.may.resend, {possible: d.waiting > 0, kind: 'primary'}),
  show: d => d.total === 0 ? none() : [
    difference(d.total, d.waiting) > d.resent && notice('warn',
      rich('The topic {topic} also has messages in other queues than 0. They are not listed here, and not resent.',
        {topic: topicLink({topic: topicOf(d)})})),
    figures(
      [t('Waiting'), number(d.waiting), d.waiting > 0 && 'warn'],
      [t('Resent'), number(d.resent)],
      [t('Discarded'), number(d.discarded)],
      [t('Group'), groupLink(d)]),
    d.brokers.length > 1 && h('div', {class: 'bar'}, d.brokers.map(broker => linkButton(broker, place.path, {broker}))),
    !d.found ? empty(t('Messages are hidden'), whyNot()) : section(t('Newest first, on {broker}', {broker: d.broker}),
      messageTable(d.found.items,
        [t('State'), m => stateBadge(d, m)],
        [t('Sent to'), m => m.properties.RETRY_TOPIC]),
      pager(place, d.found.next)),
  ],
});

/**
 * Sends one request per second, so that it shows its progress and ends when the dialog is closed.
 * @param {DeadLetters} letters
 */
function resend({group, waiting}) {
  const progress = h('p', {role: 'status'});
  const {dialog, form} = openDialog({
    title: t('Resend dead letters of {group}', {group}),
    content: [
      h('p', {}, t('They are delivered to this group only, oldest first, each of them once.')),
      field(t('How many'), {name: 'count', type: 'number', value: waiting, min: 1, max: waiting, required: true}),
      field(t('Per second'), {name: 'rate', type: 'number', value: 1000, min: 1, max: 10000, required: true}),
      progress,
    ],
    confirm: t('Resend'),
    async submit(values) {
      const count = Number(values.count), rate = Number(values.rate);
      let sent = 0;
      while (dialog.open) {
        const second = new Promise(resolve => setTimeout(resolve, 1000));
        /** @type {{resent: number}} */
        const {resent} = await post(['dead-letters', group, 'resend'], {limit: Math.min(rate, count - sent)});
        sent += resent;
        if (resent === 0 || sent >= count) break;
        form.count.value = count - sent; // for another try after a failure
        progress.textContent =
          t('{sent} of {count} resent. Cancel stops here.', {sent: number(sent), count: number(count)});
        await second;
      }
      return counted(sent, 'Resent {n} dead letter.', 'Resent {n} dead letters.');
    },
  });
}
