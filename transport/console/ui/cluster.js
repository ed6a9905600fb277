// The first page: what is wrong with nodes and groups, the worst first; graphs; the nodes, and moving the leader.

import {allowed, failureOf, get, post, session} from './api.js';
import {openDialog} from './dialog.js';
import {h} from './dom.js';
import {bytes, difference, duration, number} from './format.js';
import {charts, graphsHere, graphsOf} from './graphs.js';
import {troubleTable} from './groups.js';
import {
  action, badge, checkbox, choice, facts, figures, link, mayOperate, muted, notice, section, table, whyNot,
} from './parts.js';
import {counted, t} from './text.js';
import {tieredCluster} from './tiered.js';

const worstGroups = 10;

/** @type {Peer[]} as last seen */
let peers = [];

/** @type {(cluster: Cluster) => BrokerGroup[]} */
const groupsOf = ({nodes, leader, brokerGroups = [{name: '', leader}]}) =>
  brokerGroups.map(g => ({...g, nodes: nodes.filter(n => (n.brokerGroup ?? '') === g.name)}));
/** @type {(group: BrokerGroup) => NodeStatus | undefined} The status that speaks for a broker group. */
const viewOf = ({nodes, leader}) => nodes.find(n => n.status && (!leader || n.nodeId === leader))?.status;
/** @param {ClusterNode} node */
const votes = node => peers.some(p => p.nodeId === node.nodeId && p.suffrage === 'voter');

export async function loadCluster() {
  /** @type {Cluster} */
  const cluster = await get(['cluster']);
  peers = groupsOf(cluster).flatMap(g => viewOf(g)?.peers ?? []);
  return cluster;
}

/** Links to the same page on the other nodes, for when this one is gone. */
export function otherConsoles() {
  const others = peers.filter(p => p.httpAddr && p.nodeId !== session.node && p.suffrage !== 'none');
  return others.length > 0 && [t('This page on another node:'),
    others.map(p => [' ', h('a', {href: `//${p.httpAddr}/ui/${location.hash}`}, p.nodeId)])];
}

/**
 * The groups in trouble among those that a user may see, for one who may not see the cluster.
 * @returns {Promise<TroubledGroups>}
 */
async function ownGroups() {
  try {
    /** @type {List<GroupSummary>} */
    const {items} = await get(['groups'], {sort: 'trouble', limit: worstGroups + 1});
    const worst = items.filter(g => g.troubles);
    return {inTrouble: worst.length, worst: worst.slice(0, worstGroups)};
  } catch (error) {
    return {inTrouble: 0, worst: [], error: failureOf(error).message};
  }
}

/** The cluster is missing for a user who may not see it. Without a leader nothing is known about the groups. */
async function load() {
  const may = await allowed(), cluster = may.seeCluster ? await loadCluster() : undefined;
  const {worst = [], inTrouble = 0, error = ''} = (cluster ? cluster.groups : await ownGroups()) ?? {};
  return {may, cluster, troubled: worst, more: inTrouble > worst.length, unknown: error};
}

/** @returns {Page<Awaited<ReturnType<typeof load>>>} */
export const clusterPage = () => ({
  title: t('Cluster'),
  graphs: graphsOf({}, charts.traffic, charts.lag, charts.failures, charts.latency, charts.disk),
  load,
  actions({may, cluster}) {
    if (!cluster) return null;
    const led = groupsOf(cluster).filter(g => g.leader);
    const candidates = led.flatMap(({nodes, leader}) => nodes.filter(n => n.status && n.nodeId !== leader && votes(n)));
    return action(t('Move leader'), () => moveLeader(led.map(g => g.leader).join(', '), candidates), may.moveLeader,
      {possible: candidates.length > 0});
  },
  show({cluster, troubled, more, unknown}) {
    const well = !cluster?.problems.length && troubled.length === 0 && !unknown;
    return [
      h('div', {id: 'problems'},
        cluster?.problems.map(text => notice(groupsOf(cluster).every(g => g.leader) ? 'warn' : 'bad', text)),
        unknown && notice('warn', t('The state of the consumer groups is not known: {reason}', {reason: unknown})),
        troubled.length > 0 && section(t('Consumer groups that need attention'), troubleTable(troubled),
          more && muted(link(t('All consumer groups, the worst first'), ['groups'], {sort: 'trouble'}))),
        well && notice('good',
          cluster ? t('Nothing is known to be wrong.') : t('None of your consumer groups is in trouble.')),
        cluster?.unprotected && notice('warn', cluster.unprotected),
        !mayOperate() && notice('', whyNot())),
      cluster ? describe(cluster) : muted(t('The nodes are shown to users with the permission get on the cluster.')),
    ];
  },
});

/** @param {Cluster} cluster */
function describe(cluster) {
  const groups = groupsOf(cluster);
  return groups.length === 1 ? describeGroup(groups[0], graphsHere()) : [
    graphsHere(),
    groups.map(g => h('div', {class: 'broker-group'},
      h('h2', {}, t('Broker group'), ' ', g.name, ' ', viewOf(g)?.homeGroup === g.name && badge(t('home'))),
      describeGroup(g, null))),
  ];
}

/** @type {(group: BrokerGroup, graphs: Child) => Child} */
function describeGroup(group, graphs) {
  const {nodes, leader} = group, view = viewOf(group), up = nodes.filter(n => n.status).length;
  return [
    figures(
      [t('Leader'), leader || t('none'), !leader && 'bad'],
      [t('Nodes that respond'), t('{up} of {all}', {up, all: nodes.length}), up < nodes.length && 'warn'],
      view !== undefined && [t('Commit log'), bytes(difference(view.logMax, view.logMin))],
      view !== undefined && [t('Queues in use'), number(view.queues)],
      diskFigure(nodes)),
    graphs,
    section(t('Nodes'), table(t('Nodes'), nodes,
      [t('Node'), n => h('strong', {}, n.nodeId ?? '?')],
      [t('Role'), role],
      [t('Replication lag'), lag],
      [t('Up'), n => n.status && duration(n.status.uptimeSeconds * 1000)],
      [t('Disk'), n => n.status && disk(n.status), 'wide'],
      [t('Version'), n => n.status?.version, 'wide'],
      [t('Client address'), n => n.address, 'wide'])),
    registrations(nodes),
    view && tieredCluster(view, nodes),
    view && section(t('Details'), facts([
      [t('Cluster'), `${view.clusterName} (${view.clusterId || t('not formed yet')})`],
      [t('Broker group'), view.group],
      [t('Raft term'), number(view.term)],
      [t('Feature level'), view.clusterLevel ?? 1],
      [t('Durability'), view.durability],
      view.backup && [t('Backup'), view.backup.ageMillis < 0 ?
        t('{place}, age unknown', {place: view.backup.place}) :
        t('{place}, {age} old', {place: view.backup.place, age: duration(view.backup.ageMillis)})],
      view.backup?.notes && [t('Backup'), view.backup.notes.join('; ')],
    ])),
  ];
}

/**
 * The state of each node at each name server of RocketMQ, while topics move in from there.
 * @type {(nodes: ClusterNode[]) => Child}
 */
function registrations(nodes) {
  const rows = nodes.flatMap(n => (n.status?.registrations ?? []).map(r => ({...r, node: n.nodeId})))
    .toSorted((a, b) => a.nameServer.localeCompare(b.nameServer));
  const title = t('Registration with RocketMQ');
  return rows.length > 0 && section(title, table(title, rows,
    [t('Name server'), r => r.nameServer],
    [t('Node'), r => r.node],
    [t('State'), r => r.listed ? badge(t('registered'), r.problem ? 'warn' : 'good') :
      badge(t('not registered'), 'bad')]));
}

/** @type {Record<string, [string, string]>} The text and tone of each state of a disk that is not fine. */
const diskStates = {
  filling: [t('filling'), 'warn'],
  deleting: [t('deleting messages'), 'bad'],
  refusing: [t('refusing messages'), 'bad'],
};

/**
 * The time that the first disk has left, while one is filling.
 * @param {ClusterNode[]} nodes
 * @returns {[string, string, string] | false}
 */
function diskFigure(nodes) {
  const [first] = nodes.flatMap(n => n.status?.disk ?? []).filter(d => diskStates[d.state] && d.secondsLeft >= 0)
    .toSorted((a, b) => a.secondsLeft - b.secondsLeft);
  return first !== undefined && [
    first.deletes ? t('Time until unread messages are deleted') : t('Time until new messages are refused'),
    first.secondsLeft > 0 ? duration(first.secondsLeft * 1000) : t('none left'), diskStates[first.state][1]];
}

/** @param {ClusterNode} node */
const lag = ({behind}) => !behind ? '' : behind.entries > 0 ?
  `${counted(behind.entries, '{n} entry', '{n} entries')}, ${bytes(behind.bytes)}` : t('none');

/** @type {Values} */
const roles = {leader: t('leader'), follower: t('follower'), candidate: t('candidate'), stopped: t('stopped')};

/** @param {ClusterNode} node */
function role(node) {
  const s = node.status;
  if (!s) return badge(t('no response'), 'bad');
  return [
    badge(roles[s.role] ?? s.role, s.ready ? 'good' : s.role === 'follower' ? '' : 'warn'),
    s.neverVotes ? badge(t('never votes'), '') : !votes(node) && badge(t('no vote'), 'warn'),
    s.drain && badge(t('draining'), 'warn'),
  ];
}

/** @param {NodeStatus} status */
function disk({diskProblem, diskRatio, diskTotal = 0, disk: outlook}) {
  if (diskProblem) return badge(t('disk error'), 'bad');
  return diskTotal > 0 && diskRatio >= 0 && [
    h('meter', {value: diskRatio, low: .75, high: .9, optimum: 0, 'aria-label': t('Disk in use')}),
    t('{percent}% of {size}', {percent: Math.round(100 * diskRatio), size: bytes(diskTotal)}),
    outlook && diskStates[outlook.state] && [' ', badge(...diskStates[outlook.state])],
  ];
}

/** @type {(leader: string, candidates: ClusterNode[]) => void} */
function moveLeader(leader, candidates) {
  openDialog({
    title: t('Move the leader'),
    content: [
      h('p', {}, t('{leader} leads now. Writes pause for the time of one election.', {leader})),
      choice(t('New leader'), {name: 'to'},
        candidates.map(n => [n.nodeId ?? '',
          t('{node} (lag: {lag})', {node: (n.brokerGroup ? n.brokerGroup + ': ' : '') + n.nodeId, lag: lag(n)})])),
      checkbox(t('Forward sends until clients know the new leader'), {name: 'forward', checked: true}),
    ],
    confirm: t('Move'),
    submit: async ({to, forward}) =>
      t('Leadership was moved to {leader}.', await post(['cluster', 'transfer'], {to, forward: Boolean(forward)})),
  });
}
