// One message: where it is, its body and properties, and which groups have consumed it.

import {download, get} from './api.js';
import {bodySection} from './body.js';
import {report} from './dialog.js';
import {h} from './dom.js';
import {counted, duration, number, time} from './format.js';
import {badge, code, empty, facts, link, notice, section, table} from './parts.js';
import {messageTable} from './search.js';

export const messagePage = place => ({
  title: 'Message',
  once: true,
  async load() {
    const {items} = await get(place.path, place.query);
    // A message is shown also if its trace fails.
    const trace = items.length === 1 && await get(['messages', items[0].id, 'trace']).catch(error => ({error}));
    return {items, trace};
  },
  actions: ({items}) => items.length === 1 && h('button', {onclick: () => save(items[0].id)}, 'Download body'),
  show: ({items, trace}) => items.length === 1 ? describe(items[0], trace) :
    [notice('', `${items.length} messages have this id.`), messageTable(items, ['Topic', m => m.topic])],
});

const describe = (m, trace) => [
  facts([
    ['Id', code(m.id)],
    ['Topic', [link(m.topic, ['topics', m.topic]), `, queue ${m.queue}, offset ${number(m.offset)}`]],
    ['Sent', `${time(m.born)} from ${m.bornHost}`],
    trace.sent && ['Producer group', trace.sent.group],
    ['Stored', time(m.stored)],
    m.reconsumeTimes && ['Sent back', counted(m.reconsumeTimes, 'time')],
  ]),
  bodySection(m),
  section('Properties', facts(Object.entries(m.properties).map(([name, value]) => [name, code(value)]))),
  section('Consumer groups', consumers(trace)),
];

const tones = {'consumed': 'good', 'retrying': 'warn', 'dead letter': 'bad'};

function consumers({error, groups, moreGroups}) {
  if (error) return notice('bad', error.message);
  if (groups.length === 0) return empty('No group consumes this topic');
  const outcome = d => d.tookMillis < 0 ? 'not ended' : `${d.success ? 'done' : 'failed'} in ${duration(d.tookMillis)}`;
  return [
    table('Consumer groups', groups,
      ['Group', g => link(g.group, ['groups', g.group])],
      ['State', g => badge(g.state, tones[g.state])],
      ['Retries', g => g.retries ?? 0, 'number'],
      groups.some(g => g.deliveries) &&
        ['Deliveries', g => g.deliveries?.map(d => h('div', {}, `${time(d.at)}, ${outcome(d)}`)), 'wide']),
    moreGroups && h('p', {class: 'muted'}, `and ${counted(moreGroups, 'more group')}`),
  ];
}

// save fetches the body, since a plain link would not carry the token.
async function save(id) {
  try {
    const url = URL.createObjectURL(await download(['messages', id, 'body']));
    h('a', {href: url, download: id + '.bin'}).click();
    setTimeout(() => URL.revokeObjectURL(url), 60000);
  } catch (error) {
    report(notice('bad', error.message));
  }
}
