// The lite topics of a parent topic, and resetting a bound consumer group in them.

import {allowed, get, post} from './api.js';
import {openDialog} from './dialog.js';
import {h, update} from './dom.js';
import {difference, duration, number, time, universalTime} from './format.js';
import {filterForm} from './list.js';
import {
  action, brokerColumn, choice, empty, field, figures, link, muted, notice, pager, section, table,
} from './parts.js';
import {ignoreRepeats, targets} from './reset.js';
import {counted, t} from './text.js';

/** @type {(place: Place) => Page<[LiteTopicPage, Allowed]>} */
export const litePage = place => ({
  title: t('Lite topics of {name}', {name: place.path[1]}),
  form: filterForm(place,
    field(t('Name begins with'), {name: 'prefix', type: 'search', value: place.query.prefix}),
    field(t('Group'), {name: 'group', value: place.query.group}),
    choice(t('Sort by'), {name: 'sort'}, [['name', t('Name')], ['lag', t('Lag')]], place.query.sort)),
  load: () => Promise.all([get(place.path, place.query), allowed({topic: place.path[1], group: place.query.group})]),
  show: ([{items, total, next}, may]) => [
    items.length === 0 ? empty(t('No lite topics'), t('A lite topic begins with its first message.')) :
      liteTable(place, items, may),
    muted(t('Lite topics: {n}', {n: number(total)})),
    pager(place, next),
  ],
});

/** @type {(place: Place, rows: LiteTopic[], may: Allowed) => Child} */
function liteTable({path, query: {group}}, rows, may) {
  /** @type {Column<LiteTopic>[]} */
  const progress = [
    [t('Offset'), row => number(row.consumerOffset), 'number'],
    [t('Lag'), row => number(row.lag), 'number'],
    [t('Lag in time'), row => row.lag > 0 ? duration(row.lagMillis) : '–', 'number'],
    [t('In flight'), row => number(row.inFlight), 'number'],
    [t('Waiting retries'), row => number(row.retrying), 'number'],
    [t('Subscribers'), row => row.subscribers?.join(', ') ?? '–'],
    ['', row => action(t('Reset offsets'), () => resetLite(group, path[1], row), may.reset), 'number wide'],
  ];
  return table(t('Lite topics'), rows,
    [t('Name'), row => link(row.name, path, {group, liteTopic: row.name})],
    brokerColumn(rows),
    [t('Messages'), row => number(difference(row.maxOffset, row.minOffset)), 'number'],
    [t('End'), row => number(row.maxOffset), 'number'],
    [t('Newest message'), row => time(row.lastStored)],
    ...group ? progress : []);
}

/** @type {(group: string, lag: LiteLag) => Child} */
export const liteSection = (group, lag) => section(t('Lite topics of {name}', {name: lag.parent}),
  lag.unknown && notice('warn', t('The figures are incomplete, because a leader is still building its index.')),
  figures(
    [t('Lag with a subscriber'), number(lag.subscribed)],
    [t('Lag without a subscriber'), number(lag.others)],
    [t('Lite topics with a lag'), number(lag.names)],
    [t('Expired unread'), number(lag.expired)]),
  h('p', {}, link(t('Lite topics by lag'), ['topics', lag.parent, 'lite-topics'], {group, sort: 'lag'})));

/** @type {(moved: LiteReset) => string} */
const effects = ({liteTopics, skipped, repeated, notes = []}) => [
  counted(repeated, '{n} message will be consumed again.', '{n} messages will be consumed again.'),
  counted(skipped, '{n} message will be skipped.', '{n} messages will be skipped.'),
  ...notes,
  t('Lite topics: {n}', {n: number(liteTopics)}),
].join(' ');

/** @type {(group: string, topic: string, only?: LiteTopic) => void} Without a lite topic, it resets all. */
export function resetLite(group, topic, only) {
  const detail = h('div', {}), preview = h('div', {role: 'status'});
  const offered = ['first', 'last', 'time', ...only ? ['offset'] : []];
  let previewed = '';
  const {button, form} = openDialog({
    title: t('Reset offsets of {group}', {group}),
    content: [
      h('p', {}, only ? [t('Lite topic'), ' ', only.name] : t('All lite topics')),
      choice(t('Continue at'), {name: 'target'}, offered.map(value => [value, targets[value][0]])),
      detail, preview,
    ],
    confirm: t('Preview'),
    oninput({target}) {
      if (target.name === 'target') detail.replaceChildren(targets[target.value][1]?.() ?? '');
      previewed = '';
      button.textContent = t('Preview');
      update(preview);
    },
    async submit(values) {
      const to = values.offset ?? universalTime(values.time) ?? values.target, dryRun = previewed !== to;
      /** @type {LiteReset} */
      const moved = await post(['groups', group, 'lite-reset'],
        {topic, liteTopic: only?.name, broker: only?.broker, to, dryRun});
      if (!dryRun) return [t('The offsets in {topic} were reset.', {topic}), ' ', effects(moved)];
      previewed = to;
      button.textContent = t('Apply reset');
      update(preview, notice('warn', effects(moved)));
      return undefined;
    },
  });
  ignoreRepeats(button, form);
}
