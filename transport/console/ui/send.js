// Sends a test message.

import {post} from './api.js';
import {openDialog} from './dialog.js';
import {h} from './dom.js';
import {action, field, link, muted} from './parts.js';
import {rich, t} from './text.js';

/** @type {(topic: string, may: Allowed, isParent?: boolean) => Child} */
export const sendAction = (topic, may, isParent) => action(t('Send message'), () => send(topic, isParent), may.send);

/** @type {(text: string) => Values} Reads lines of the form name=value. */
const propertiesOf = text => Object.fromEntries(text.split(/\r?\n/).filter(line => line.trim()).map(line => {
  const [, name, value] = line.match(/^([^=]+)=(.+)$/) ?? [];
  if (!name) throw new Error(t('The property “{line}” does not have the form name=value.', {line}));
  return [name.trim(), value.trim()];
}));

/** @type {(topic: string, isParent?: boolean) => void} */
function send(topic, isParent) {
  const body = h('textarea', {name: 'body', required: true, rows: 4, spellcheck: 'false'});
  openDialog({
    title: t('Send a message to {topic}', {topic}),
    content: [
      h('label', {}, t('Body'), body),
      h('div', {class: 'row'},
        field(t('Tag'), {name: 'tag'}),
        field(t('Keys'), {name: 'keys'}),
        isParent ? field(t('Lite topic'), {name: 'liteTopic', required: true}) :
          field(t('Queue'), {name: 'queue', type: 'number', min: 0, placeholder: t('Any')})),
      h('label', {}, t('Properties'), h('textarea', {name: 'properties', rows: 2, placeholder: t('name=value')})),
      field(t('Deliver at'), {name: 'due', type: 'datetime-local', step: 1}, t('Leave it empty to deliver at once.')),
      muted(t('The topic’s consumers get it like any other message.')),
    ],
    confirm: t('Send'),
    async submit({tag, keys, queue, properties: lines, due, liteTopic}) {
      const properties = propertiesOf(lines);
      if (liteTopic) properties.__LITE_TOPIC = liteTopic;
      if (due) properties.TIMER_DELIVER_MS = String(new Date(due).getTime());
      /** @type {{id: string, queue: number}} */
      const sent = await post(['messages'],
        {topic, tag, keys, queue: queue || undefined, properties, body: body.value});
      return rich('Message {id} was stored.', {id: link(sent.id, ['messages', sent.id])});
    },
  });
}
