// Resets a group's offsets. Only offsets that were shown in the preview are applied.

import {get, post} from './api.js';
import {openDialog} from './dialog.js';
import {h, update} from './dom.js';
import {difference, localTime, number, universalTime} from './format.js';
import {brokerColumn, choice, field, notice, table} from './parts.js';
import {counted, t} from './text.js';

/**
 * The text of each target, and its field. Offsets are typed as text, since an input of numbers rounds large ones.
 * @type {Record<string, [string, (() => HTMLElement)?]>}
 */
export const targets = {
  first: [t('The first message')],
  last: [t('The end: skip all messages')],
  time: [t('A time'), () => field(t('Time'),
    {name: 'time', type: 'datetime-local', step: 1, required: true, value: localTime(Date.now() - 3600000)})],
  offset: [t('An offset'), () => field(t('Offset'),
    {name: 'offset', required: true, pattern: '\\d+', inputmode: 'numeric'})],
  shift: [t('Some messages earlier or later'), () => field(t('Messages in each queue'),
    {name: 'shiftBy', required: true, pattern: '[+\\-]?\\d+'}, t('A negative number goes back.'))],
};

/** @param {Group} group */
export function resetOffsets({group, queues}) {
  const path = ['groups', group, 'reset'], topics = [...new Set(queues.map(q => q.topic))];
  const detail = h('div', {}), preview = h('div', {role: 'status'});
  /** @type {Reset | null} */
  let plan = null;
  let edits = 0;
  const {button, form} = openDialog({
    title: t('Reset offsets of {group}', {group}),
    content: [
      field(t('Topic'), {name: 'topic', required: true, list: 'consumed', value: topics.find(name => name[0] !== '%')}),
      h('datalist', {id: 'consumed'}, topics.map(value => h('option', {value}))),
      field(t('Queue'), {name: 'queue', type: 'number', min: 0, placeholder: t('All queues')}),
      choice(t('Continue at'), {name: 'target'}, Object.entries(targets).map(([value, [text]]) => [value, text])),
      detail, preview,
    ],
    confirm: t('Preview'),
    oninput({target}) {
      if (target.name === 'target') detail.replaceChildren(targets[target.value][1]?.() ?? '');
      edits++;
      show(null);
    },
    async submit({target, time, ...query}) {
      if (plan) return apply(path, plan);
      const asked = edits;
      /** @type {Reset} */
      const answer = await get(path, {...query, to: targets[target][1] ? universalTime(time) : target});
      if (asked === edits) show(answer);
    },
  });
  ignoreRepeats(button, form);

  /** @param {Reset | null} answer */
  function show(answer) {
    plan = answer && isNeeded(answer) ? answer : null;
    button.textContent = plan ? t('Apply reset') : t('Preview');
    update(preview,
      plan ? describe(plan) : answer && notice('', t('Nothing changes: the consumer group is there already.')));
  }
}

/**
 * The second half of a double click on Preview, or a key that is held, is no confirmation.
 * @type {(button: HTMLElement, form: HTMLElement) => void}
 */
export function ignoreRepeats(button, form) {
  button.onclick = event => event.detail < 2;
  form.onkeydown = event => !(event.repeat && event.key === 'Enter');
}

/** @param {ResetQueue} q */
const change = q => difference(q.to, q.from);

/** @param {Reset} plan */
const isNeeded = ({queues, running, waits}) =>
  running || waits || queues.some(q => q.unset || q.repeated || change(q) !== 0n);

/** @param {Reset} plan */
function describe({queues, running, waits}) {
  /** @param {'skipped' | 'repeated'} key */
  const sum = key => queues.reduce((n, q) => n + BigInt(q[key] ?? 0), 0n);
  const skipped = sum('skipped'), repeated = sum('repeated');
  return [
    notice('warn', [
      repeated > 0n && counted(repeated, '{n} message will be consumed again.', '{n} messages will be consumed again.'),
      skipped > 0n && counted(skipped, '{n} message will be skipped.', '{n} messages will be skipped.'),
      running && t('Running consumers may be ahead of their stored offsets.'),
      waits && !running &&
        t('A disconnected clustering push consumer is moved, unless another member reads its queues first.'),
      queues.some(q => q.unset) && t('The consumer group gets offsets in queues where it has none yet.'),
      queues.some(q => q.limited) && t('* is the nearest offset that the queue has.'),
    ].filter(Boolean).join(' ')),
    table(t('Preview'), queues, [t('Queue'), q => q.queue], brokerColumn(queues),
      [t('From'), q => q.unset ? t('none') : number(q.from), 'number'],
      [t('To'), q => number(q.to) + (q.limited ? ' *' : ''), 'number'],
      [t('Difference'), q => (change(q) > 0n ? '+' : '') + number(change(q)), 'number']),
  ];
}

/** @type {(path: string[], plan: Reset) => Promise<Child>} */
async function apply(path, {topic, queues, forward}) {
  /** @type {Reset} */
  const done = await post(path, {topic, forward, queues: queues.map(({broker, queue, to}) => ({broker, queue, to}))});
  if (!done.applied && !done.waits) return t('Nothing was changed: the consumer group is there already.');
  return [t('The offsets in {topic} were reset.', {topic}), ' ', done.notified > 0 &&
    counted(done.notified, '{n} consumer resumes there within 60 s.', '{n} consumers resume there within 60 s.')];
}
