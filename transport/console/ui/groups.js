// Consumer groups: the list, one group with its queues and members, and changing and deleting one.

import {allowed, get, post} from './api.js';
import {clientColumns} from './clients.js';
import {confirmDeletion, openDialog, reporting} from './dialog.js';
import {h} from './dom.js';
import {difference, duration, number, time} from './format.js';
import {charts, graphsHere, graphsOf} from './graphs.js';
import {listPage} from './list.js';
import {liteSection, resetLite} from './lite.js';
import {
  action, badge, brokerColumn, code, empty, facts, field, figures, groupLink, link, mayOperate, notice, section, table,
  tableSection, topicLink,
} from './parts.js';
import {resetOffsets} from './reset.js';
import {changedSettings, choiceWords, notesOf, settingFields} from './settings-form.js';
import {t} from './text.js';

/** @param {Progress} g */
const deadLetters = g => g.deadLetters > 0 ? link(number(g.deadLetters), ['dead-letters', g.group]) : '0';
/** @param {{lag: Whole, lagMillis: number}} progress */
const age = ({lag, lagMillis}) => lag > 0 ? duration(lagMillis) : '–';
/** @param {GroupSummary} g */
const members = g =>
  g.members > 0 ? badge(t('{n} online', {n: g.members}), 'good') : badge(t('offline'), g.lag > 0 ? 'warn' : '');

/** @param {Progress} g */
const consuming = ({protocol, mode}) => protocol ? `${protocol.replace('grpc', 'gRPC')} ${mode}` : '–';

/** @type {Record<string, [string, string]>} The text and tone of what the node finds wrong with a group. */
const troubleBadges = {
  losing: [t('losing'), 'bad'],
  failing: [t('failing'), 'bad'],
  behind: [t('behind'), 'warn'],
  retrying: [t('retrying'), 'warn'],
  deadLetters: [t('dead letters'), 'warn'],
};
/** @param {Progress} g */
const troubles = g => g.troubles?.map(name => [badge(...troubleBadges[name] ?? [name, 'warn']), ' ']);

/** @param {GroupSummary[]} groups */
export const troubleTable = groups => table(t('Consumer groups that need attention'), groups,
  [t('Group'), groupLink],
  [t('Trouble'), troubles, 'wide'],
  [t('Members'), members],
  [t('Lag'), g => number(g.lag), 'number'],
  [t('Lag in time'), age, 'number'],
  [t('Failed/s'), g => number(g.failTps), 'number'],
  [t('Waiting retries'), g => number(g.waitingRetries), 'number'],
  [t('Dead letters'), deadLetters, 'number'],
  groups.some(g => g.lost > 0) && [t('Lost'), g => number(g.lost), 'number']);

/** @type {(place: Place) => Page<List<GroupSummary>>} */
export const groupsPage = place => listPage(place, {
  title: t('Groups'),
  all: t('Include system groups'),
  orders: {
    trouble: t('Trouble'), members: t('Members'), lag: t('Lag'), lagMillis: t('Lag in time'),
    inFlight: t('In flight'), consumeTps: t('Consumed/s'), failTps: t('Failed/s'),
    waitingRetries: t('Waiting retries'), retries: t('Due retries'), deadLetters: t('Dead letters'), lost: t('Lost'),
  },
  actions: () => action(t('Create consumer group'), () => reporting(createGroup()), mayOperate()),
  none: () => empty(t('No consumer groups yet'),
    t('A consumer group is listed here when its first consumer has connected.')),
  show: (groups, sortable) => table(t('Groups'), groups,
    [t('Group'), g => [groupLink(g), ' ', troubles(g)], 'name'],
    sortable('members', members),
    sortable('lag', g => g.lite?.unknown ? '?' : number(g.lag)),
    sortable('lagMillis', age),
    sortable('inFlight', g => number(g.inFlight)),
    sortable('consumeTps', g => number(g.consumeTps)),
    sortable('failTps', g => number(g.failTps)),
    sortable('waitingRetries', g => number(g.waitingRetries)),
    (place.query.sort === 'retries' || groups.some(g => g.retries > 0)) && sortable('retries', g => number(g.retries)),
    sortable('deadLetters', deadLetters),
    (place.query.sort === 'lost' || groups.some(g => g.lost > 0)) && sortable('lost', g => number(g.lost)),
    [t('Consumes by'), consuming]),
});

/** @type {(place: Place) => Page<[Group, Allowed, Setting[]]>} */
export const groupPage = place => ({
  title: place.path[1],
  graphs: graphsOf({group: place.path[1]}, charts.traffic, charts.lag, charts.failures),
  async load() {
    /** @type {[Group, Allowed]} */
    const [g, may] = await Promise.all([get(place.path), allowed({group: place.path[1]})]);
    return [g, may, g.settings ? await settingsOf(g.group) : []];
  },
  actions: ([g, may]) => [
    action(t('Reset offsets'), () => g.lite ? resetLite(g.group, g.lite.parent) : resetOffsets(g), may.reset),
    action(t('Change'), () => reporting(changeGroup(g)), may.changeGroup, {possible: Boolean(g.settings)}),
    action(t('Delete'), () => deleteGroup(g), may.deleteGroup, {kind: 'bad'}),
  ],
  show: ([g, , settings]) => [
    g.messageModel === 'BROADCASTING' &&
      notice('',
        t('This consumer group broadcasts: each member keeps its own offsets, which the cluster does not know.')),
    g.settings?.consumeEnable === false && notice('warn', t('Consumption is turned off for this consumer group.')),
    g.members.filter(m => m.silent).map(m => notice('warn',
      t('The consumer {id} is connected and does not respond. Its process is frozen or overloaded.',
        {id: m.clientId}))),
    groupFigures(g),
    h('p', {}, link(t('In-flight messages'), ['groups', g.group, 'in-flight'])),
    g.lite && liteSection(g.group, g.lite),
    g.losses && lossSection(place, g.losses),
    graphsHere(),
    (!g.lite || queuesRead(g).length > 0) && tableSection(place,
      {title: t('Queues'), parameter: 'queues', none: empty(t('The consumer group has no offsets yet'))},
      queuesRead(g),
      [t('Topic'), topicLink],
      brokerColumn(g.queues),
      [t('Queue'), q => q.priority === undefined ? q.queue : t('priority {level}', {level: q.priority}), 'number'],
      [t('Offset'), q => number(q.consumerOffset), 'number'],
      [t('End'), q => number(q.maxOffset), 'number'],
      [t('Lag'), q => number(q.lag), 'number'],
      [t('Lag in time'), age, 'number'],
      [t('In flight'), q => number(q.inFlight ?? 0), 'number'],
      [t('Owner'), q => q.owner, 'wide']),
    tableSection(place, {
      title: t('Members'),
      parameter: 'members',
      none: empty(t('No consumer is online'), t('raftmq consume reads without becoming a member.')),
    }, g.members, ...clientColumns, [t('Queues'), queuesOf, 'number']),
    tableSection(place, {title: t('Subscriptions'), parameter: 'subscriptions'}, g.subscriptions,
      [t('Topic'), topicLink], [t('Filter'), s => s.type], [t('Expression'), s => code(s.expression), 'wide']),
    settings.length > 0 && settingsSection(settings),
  ],
});

/** @param {Group} g A bound consumer group has no offsets in the queues of its parent. */
const queuesRead = g => g.queues.filter(q => q.topic !== g.lite?.parent);

/** @param {Group} g */
function groupFigures(g) {
  /** @param {string} trouble */
  const tone = trouble => Boolean(g.troubles?.includes(trouble)) && troubleBadges[trouble][1];
  return figures(
    [t('Lag'), number(g.lag), tone('behind')],
    [t('Lag in time'), age(g), tone('behind')],
    [t('In flight'), number(g.inFlight)],
    [t('Consumed/s'), number(g.consumeTps)],
    [t('Failed/s'), number(g.failTps), tone('failing')],
    [t('Waiting retries'), number(g.waitingRetries), tone('retrying')],
    [t('Due retries'), number(g.retries)],
    [t('Dead letters'), deadLetters(g), tone('deadLetters')],
    g.lost > 0 && [t('Lost'), number(g.lost), tone('losing')],
    Boolean(g.protocol) && [t('Consumes by'), consuming(g)]);
}

/** @type {(place: Place, losses: Loss[]) => Child} */
const lossSection = (place, losses) =>
  tableSection(place, {title: t('Messages that were deleted unread'), parameter: 'losses'}, losses,
    [t('Topic'), topicLink],
    [t('By a full disk'), l => number(l.byDisk ?? 0), 'number'],
    [t('By age'), l => number(difference(l.messages, l.byDisk ?? 0)), 'number'],
    [t('Last loss'), l => time(l.lastMillis), 'wide']);

/** @param {Member} member */
const queuesOf = ({queues, silent}) => silent ? badge(t('no response'), 'warn') : queues < 0 ? '–' : queues;

/** @type {(settings: Setting[]) => Child} An advanced setting is shown only if it was changed. */
const settingsSection = settings => section(t('Settings'), facts(settings
  .filter(s => s.value !== '' && (!s.advanced || s.value !== s.default))
  .map(s => [t(s.label), settingText(s)])));

/** @param {Setting} s */
const settingText = s => s.name === 'retryMaxTimes' && s.value === s.default ?
  t('{n}, unless a consumer asks for another number', {n: s.value}) : choiceWords[s.value] ?? s.value;

/** @type {(group: string) => Promise<Setting[]>} */
async function settingsOf(group) {
  /** @type {List<Setting>} */
  const {items} = await get(['group-settings'], {group});
  return items;
}

async function createGroup() {
  /** @type {List<Setting>} */
  const {items} = await get(['group-settings']);
  openDialog({
    title: t('Create a consumer group'),
    content: [
      field(t('Name'), {name: 'group', required: true}, t('Letters, digits and % | _ -')),
      settingFields(items),
    ],
    confirm: t('Create'),
    async submit(values) {
      const {group} = values;
      const exists = await get(['group-settings'], {group}).then(() => true, () => false);
      if (exists) throw new Error(t('{name} exists already.', {name: group}));
      const changed = await post(['groups', group], changedSettings(items, values));
      return [t('{name} was created.', {name: group}), notesOf(changed)];
    },
  });
}

/** @param {Group} group */
async function changeGroup({group}) {
  const items = await settingsOf(group);
  openDialog({
    title: t('Change {name}', {name: group}),
    content: settingFields(items),
    confirm: t('Save'),
    async submit(values) {
      const changed = await post(['groups', group], changedSettings(items, values));
      return [t('{name} was changed.', {name: group}), notesOf(changed)];
    },
  });
}

/** @param {Group} g */
function deleteGroup(g) {
  confirmDeletion(['groups', g.group], [
    t('Its offsets are lost (lag: {lag}), with its retries ({retries}) and waiting dead letters ({dead}).',
      {lag: number(g.lag), retries: number(BigInt(g.retries) + BigInt(g.waitingRetries)),
        dead: number(g.deadLetters)}), ' ',
    g.members.length > 0 && t('Consumers are online, and may create the consumer group again.'),
  ]);
}
