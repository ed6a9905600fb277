// Consumer groups: the list, and one group with its queues and members.

import {get} from './api.js';
import {duration, number} from './format.js';
import {listPage} from './list.js';
import {action, badge, brokerColumn, code, empty, figures, link, notice, pagedTable, section, table} from './parts.js';
import {resetOffsets} from './reset.js';

const deadLetters = g => g.deadLetters > 0 ? link(number(g.deadLetters), ['dead-letters', g.group]) : '0';
const age = ({lag, lagMillis}) => lag > 0 ? duration(lagMillis) : '–';
const topicLink = ({topic}) => link(topic, ['topics', topic]);

export const groupsPage = place => listPage(place, {
  title: 'Groups',
  all: 'Include system groups',
  none: () => empty('No consumer groups yet', 'A group is listed here when its first consumer has connected.'),
  show: groups => table('Groups', groups,
    ['Group', g => link(g.group, ['groups', g.group])],
    ['Members', g => g.members > 0 ? badge(`${g.members} online`, 'good') : badge('offline', g.lag > 0 ? 'warn' : '')],
    ['Topics', g => number(g.topics), 'number'],
    ['Lag', g => number(g.lag), 'number'],
    ['Consumed/s', g => number(g.consumeTps), 'number'],
    ['Retries', g => number(g.retries), 'number'],
    ['Dead letters', deadLetters, 'number']),
});

export const groupPage = place => ({
  title: place.path[1],
  load: () => get(place.path),
  actions: g => action('Reset offsets', () => resetOffsets(g)),
  show: g => [
    g.messageModel === 'BROADCASTING' &&
      notice('', 'This group broadcasts: each member keeps its own offsets, which the cluster does not know.'),
    g.settings?.consumeEnable === false && notice('warn', 'Consumption is turned off for this group.'),
    figures(
      ['Lag', number(g.lag)],
      ['Lag in time', age(g)],
      ['Consumed/s', number(g.consumeTps)],
      ['Retries', number(g.retries)],
      ['Dead letters', deadLetters(g)]),
    section('Queues', g.queues.length === 0 ? empty('The group has no offsets yet') :
      pagedTable(place, 'Queues', g.queues,
        ['Topic', topicLink],
        brokerColumn(g.queues),
        ['Queue', q => q.queue, 'number'],
        ['Offset', q => number(q.consumerOffset), 'number'],
        ['End', q => number(q.maxOffset), 'number'],
        ['Lag', q => number(q.lag), 'number'],
        ['Lag in time', age, 'number'],
        ['Owner', q => q.owner, 'wide'])),
    section('Members', g.members.length === 0 ?
      empty('No consumer is online', 'raftmq consume reads without becoming a member.') :
      pagedTable(place, 'Members', g.members,
        ['Client id', m => m.clientId],
        ['Address', m => m.address, 'wide'],
        ['Language', m => m.language],
        ['Version', m => m.version],
        ['Queues', m => m.queues < 0 ? '–' : m.queues, 'number'])),
    g.subscriptions.length > 0 && section('Subscriptions', pagedTable(place, 'Subscriptions', g.subscriptions,
      ['Topic', topicLink], ['Filter', s => s.type], ['Expression', s => code(s.expression), 'wide'])),
  ],
});
