// Topics: the list, one topic, and creating, changing and deleting one.

import {allowed, get, post} from './api.js';
import {confirmDeletion, openDialog, reporting} from './dialog.js';
import {h, update} from './dom.js';
import {bytes, difference, duration, number, period, time, yesNo} from './format.js';
import {charts, graphsHere, graphsOf} from './graphs.js';
import {listPage} from './list.js';
import {
  action, badge, brokerColumn, checkbox, empty, facts, field, figures, groupLink, link, linkButton, mayOperate,
  notice, section, table, tableSection, topicLink,
} from './parts.js';
import {purgeTopic} from './purge.js';
import {sendAction} from './send.js';
import {changedSettings, choiceWords, notesOf, settingFields} from './settings-form.js';
import {counted, rich, t} from './text.js';
import {tieredTopic} from './tiered.js';

/** @type {Record<number, string>} by RocketMQ's bits */
const permissions = {6: t('read, write'), 4: t('read only'), 2: t('write only'), 0: t('none')};

/** @param {{messageType?: string}} topic */
const typeOf = ({messageType = '–'}) => choiceWords[messageType] ?? messageType;

/** @type {(write: number, read: number) => string} */
const queuesOf = (write, read) => write === read ? number(write) : t('{write} write, {read} read', {write, read});

/**
 * An older leader does not tell which retention applies.
 * @type {(own: number, applied?: number, inherited?: boolean) => string}
 */
function retentionOf(own, applied = own, inherited = false) {
  if (inherited) return t('{time} (from the topics of its consumer group)', {time: period(applied)});
  if (applied === 0) return t('Cluster default');
  if (own === applied) return period(own);
  if (own === 0) return t('{time} (cluster default)', {time: period(applied)});
  return t('{time} (cluster limit; the topic asks for {own})', {time: period(applied), own: period(own)});
}

/** @type {(place: Place) => Page<List<TopicSummary>>} */
export const topicsPage = place => listPage(place, {
  title: t('Topics'),
  all: t('Include system topics'),
  orders: {messages: t('Messages'), bytes: t('Size'), putTps: t('Sent/s')},
  actions: () => action(t('Create topic'), () => reporting(createTopic()), mayOperate(), {kind: 'primary'}),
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
    may.read && topic.messageType === 'LITE' && linkButton(t('Lite topics'), [...place.path, 'lite-topics']),
    sendAction(topic.topic, may, topic.messageType === 'LITE'),
    action(t('Change'), () => reporting(changeTopic(topic)), may.changeTopic),
    action(t('Purge'), () => reporting(purgeTopic(topic.topic)), may.deleteTopic, {kind: 'bad'}),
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
      {title: t('Consumer groups'), parameter: 'groups', none: empty(t('No consumer group consumes this topic'))},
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
    tieredTopic(use),
    section(t('Settings'), facts([
      [t('Message type'), typeOf(use)],
      use.shares && [t('Broker groups'), Object.entries(use.shares).map(([name, state]) =>
        [name, ' ', state !== 'open' && badge(t('takes no sends'), 'warn'), ' '])],
      [t('Queues'), queuesOf(settings.writeQueueNums, settings.readQueueNums)],
      [t('Permission'), permissions[settings.perm & 6]],
      [t('Fixed queues'), yesNo(settings.order)],
      [t('Retention'), retentionOf(use.retentionMillis, use.appliedRetentionMillis, use.inheritsRetention)],
      use.liteExpirationMillis !== undefined && [t('Expiration of lite topics'), period(use.liteExpirationMillis)],
      use.keepUnread && [t('Keep unread'), yesNo(true)],
      [t('Dedup window'), use.dedupWindowMillis > 0 ? duration(use.dedupWindowMillis) : t('none')],
      use.dedupWindowMillis > 0 && [t('Repeated sends'),
        t('{dropped} dropped and {doubts} stored in doubt by this leader',
          {dropped: number(use.duplicatesDropped), doubts: number(use.storedInDoubt)})],
    ])),
  ],
});

/**
 * Returns the settings of a topic, or of a new topic. Broker groups are offered only if the cluster has several.
 * @type {(topic?: string) => Promise<Setting[]>}
 */
async function settingsOf(topic) {
  /** @type {[List<Setting>, {items: {name: string, retiring?: boolean}[]}]} */
  const [settings, groups] =
    await Promise.all([get(['topic-settings'], {topic}), get(['broker-groups']).catch(() => ({items: []}))]);
  if (groups.items.length < 2) return settings.items.filter(s => s.name !== 'on');
  const choices = ['all', ...groups.items.filter(g => !g.retiring).map(g => g.name)];
  return settings.items.map(s => s.name === 'on' ? {...s, choices} : s);
}

async function createTopic() {
  const settings = await settingsOf();
  openDialog({
    title: t('Create a topic'),
    content: [
      field(t('Name'), {name: 'topic', required: true}, t('Letters, digits and % | _ -')),
      settingFields(settings),
    ],
    confirm: t('Create'),
    async submit(values) {
      const {topic} = values;
      /** @type {ChangedTopic} */
      const made = await post(['topics'], {topic, ...changedSettings(settings, values)});
      return [rich('Topic {topic} was created with {queues}.',
        {topic: topicLink({topic}), queues: counted(made.writeQueueNums, '{n} queue', '{n} queues')}), notesOf(made)];
    },
  });
}

/** @param {Topic} topic */
async function changeTopic({topic}) {
  const settings = await settingsOf(topic), warnings = h('div', {role: 'alert'});
  let warnedOf = '';
  openDialog({
    title: t('Change {name}', {name: topic}),
    content: [
      settingFields(settings),
      checkbox(t('Reduce the queues for reading even if messages can no longer be read'), {name: 'anyway'}),
      warnings,
    ],
    confirm: t('Save'),
    async submit(values) {
      const change = {...changedSettings(settings, values), anyway: 'anyway' in values};
      update(warnings);
      /** @type {ChangedTopic} */
      const {cautions} = await post(['topics', topic], {...change, dryRun: true});
      if (cautions && warnedOf !== JSON.stringify(change)) {
        warnedOf = JSON.stringify(change);
        update(warnings, notice('warn', cautions.join(' '), ' ', t('Save again to make the change.')));
        warnings.scrollIntoView();
        return undefined;
      }
      const changed = await post(['topics', topic], change);
      return [t('{name} was changed.', {name: topic}), notesOf(changed)];
    },
  });
}

/** @param {Topic} topic */
function deleteTopic({topic, messages, groups}) {
  const behind = groups.filter(g => g.lag > 0).map(g => `${g.group} (${number(g.lag)})`);
  confirmDeletion(['topics', topic], [
    counted(messages, 'The topic has {n} message, which is lost.', 'The topic has {n} messages, which are lost.'), ' ',
    behind.length > 0 && t('Consumer groups that have not consumed all of them: {groups}.',
      {groups: behind.slice(0, 10).join(', ') + (behind.length > 10 ? ', …' : '')}),
  ]);
}
