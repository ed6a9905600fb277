// The producers and consumers that are connected.

import {time} from './format.js';
import {listPage} from './list.js';
import {empty, groupLink, table} from './parts.js';
import {t} from './text.js';

/** @type {Column<Client>[]} */
export const clientColumns = [
  [t('Client id'), c => c.clientId, 'wide'],
  [t('Address'), c => c.address, 'wide'],
  [t('Language'), c => c.language],
  [t('Version'), c => c.version],
];

/** @type {(place: Place) => Page<List<Connection>>} */
export const producersPage = place => listPage(place, {
  title: t('Producers'),
  all: t('Include the clients’ inner producers'),
  none: () => empty(t('No producer is connected'), t('A producer is listed here after its first heartbeat.')),
  show: connections => table(t('Producers'), connections,
    [t('Producer group'), c => c.group], ...clientColumns, [t('Last seen'), c => time(c.lastSeen), 'wide']),
});

/** @type {(place: Place) => Page<List<Connection>>} */
export const consumersPage = place => listPage(place, {
  title: t('Consumers'),
  none: () => empty(t('No consumer is online'), t('raftmq consume reads without becoming a member.')),
  show: connections => table(t('Consumers'), connections, [t('Group'), groupLink], ...clientColumns),
});
