// Topics: the list, one topic, and creating, changing and deleting one.

import {allowed, get, post} from './api.js';
import {confirmDeletion, openDialog} from './dialog.js';
import {bytes, difference, duration, number, time, yesNo} from './format.js';
import {charts, graphsHere, graphsOf} from './graphs.js';
import {listPage} from './list.js';
import {
  action, badge, brokerColumn, checkbox, choice, empty, facts, field, figures, groupLink, link, linkButton, mayOperate,
  section, table, tableSection, topicLink,
} from './parts.js';
import {sendAction} from './send.js';
import {counted, rich, t} from './text.js';

/** @type {Record<number, string>} by RocketMQ's bits */
const permissions = {6: t('read, write'), 4: t('read only'), 2: t('write only'), 0: t('none')};

/** @type {Values} by the attribute message.type */
const messageTypes = {
  UNSPECIFIED: t('any'), NORMAL: t('normal'), FIFO: t('FIFO'), DELAY: t('delay'), TRANSACTION: t('transaction'),
  PRIORITY: t('priority'),
};
/** @param {{messageType?: string}} topic */
const typeOf = ({messageType = '–'}) => messageTypes[messageType] ?? messageType;

/** @type {(write: number, read: number) => string} */
const queuesOf = (write, read) => write === read ? number(write) : t('{write} write, {read} read', {write, read});

/** @type {(place: Place) => Page<List<TopicSummary>>} */
export const topicsPage = place => listPage(place, {
  title: t('Topics'),
  all: t('Include system topics'),
  orders: {messages: t('Messages'), bytes: t('Size'), putTps: t('Sent/s')},
  actions: () => action(t('Create topic'), createTopic, mayOperate(), {kind: 'primary'}),
  none: () => empty(t('No topics yet'), t('Topics that you or your producers create are listed here.')),
  show: (topics, sortable) => table(t('Topics'), topics,
    [t('Topic'), row =>
      [topicLink(row), ' ', row.order && badge(t('fixed queues')), row.system && badge(t('system')),
        row.state && badge(t('takes no sends'), 'warn')]],
    brokerColumn(topics),
    [t('Queues'), row => queuesOf(row.writeQueues, row.readQueues), 'number'],
    sortable('messages', row => number(row.messages)),
    sortable('bytes', row => row.bytes > 0 || !row.messages ? bytes(row.bytes) : '–'),
    sortable('putTps', row => number(row.putTps)),
    [t('Permission'), row => permissions[row.perm & 6]],
    [t('Message type'), typeOf]),
});

/** @type {(place: Place) => Page<[Topic, Allowed]>} */
export const topicPage = place => ({
  title: place.path[1],
  graphs: graphsOf({topic: place.path[1]}, charts.traffic, charts.lag, charts.failures),
  load: () => Promise.all([get(place.path), allowed({topic: place.path[1]})]),
  actions: ([topic, may]) => [
    may.read && linkButton(t('Live messages'), [...place.path, 'live']),
    linkButton(t('Find messages'), ['messages'], {topic: topic.topic}),
    sendAction(topic.topic, may),
    action(t('Change'), () => changeTopic(topic), may.changeTopic),
    action(t('Delete'), () => deleteTopic(topic), may.deleteTopic, {kind: 'bad'}),
  ],
  show: ([{topic, settings, queues, groups, ...use}]) => [
    figures(
      [t('Messages'), number(use.messages)],
      [t('Size'), bytes(use.bytes)],
      [t('Sent/s'), number(use.putTps)],
      [t('Traffic'), bytes(use.putBytesPerSecond) + '/s']),
    graphsHere(),
    tableSection(place,
      {title: t('Consumer groups'), parameter: 'groups', none: empty(t('No group consumes this topic'))},
      groups.toSorted((a, b) => Number(difference(b.lag, a.lag))),
      [t('Group'), groupLink],
      [t('Lag'), g => g.lag < 0 ? '–' : number(g.lag), 'number']),
    tableSection(place, {title: t('Queues'), parameter: 'queues'}, queues,
      [t('Queue'), ({broker, queue}) => link(t('Queue {queue}', {queue}), ['messages'], {topic, broker, queue})],
      brokerColumn(queues),
      [t('First offset'), q => number(q.minOffset), 'number'],
      [t('End'), q => number(q.maxOffset), 'number'],
      [t('Messages'), q => number(difference(q.maxOffset, q.minOffset)), 'number'],
      [t('Newest message'), q => time(q.lastStored), 'wide']),
    section(t('Settings'), facts([
      [t('Message type'), typeOf(use)],
      use.shares && [t('Broker groups'), Object.entries(use.shares).map(([name, state]) =>
        [name, ' ', state !== 'open' && badge(t('takes no sends'), 'warn'), ' '])],
      [t('Queues'), queuesOf(settings.writeQueueNums, settings.readQueueNums)],
      [t('Permission'), permissions[settings.perm & 6]],
      [t('Fixed queues'), yesNo(settings.order)],
      [t('Retention'), use.retentionMillis > 0 ? duration(use.retentionMillis) : t('as long as the log')],
      [t('Dedup window'), use.dedupWindowMillis > 0 ? duration(use.dedupWindowMillis) : t('none')],
      use.dedupWindowMillis > 0 && [t('Repeated sends'),
        t('{dropped} dropped and {doubts} stored in doubt by this leader',
          {dropped: number(use.duplicatesDropped), doubts: number(use.storedInDoubt)})],
    ])),
  ],
});

/** @param {boolean} checked */
const orderBox = checked =>
  checkbox(t('Fixed queues: clients keep the same queues while a broker is away'), {name: 'order', checked});

/** The choice among several broker groups. Without an answer the cluster chooses. */
async function groupChoice() {
  /** @type {{items: {name: string, retiring?: boolean}[]}} */
  const {items} = await get(['broker-groups']).catch(() => ({items: []}));
  return items.length > 1 && choice(t('Broker group'), {name: 'on'}, [
    ['', t('The one with the fewest queues')], ['all', t('All, with this many queues in each')],
    ...items.filter(g => !g.retiring).map(({name}) => [name, name])]);
}

async function createTopic() {
  const groups = await groupChoice();
  openDialog({
    title: t('Create a topic'),
    content: [
      field(t('Name'), {name: 'topic', required: true}, t('Letters, digits and % | _ -')),
      field(t('Queues'), {name: 'queues', type: 'number', value: 8, min: 1, required: true},
        t('At most this many consumers of a group share the work.') + ' ' +
          t('With the type priority, each queue is one level.')),
      choice(t('Message type'), {name: 'messageType'}, Object.entries(messageTypes)),
      groups,
      orderBox(false),
    ],
    confirm: t('Create'),
    async submit({topic, queues, messageType, order, on}) {
      /** @type {TopicSettings} */
      const made = await post(['topics'],
        {topic, queues: Number(queues), messageType, order: Boolean(order), on: on ? [on] : undefined});
      return rich('Topic {topic} was created with {queues}.',
        {topic: topicLink({topic}), queues: counted(made.writeQueueNums, '{n} queue', '{n} queues')});
    },
  });
}

/** @param {Topic} topic */
function changeTopic({topic, settings, dedupWindowMillis, retentionMillis}) {
  const count = {type: 'number', min: 1, required: true}, was = String(settings.perm & 6);
  openDialog({
    title: t('Change {name}', {name: topic}),
    content: [
      field(t('Queues for writing'), {...count, name: 'writeQueues', value: settings.writeQueueNums},
        t('Another number sends keys to other queues, so their order is lost once.')),
      field(t('Queues for reading'), {...count, name: 'readQueues', value: settings.readQueueNums}),
      choice(t('Permission'), {name: 'perm'},
        [...new Set(['6', '4', '2', was])].map(bits => [bits, permissions[Number(bits)]]), was),
      field(t('Dedup window in seconds'),
        {...count, name: 'dedup', min: 0, step: 'any', value: dedupWindowMillis / 1000},
        t('A send that is repeated within this time is stored once, even an intended one. 0 switches this off.')),
      field(t('Retention in hours'),
        {...count, name: 'retention', min: 0, step: 'any', value: retentionMillis / 3600000},
        t('Older messages are lost, even unread ones. This frees no disk. 0 keeps them as long as the log does.')),
      orderBox(settings.order),
      checkbox(t('Reduce the queues for reading even if messages can no longer be read'), {name: 'anyway'}),
    ],
    confirm: t('Save'),
    async submit({writeQueues, readQueues, perm, dedup, retention, order, anyway}) {
      await post(['topics', topic], {
        writeQueues, readQueues, perm: perm === was ? undefined : perm, anyway: Boolean(anyway),
        order: Boolean(order) === settings.order ? undefined : Boolean(order),
        dedupWindow: Number(dedup) === dedupWindowMillis / 1000 ? undefined : `${Number(dedup)}s`,
        retention: Number(retention) === retentionMillis / 3600000 ? undefined : `${Number(retention)}h`,
      });
      return t('{name} was changed.', {name: topic});
    },
  });
}

/** @param {Topic} topic */
function deleteTopic({topic, messages, groups}) {
  const behind = groups.filter(g => g.lag > 0).map(g => `${g.group} (${number(g.lag)})`);
  confirmDeletion(['topics', topic], [
    counted(messages, 'The topic has {n} message, which is lost.', 'The topic has {n} messages, which are lost.'), ' ',
    behind.length > 0 && t('Groups that have not consumed all of them: {groups}.',
      {groups: behind.slice(0, 10).join(', ') + (behind.length > 10 ? ', …' : '')}),
  ]);
}
