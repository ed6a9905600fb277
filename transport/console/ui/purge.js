// Removes all messages of a topic, after it has shown what would be lost.

import {get, post} from './api.js';
import {openDialog} from './dialog.js';
import {number} from './format.js';
import {field, muted, notice} from './parts.js';
import {t} from './text.js';

const namedGroups = 10;

/** @param {Purge} purge */
const countsOf = ({messages, retries}) => ({messages: number(messages), retries: number(retries)});

/** @param {string} name of the topic */
export async function purgeTopic(name) {
  const path = ['topics', name, 'purge'];
  /** @type {Purge} */
  const plan = await get(path);
  const groups = plan.unread.slice(0, namedGroups).map(loss => `${loss.group} (${number(loss.messages)})`);
  if (plan.unread.length > namedGroups) groups.push('…');
  openDialog({
    title: t('Purge {name}', {name}),
    content: [
      notice('warn',
        t('All messages ({messages}) and their retries ({retries}) are lost, with those that arrive until you confirm.',
          countsOf(plan)), ' ',
        groups.length > 0 &&
          t('Consumer groups that have not consumed all of them: {groups}.', {groups: groups.join(', ')}), ' ',
        t('This cannot be undone.')),
      muted(t('Dead letters stay, and messages that wait for their time or their transaction still arrive.'), ' ',
        t('A purge frees no disk.')),
      field(t('Type the name to confirm'), {name: 'typed', required: true}),
    ],
    confirm: t('Purge for good'),
    kind: 'primary bad',
    async submit({typed}) {
      if (typed !== name) throw new Error(t('The name is {name}.', {name}));
      /** @type {Purge} */
      const done = await post(path);
      return t('{name} was purged of its messages ({messages}) and retries ({retries}).', {name, ...countsOf(done)});
    },
  });
}
