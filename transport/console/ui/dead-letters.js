// Dead letters: the groups that have some, those of one group, and resending, discarding and exporting them.

import {allowed, get, post} from './api.js';
import {openDialog, save} from './dialog.js';
import {h} from './dom.js';
import {difference, number, time} from './format.js';
import {listPage} from './list.js';
import {
  action, badge, empty, field, figures, groupLink, link, linkButton, muted, notice, pager, section, table, topicLink,
  whyNot,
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

/** @type {(d: Loaded, m: Message) => 'discarded' | 'resent' | 'waiting'} */
function stateOf(d, {offset}) {
  const settled = d.settled?.[d.broker]?.find(({from, to}) => from <= offset && offset < to);
  if (settled?.discarded) return 'discarded';
  return settled || offset < d.firstWaiting[d.broker] ? 'resent' : 'waiting';
}

/** @type {(state: ReturnType<typeof stateOf>) => Child} */
const stateBadge = state => state === 'waiting' ? badge(t('waiting'), 'warn') :
  badge(state === 'resent' ? t('resent') : t('discarded'));

/**
 * The mark data-own keeps a tick with its message when a refresh moves the rows.
 * @type {(chosen: Set<Whole>, m: Message) => Child}
 */
const chooser = (chosen, {offset}) => h('input', {
  type: 'checkbox', name: 'offset-' + offset, 'data-own': offset, checked: chosen.has(offset),
  'aria-label': t('Choose offset {offset}', {offset: String(offset)}),
  onclick: () => void (chosen.delete(offset) || chosen.add(offset)),
});

/** @type {(place: Place) => Page<Loaded>} */
export const deadLettersPage = place => lettersPage(place, new Set());

/** @type {(place: Place, chosen: Set<Whole>) => Page<Loaded>} chosen has the offsets that are ticked. */
const lettersPage = (place, chosen) => ({
  title: t('Dead letters of {group}', {group: place.path[1]}),
  load: loader(place),
  actions: d => [
    action(t('Resend dead letters'), () => chosen.size > 0 ? settle(d, chosen, 'resend') : resend(d), d.may.resend,
      {possible: d.waiting > 0, kind: 'primary'}),
    action(t('Export'), () => save(`dead-letters-${d.group}.jsonl`, [...place.path, 'export'],
      chosen.size > 0 ? {broker: d.broker, offsets: [...chosen].join()} : {}),
    d.may.readDeadLetters, {possible: d.total > 0}),
    action(t('Discard'), () => settle(d, chosen, 'discard'), d.may.resend, {possible: d.waiting > 0, kind: 'bad'}),
  ],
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
        [t('Chosen'), m => stateOf(d, m) === 'waiting' && chooser(chosen, m)],
        [t('State'), m => stateBadge(stateOf(d, m))],
        [t('Sent to'), m => m.properties.RETRY_TOPIC]),
      muted(t('If some are chosen, the buttons above act only on them.')),
      pager(place, d.found.next)),
  ],
});

const mostAtOnce = 10000;

const resendText = () => h('p', {},
  t('They are delivered to this consumer group only, oldest first, each of them once.'), ' ',
  t('But a lite message returns to the end of its lite topic, so all consumer groups get it.'));

/**
 * Resends or discards the chosen dead letters. If none is chosen, it asks for a number of the oldest.
 * @type {(d: Loaded, chosen: Set<Whole>, how: 'resend' | 'discard') => void}
 */
function settle({group, broker, waiting}, chosen, how) {
  const offsets = [...chosen], discard = how === 'discard', most = Math.min(waiting, mostAtOnce);
  openDialog({
    title: discard ? t('Discard dead letters of {group}', {group}) : t('Resend dead letters of {group}', {group}),
    content: [
      discard ? notice('warn', t('The consumer group will never get them.'), ' ', t('This cannot be undone.')) :
        resendText(),
      offsets.length > 0 ? h('p', {}, t('Chosen offsets: {offsets}', {offsets: offsets.join(', ')})) :
        field(t('How many of the oldest'), {name: 'limit', type: 'number', min: 1, max: most, required: true},
          t('At most {n}.', {n: number(most)})),
    ],
    confirm: discard ? t('Discard for good') : t('Resend'),
    kind: discard ? 'primary bad' : undefined,
    async submit({limit}) {
      /** @type {{resent: number, discarded: number}} */
      const {resent, discarded} = await post(['dead-letters', group, how], limit ? {limit} : {broker, offsets});
      chosen.clear();
      return discard ? counted(discarded, 'Discarded {n} dead letter.', 'Discarded {n} dead letters.') :
        counted(resent, 'Resent {n} dead letter.', 'Resent {n} dead letters.');
    },
  });
}

/**
 * Sends one request per second, so that it shows its progress and ends when the dialog is closed.
 * @param {DeadLetters} letters
 */
function resend({group, waiting}) {
  const progress = h('p', {role: 'status'});
  const {dialog, form} = openDialog({
    title: t('Resend dead letters of {group}', {group}),
    content: [
      resendText(),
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
