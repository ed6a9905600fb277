// What the pages of the cluster and of a topic say about tiered storage.

import {bytes, difference, duration, number} from './format.js';
import {facts, groupLink, section, topicLink} from './parts.js';
import {t} from './text.js';

/** @type {(messages: Whole, size: Whole) => string} */
const amount = (messages, size) =>
  t('{messages} messages, {size}', {messages: number(messages), size: size < 0 ? '–' : bytes(size)});

/** @type {(holder: Holder) => [string, Child]} */
const holding = ({topic, group, messages, tiered}) => [t('Holds the oldest unread message'), [
  group ? groupLink({group}) : t('No consumer group consumes this topic'), ' (', topicLink({topic}), '): ',
  t('{messages} held, {tiered} of them tiered', {messages: number(messages), tiered: number(tiered)})]];

/** @type {(use: Pick<Topic, 'messages' | 'bytes' | 'tiered'>) => Child} */
export const tieredTopic = use => use.tiered && section(t('Tiered storage'), facts([
  [t('On the disks'), amount(difference(use.messages, use.tiered.messages), use.bytes)],
  [t('In the bucket'), amount(use.tiered.messages, use.tiered.bytes)],
  ...(use.tiered.holders ?? []).map(holding),
]));

/** @type {(view: NodeStatus, nodes: ClusterNode[]) => Child} */
export function tieredCluster({tiered, logMin, logMax}, nodes) {
  const year = 365 * 24 * 3600;
  const seconds = Math.min(...nodes.map(n => Number(n.status?.tiered?.secondsWithoutBucket ?? -1)).filter(s => s >= 0));
  return tiered && section(t('Tiered storage'), facts([
    [t('On the disks'), bytes(difference(logMax, logMin))],
    [t('In the bucket'), bytes(tiered.objectBytes)],
    tiered.on && [t('The disks last without the bucket'), seconds < year ? duration(seconds * 1000) : t('over a year')],
    !tiered.on && [t('Offloading'), t('turned off')],
    tiered.holder && holding(tiered.holder),
  ]));
}
