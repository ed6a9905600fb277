// Topics: the list, one topic, and creating one.

import {get, post} from './api.js';
import {openDialog} from './dialog.js';
import {bytes, counted, difference, number, time} from './format.js';
import {listPage} from './list.js';
import {
  action, badge, brokerColumn, checkbox, empty, facts, field, figures, link, linkButton, pagedTable, section, table,
} from './parts.js';

// permission reads RocketMQ's bits.
const permission = perm => ({6: 'read, write', 4: 'read only', 2: 'write only', 0: 'none'})[perm & 6];
const queues = (write, read) => write === read ? number(write) : `${write} write, ${read} read`;

export const topicsPage = place => listPage(place, {
  title: 'Topics',
  all: 'Include system topics',
  actions: () => action('Create topic', createTopic),
  none: () => empty('No topics yet', 'Topics that you or your producers create are listed here.'),
  show: topics => table('Topics', topics,
    ['Topic', t => [link(t.topic, ['topics', t.topic]), ' ', t.order && badge('ordered'), t.system && badge('system')]],
    brokerColumn(topics),
    ['Queues', t => queues(t.writeQueues, t.readQueues), 'number'],
    ['Messages', t => number(t.messages), 'number'],
    ['Sent/s', t => number(t.putTps), 'number'],
    ['Permission', t => permission(t.perm)]),
});

export const topicPage = place => ({
  title: place.path[1],
  load: () => get(place.path),
  actions: t => linkButton('Find messages', ['messages'], {topic: t.topic}),
  show: t => [
    figures(
      ['Messages', number(t.messages)],
      ['Estimated size', bytes(t.bytes)],
      ['Sent/s', number(t.putTps)],
      ['Traffic', bytes(t.putBytesPerSecond) + '/s']),
    section('Consumer groups', t.groups.length === 0 ? empty('No group consumes this topic') :
      pagedTable(place, 'Groups', t.groups,
        ['Group', g => link(g.group, ['groups', g.group])],
        ['Lag', g => g.lag < 0 ? '–' : number(g.lag), 'number'])),
    section('Queues', pagedTable(place, 'Queues', t.queues,
      ['Queue', q => link(`Queue ${q.queue}`, ['messages'], {topic: t.topic, broker: q.broker, queue: q.queue})],
      brokerColumn(t.queues),
      ['First offset', q => number(q.minOffset), 'number'],
      ['End', q => number(q.maxOffset), 'number'],
      ['Messages', q => number(difference(q.maxOffset, q.minOffset)), 'number'],
      ['Newest message', q => time(q.lastStored), 'wide'])),
    section('Settings', facts([
      ['Queues', queues(t.settings.writeQueueNums, t.settings.readQueueNums)],
      ['Permission', permission(t.settings.perm)],
      ['Ordered', t.settings.order ? 'yes' : 'no'],
    ])),
  ],
});

function createTopic() {
  openDialog({
    title: 'Create a topic',
    content: [
      field('Name', {name: 'topic', required: true}, 'Letters, digits and % | _ -'),
      field('Queues', {name: 'queues', type: 'number', value: 8, min: 1, required: true},
        'At most this many consumers of a group share the work.'),
      checkbox('Ordered: clients keep the same queues while a broker is away', {name: 'order'}),
    ],
    confirm: 'Create',
    async submit({topic, queues, order}) {
      const made = await post(['topics'], {topic, queues: Number(queues), order: Boolean(order)});
      return ['Topic ', link(topic, ['topics', topic]), ` was created with ${counted(made.writeQueueNums, 'queue')}.`];
    },
  });
}
