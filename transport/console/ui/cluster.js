// The cluster: its nodes, what is wrong, and moving the leader.

import {get, post, session} from './api.js';
import {openDialog} from './dialog.js';
import {h} from './dom.js';
import {bytes, difference, duration, number} from './format.js';
import {action, badge, choice, facts, figures, howToOperate, mayOperate, notice, section, table} from './parts.js';

let peers = []; // as last seen

// viewOf is the status that speaks for the cluster.
const viewOf = ({nodes, leader}) => nodes.find(n => n.status && (!leader || n.nodeId === leader)).status;
const votes = node => peers.some(p => p.nodeId === node.nodeId && p.suffrage === 'voter');

export async function loadCluster() {
  const cluster = await get(['cluster']);
  peers = viewOf(cluster).peers ?? [];
  return cluster;
}

// otherConsoles links to the same page on the other nodes, for when this one is gone.
export function otherConsoles() {
  const others = peers.filter(p => p.httpAddr && p.nodeId !== session.node && p.suffrage !== 'none');
  return others.length > 0 && ['This page on another node:',
    others.map(p => [' ', h('a', {href: `//${p.httpAddr}/ui/${location.hash}`}, p.nodeId)])];
}

export const clusterPage = () => ({
  title: 'Cluster',
  load: loadCluster,
  actions({nodes, leader}) {
    const candidates = nodes.filter(n => n.status && n.nodeId !== leader && votes(n));
    return action('Move leader', () => moveLeader(leader, candidates), leader !== '' && candidates.length > 0);
  },
  show(cluster) {
    const {nodes, leader, problems} = cluster, view = viewOf(cluster), up = nodes.filter(n => n.status).length;
    return [
      h('div', {id: 'problems'},
        problems.map(text => notice(leader ? 'warn' : 'bad', text)),
        problems.length === 0 && notice('good', 'Nothing is known to be wrong.'),
        cluster.unprotected && notice('warn', cluster.unprotected),
        !mayOperate() && notice('', howToOperate())),
      figures(
        ['Leader', leader || 'none', !leader && 'bad'],
        ['Nodes that answer', `${up} of ${nodes.length}`, up < nodes.length && 'warn'],
        ['Commit log', bytes(difference(view.logMax, view.logMin))],
        ['Queues in use', number(view.queues)]),
      section('Nodes', nodeTable(nodes)),
      section('Details', facts([
        ['Cluster', `${view.clusterName} (${view.clusterId || 'not formed yet'})`],
        ['Broker group', view.group],
        ['Raft term', number(view.term)],
        ['Feature level', view.clusterLevel ?? 1],
        ['Durability', view.durability],
      ])),
    ];
  },
});

function nodeTable(nodes) {
  const known = cell => node => node.status && cell(node.status);
  return table('Nodes', nodes,
    ['Node', n => h('strong', {}, n.nodeId ?? '?')],
    ['Role', role],
    ['Replication lag', n => n.behind && lag(n.behind)],
    ['Up', known(s => duration(s.uptimeSeconds * 1000))],
    ['Disk', known(disk), 'wide'],
    ['Version', known(s => s.version), 'wide'],
    ['Client address', n => n.address, 'wide']);
}

const lag = behind => behind.entries > 0 ?
  `${number(behind.entries)} ${behind.entries > 1 ? 'entries' : 'entry'}, ${bytes(behind.bytes)}` : 'none';

function role(node) {
  const s = node.status;
  if (!s) return badge('no answer', 'bad');
  return [
    badge(s.role, s.ready ? 'good' : s.role === 'follower' ? '' : 'warn'),
    !votes(node) && badge('no vote', 'warn'),
    s.drain && badge('draining', 'warn'),
  ];
}

function disk(s) {
  if (s.diskProblem) return badge('failing', 'bad');
  return s.diskTotal > 0 && s.diskRatio >= 0 && [
    h('meter', {value: s.diskRatio, low: .75, high: .9, optimum: 0, 'aria-label': 'Disk in use'}),
    `${Math.round(100 * s.diskRatio)}% of ${bytes(s.diskTotal)}`,
  ];
}

function moveLeader(leader, candidates) {
  openDialog({
    title: 'Move the leader',
    content: [
      h('p', {}, `${leader} leads now. Writes pause for the time of one election.`),
      choice('New leader', {name: 'to'}, candidates.map(n => [n.nodeId, `${n.nodeId} (lag: ${lag(n.behind)})`])),
    ],
    confirm: 'Move',
    submit: async ({to}) => `Leadership was moved to ${(await post(['cluster', 'transfer'], {to})).leader}.`,
  });
}
