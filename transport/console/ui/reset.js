// Resets a group's offsets. Only offsets that were shown in the preview are applied.

import {get, post} from './api.js';
import {openDialog} from './dialog.js';
import {h, update} from './dom.js';
import {counted, difference, localTime, number, universalTime} from './format.js';
import {brokerColumn, choice, field, notice, table} from './parts.js';

// Offsets are typed as text, since an input of numbers rounds large ones.
const targets = {
  first: ['The first message'],
  last: ['The end: skip all messages'],
  time: ['A time', () => field('Time',
    {name: 'time', type: 'datetime-local', step: 1, required: true, value: localTime(Date.now() - 3600000)})],
  offset: ['An offset', () => field('Offset', {name: 'offset', required: true, pattern: '\\d+', inputmode: 'numeric'})],
  shift: ['Some messages earlier or later', () => field('Messages in each queue',
    {name: 'shiftBy', required: true, pattern: '[+\\-]?\\d+'}, 'A negative number goes back.')],
};

export function resetOffsets({group, queues}) {
  const path = ['groups', group, 'reset'], topics = [...new Set(queues.map(q => q.topic))];
  const detail = h('div', {}), preview = h('div', {role: 'status'});
  let plan, edits = 0;
  const {button} = openDialog({
    title: `Reset offsets of ${group}`,
    content: [
      field('Topic', {name: 'topic', required: true, list: 'consumed', value: topics.find(t => !t.startsWith('%'))}),
      h('datalist', {id: 'consumed'}, topics.map(value => h('option', {value}))),
      field('Queue', {name: 'queue', type: 'number', min: 0, placeholder: 'All queues'}),
      choice('Continue at', {name: 'target'}, Object.entries(targets).map(([value, [text]]) => [value, text])),
      detail, preview,
    ],
    confirm: 'Preview',
    oninput({target}) {
      if (target.name === 'target') detail.replaceChildren(targets[target.value][1]?.() ?? '');
      edits++;
      show(null);
    },
    async submit({target, time, ...query}) {
      if (plan) return apply(path, plan);
      const asked = edits;
      const answer = await get(path, {...query, to: targets[target][1] ? universalTime(time) : target});
      if (asked === edits) show(answer);
    },
  });
  // The second half of a double click on Preview, or a key that is held, is no confirmation.
  button.onclick = event => event.detail < 2;
  button.form.onkeydown = event => !(event.repeat && event.key === 'Enter');

  function show(answer) {
    plan = answer?.queues.some(q => q.unset || change(q) !== 0n) ? answer : null;
    button.textContent = plan ? 'Apply reset' : 'Preview';
    update(preview, plan ? describe(plan) : answer && notice('', 'Nothing changes: the group is there already.'));
  }
}

const change = q => difference(q.to, q.from);

function describe({queues}) {
  const sum = sign => queues.map(q => sign * change(q)).filter(n => n > 0n).reduce((a, b) => a + b, 0n);
  const skipped = sum(1n), repeated = sum(-1n);
  return [
    notice('warn',
      repeated > 0n && `${counted(repeated, 'message')} will be consumed again. `,
      skipped > 0n && `${counted(skipped, 'message')} will be skipped. `,
      queues.some(q => q.unset) && 'The group gets offsets in queues where it has none yet. ',
      queues.some(q => q.limited) && '* is the nearest offset that the queue has.'),
    table('Preview', queues, ['Queue', q => q.queue], brokerColumn(queues),
      ['From', q => q.unset ? 'none' : number(q.from), 'number'],
      ['To', q => number(q.to) + (q.limited ? ' *' : ''), 'number'],
      ['Change', q => (change(q) > 0n ? '+' : '') + number(change(q)), 'number']),
  ];
}

async function apply(path, {topic, queues}) {
  const done = await post(path, {topic, queues: queues.map(({broker, queue, to}) => ({broker, queue, to}))});
  if (!done.applied) return 'Nothing was changed: the group is there already.';
  return `The offsets in ${topic} were reset.` +
    (done.notified > 0 ? ` ${counted(done.notified, 'consumer')} will continue there within some ten seconds.` : '');
}
