// The quotas and their use.

import {get} from './api.js';
import {bytes, number} from './format.js';
import {badge, empty, pager, table} from './parts.js';
import {t} from './text.js';

const shownQuotas = 100;

/** @type {Record<Quota['state'], [string, string]>} text and tone, the worst first */
const states = {
  'refusing': [t('refusing'), 'bad'], 'full': [t('full'), 'bad'], 'nearly full': [t('nearly full'), 'warn'],
  'ok': [t('ok'), ''],
};

/** @type {(format: (n: Whole) => string, used: Whole, limit?: Whole) => string} */
const use = (format, used, limit) =>
  limit ? t('{used} of {limit}', {used: format(used), limit: format(limit)}) : format(used);

/** @type {(place: Place) => Page<{quotas: Quota[]}>} */
export const quotasPage = place => ({
  title: t('Quotas'),
  load: () => get(['quotas']),
  show({quotas}) {
    if (quotas.length === 0) return empty(t('No quotas'), t('An administrator sets one with raftmq quota set.'));
    const sorted = Object.keys(states).flatMap(state => quotas.filter(q => q.state === state));
    const from = Number(place.query.after) || 0, to = from + shownQuotas;
    return [
      table(t('Quotas'), sorted.slice(from, to),
        [t('Quota'), q => q.name],
        [t('State'), q => badge(...states[q.state])],
        [t('Size'), q => use(bytes, q.stored, q.maxStored), 'number'],
        [t('Send rate'), q => use(n => bytes(n) + '/s', q.sendRate, q.maxSendRate), 'number'],
        [t('Queues'), q => use(number, q.queues, q.maxQueues), 'number'],
        quotas.some(q => q.maxLiteTopics) &&
          [t('Lite topics'), q => use(number, q.liteTopics ?? 0, q.maxLiteTopics), 'number'],
        [t('Slowed'), q => number(q.slowed), 'number'],
        [t('Refused'), q => number(q.refused), 'number']),
      pager(place, to < sorted.length && to),
    ];
  },
});
