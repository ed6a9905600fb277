// Dead letters: the groups that have some, those of one group, and resending them.

import {get, post} from './api.js';
import {openDialog} from './dialog.js';
import {h} from './dom.js';
import {counted, difference, number, time} from './format.js';
import {listPage} from './list.js';
import {
  action, badge, empty, field, figures, howToOperate, link, linkButton, mayOperate, notice, pager, section, table,
} from './parts.js';
import {messageTable} from './search.js';

const topicOf = ({group}) => '%DLQ%' + group;
const none = () => empty('No dead letters', 'A message becomes one when its consumers have failed too often.');

export const deadLetterQueuesPage = place => listPage(place, {
  title: 'Dead letters',
  none,
  show: queues => table('Dead letters', queues,
    ['Group', d => link(d.group, ['dead-letters', d.group])],
    ['Waiting', d => number(d.waiting), 'number'],
    ['Resent', d => number(d.resent), 'number'],
    ['Newest', d => time(d.lastStored), 'wide']),
});

// loader asks for the messages again only when there are others: the node reads their whole bodies.
function loader(place) {
  let found, known;
  return async () => {
    const d = await get(place.path), brokers = Object.keys(d.firstWaiting), broker = place.query.broker ?? brokers[0];
    const state = [d.total, d.lastStored, broker, place.query.after, mayOperate()].join();
    if (state !== known || found?.items?.length === 0) {
      found = d.total > 0 && mayOperate() &&
        await get(['messages'], {topic: topicOf(d), broker, queue: 0, after: place.query.after});
      known = state;
    }
    return {...d, brokers, broker, found};
  };
}

export const deadLettersPage = place => ({
  title: `Dead letters of ${place.path[1]}`,
  load: loader(place),
  actions: d => action('Resend dead letters', () => resend(d), d.waiting > 0),
  show: d => d.total === 0 ? none() : [
    difference(d.total, d.waiting) > d.resent && notice('warn', 'The topic ', link(topicOf(d), ['topics', topicOf(d)]),
      ' also has messages in other queues than 0. They are not listed here, and not resent.'),
    figures(
      ['Waiting', number(d.waiting), d.waiting > 0 && 'warn'],
      ['Resent', number(d.resent)],
      ['Group', link(d.group, ['groups', d.group])]),
    d.brokers.length > 1 && h('div', {class: 'bar'}, d.brokers.map(broker => linkButton(broker, place.path, {broker}))),
    !d.found ? empty('Messages are hidden', howToOperate()) : section(`Newest first, on ${d.broker}`,
      messageTable(d.found.items,
        ['State', m => m.offset < d.firstWaiting[d.broker] ? badge('resent') : badge('waiting', 'warn')],
        ['Sent to', m => m.properties.RETRY_TOPIC]),
      pager(place, d.found.next)),
  ],
});

// resend sends one request a second, so that it shows its progress and ends when the dialog is closed.
function resend({group, waiting}) {
  const progress = h('p', {role: 'status'});
  const {dialog, form} = openDialog({
    title: `Resend dead letters of ${group}`,
    content: [
      h('p', {}, 'They are delivered to this group only, oldest first, each of them once.'),
      field('How many', {name: 'count', type: 'number', value: waiting, min: 1, max: waiting, required: true}),
      field('Per second', {name: 'rate', type: 'number', value: 1000, min: 1, max: 10000, required: true}),
      progress,
    ],
    confirm: 'Resend',
    async submit({count, rate}) {
      let sent = 0;
      while (dialog.open) {
        const second = new Promise(resolve => setTimeout(resolve, 1000));
        const {resent} = await post(['dead-letters', group, 'resend'], {limit: Math.min(rate, count - sent)});
        sent += resent;
        if (resent === 0 || sent >= count) break;
        form.elements.count.value = count - sent; // for another try after a failure
        progress.textContent = `${number(sent)} of ${number(count)} resent. Cancel stops here.`;
        await second;
      }
      return `Resent ${counted(sent, 'dead letter')}.`;
    },
  });
}
