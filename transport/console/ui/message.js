// One message: where it is, its body and properties, and which groups have consumed it.

import {failureOf, get} from './api.js';
import {bodySection} from './body.js';
import {save} from './dialog.js';
import {h} from './dom.js';
import {duration, number, time} from './format.js';
import {badge, code, empty, facts, groupLink, muted, notice, section, table, topicLink} from './parts.js';
import {messageTable} from './search.js';
import {counted, rich, t} from './text.js';

/** @type {(place: Place) => Page<{items: Message[], trace?: Trace | Error}>} The trace is that of a single message. */
export const messagePage = place => ({
  title: t('Message'),
  once: true,
  async load() {
    /** @type {List<Message>} */
    const {items} = await get(place.path, place.query);
    if (items.length !== 1) return {items};
    // A message is shown also if its trace fails.
    const trace = await /** @type {Promise<Trace>} */ (get(['messages', items[0].id, 'trace'])).catch(failureOf);
    return {items, trace};
  },
  actions: ({items}) => items.length === 1 &&
    h('button', {onclick: () => save(items[0].id + '.bin', ['messages', items[0].id, 'body'])}, t('Download body')),
  show: ({items, trace}) => trace ? describe(items[0], trace) :
    [notice('', t('{n} messages have this id.', {n: items.length})), messageTable(items, [t('Topic'), m => m.topic])],
});

/** @type {(m: Message, trace: Trace | Error) => Child} */
const describe = (m, trace) => [
  facts([
    Boolean(m.properties.UNIQ_KEY) && [t('Message id (msgId)'), code(m.properties.UNIQ_KEY)],
    [t('Offset id (offsetMsgId)'), code(m.id)],
    [t('Topic'), rich('{topic}, queue {queue}, offset {offset}',
      {topic: topicLink(m), queue: m.queue, offset: number(m.offset)})],
    [t('Sent'), t('{time} from {host}', {time: time(m.born), host: m.bornHost})],
    'sent' in trace && [t('Producer group'), trace.sent?.group],
    [t('Stored'), time(m.stored)],
    Boolean(m.reconsumeTimes) && [t('Sent back'), counted(m.reconsumeTimes ?? 0, '{n} time', '{n} times')],
  ]),
  bodySection(m),
  section(t('Properties'), facts(Object.entries(m.properties).map(([name, value]) => [name, code(value)]))),
  section(t('Consumer groups'), trace instanceof Error ? notice('bad', trace.message) : consumers(trace)),
];

/** @type {Record<string, [string, string?]>} The text and tone of each state. */
const states = {
  'consumed': [t('consumed'), 'good'],
  'waiting': [t('waiting')],
  'in flight': [t('in flight')],
  'skipped': [t('skipped by a reset'), 'warn'],
  'filtered': [t('filtered')],
  'consumed or skipped': [t('consumed or skipped'), 'good'],
  'lite topic expired': [t('lite topic expired')],
  'retrying': [t('retrying'), 'warn'],
  'dead letter': [t('dead letter'), 'bad'],
};

/** @param {Delivery} delivery */
function outcome({tookMillis, success}) {
  if (tookMillis < 0) return t('not ended');
  const took = {time: duration(tookMillis)};
  return success ? t('done in {time}', took) : t('failed in {time}', took);
}

/** @param {Trace} trace */
function consumers({groups, moreGroups}) {
  if (groups.length === 0) return empty(t('No consumer group consumes this topic'));
  return [
    table(t('Consumer groups'), groups,
      [t('Group'), groupLink],
      [t('State'), g => badge(...states[g.state] ?? [g.state])],
      [t('Retries'), g => g.retries ?? 0, 'number'],
      groups.some(g => g.interventions) && [t('By an operator'), g => g.interventions?.map(was =>
        h('div', {}, `${time(was.millis)}, ${was.action === 'released' ? t('released') : t('dead letter')}`))],
      groups.some(g => g.deliveries) &&
        [t('Deliveries'), g => g.deliveries?.map(d => h('div', {}, `${time(d.at)}, ${outcome(d)}`)), 'wide']),
    moreGroups && muted(counted(moreGroups, 'and {n} more consumer group', 'and {n} more consumer groups')),
  ];
}
