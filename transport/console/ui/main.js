// Shows the page that the address names, and keeps it up to date. types.d.ts says what a page is.

import {collectMissing, failureOf, get, session, token} from './api.js';
import {consumersPage, producersPage} from './clients.js';
import {clusterPage, loadCluster, otherConsoles} from './cluster.js';
import {deadLettersPage, deadLetterQueuesPage} from './dead-letters.js';
import {h, part, update} from './dom.js';
import {groupPage, groupsPage} from './groups.js';
import {inFlightPage} from './in-flight.js';
import {litePage} from './lite.js';
import {livePage} from './live.js';
import {messagePage} from './message.js';
import {empty, href, link, mayOperate, notice, whyNot} from './parts.js';
import {quotasPage} from './quotas.js';
import {searchPage} from './search.js';
import {signInPage} from './sign-in.js';
import {language, t} from './text.js';
import {timersPage} from './timers.js';
import {topicPage, topicsPage} from './topics.js';
import {transactionsPage} from './transactions.js';
import {userPage, usersPage} from './users.js';

const refreshMillis = 2000;

const topicViews = new Map(Object.entries({'live': livePage, 'lite-topics': litePage}));

/**
 * The entries of the menu by the first part of the path, each with its pages by the length of the path.
 * @type {[string, [string, ...((place: Place) => Page<any> | undefined)[]]][]}
 */
const entries = [
  ['cluster', [t('Cluster'), clusterPage]],
  ['topics', [t('Topics'), topicsPage, topicPage, place => topicViews.get(place.path[2])?.(place)]],
  ['groups', [t('Groups'), groupsPage, groupPage,
    place => place.path[2] === 'in-flight' ? inFlightPage(place) : undefined]],
  ['messages', [t('Messages'), searchPage, messagePage]],
  ['dead-letters', [t('Dead letters'), deadLetterQueuesPage, deadLettersPage]],
  ['timers', [t('Timers'), timersPage]],
  ['transactions', [t('Transactions'), transactionsPage]],
  ['quotas', [t('Quotas'), quotasPage]],
  ['producers', [t('Producers'), producersPage]],
  ['consumers', [t('Consumers'), consumersPage]],
  ['users', [t('Users'), usersPage, userPage]],
];
const menu = new Map(entries);

/** @type {(title: string, content: Child) => Page<null>} */
const plainPage = (title, content) => ({title, once: true, load: () => null, show: () => content});

/** @type {Page<any> | undefined} */
let page;
let timer = 0;
let loads = 0; // only the answer to the newest one is shown

/** @returns {Place} */
function currentPlace() {
  const [, path, search] = location.hash.match(/^#?\/?([^?]*?)\/?(?:\?(.*))?$/) ?? [];
  /** @param {string} text */
  const decode = text => {
    try {
      return decodeURIComponent(text);
    } catch {
      return text; // typed with a bare %, as in %RETRY%billing
    }
  };
  return {path: (path || 'cluster').split('/').map(decode), query: Object.fromEntries(new URLSearchParams(search))};
}

/** @type {(place: Place) => Page<any>} */
function pageAt(place) {
  if (session.right === 'none') return signInPage(start);
  if ((['messages', 'timers', 'transactions'].includes(place.path[0]) || place.path[2] === 'live') && !mayOperate()) {
    return plainPage(t('Messages'), empty(t('Messages are hidden'), whyNot()));
  }
  const [, ...pages] = menu.get(place.path[0]) ?? [];
  return pages[place.path.length - 1]?.(place) ??
    plainPage(t('Not found'), empty(t('The console has no such page'), link(t('Go to the cluster'), ['cluster'])));
}

/** @param {Page<any>} [wanted] is shown instead of the page of the address */
function open(wanted) {
  const place = currentPlace(), [first, second] = place.path;
  page?.graphs?.close();
  page = wanted ?? pageAt(place);
  document.title = `${page.title} · ${session.cluster ?? 'RaftMQ'}`;
  document.querySelector('dialog')?.close();
  update(part('pages'), entries.map(([name, [text]]) => (name !== 'users' || session.right === 'administer') &&
    h('a', {href: href([name]), 'aria-current': name === first && 'page'}, text)));
  const above = place.path.length > 2 ? second : second && menu.get(first)?.[0];
  const title = h('h1', {tabindex: -1}, page.title);
  part('head').replaceChildren(h('div', {class: 'title'},
    h('div', {}, above && link(`‹ ${above}`, place.path.slice(0, -1)), title), h('div', {id: 'actions'})),
  page.form ?? '');
  update(part('done'));
  update(part('failure'));
  part('content').replaceChildren(h('p', {id: 'loading', class: 'muted'}, t('Loading…')));
  scrollTo(0, 0);
  (page.form?.querySelector('.sign-in')?.querySelector('input') ?? title).focus();
  refresh();
}

/** @param {string[]} brokerGroups */
const incomplete = brokerGroups => notice('warn',
  t('This page is incomplete. It lacks these broker groups, which do not respond: {names}.',
    {names: brokerGroups.join(', ')}), ' ', link(t('Show the cluster'), ['cluster']));

async function refresh() {
  if (!page) return;
  clearTimeout(timer);
  const load = ++loads;
  const missing = collectMissing();
  try {
    const data = await page.load();
    if (load !== loads) return;
    update(part('content'), page.show(data));
    update(part('actions'), page.actions?.(data));
    update(part('failure'), missing.size > 0 && incomplete([...missing]));
    part('content').className = '';
    page.graphs?.refresh();
    if (page.once) return;
  } catch (error) {
    if (load !== loads) return;
    if (failureOf(error).status === 401) return start();
    if (!showFailure(error) && page.once) return;
  }
  timer = setTimeout(() => document.hidden || refresh(), refreshMillis);
}

/**
 * Returns whether the failure may pass. What was loaded before it then stays, dimmed.
 * @param {unknown} error
 */
function showFailure(error) {
  const {status, message, passing} = failureOf(error);
  document.getElementById('loading')?.remove();
  part('content').className = 'stale';
  if (passing) {
    update(part('failure'), notice('bad', message, h('br', {}), t('Trying again.'), ' ',
      status === 0 ? otherConsoles() : link(t('Show the cluster'), ['cluster'])));
  } else {
    update(part('content'));
    document.getElementById('actions')?.replaceChildren();
    const title = {403: t('No permission'), 404: t('Not found')}[status] ?? t('This page cannot be shown');
    update(part('failure'), empty(title, message));
  }
  return passing;
}

/**
 * Finds out what the visitor may do, and opens the page.
 * @returns {Promise<void>}
 */
async function start() {
  clearTimeout(timer);
  try {
    Object.assign(session, {node: undefined, cluster: undefined, user: undefined}, await get(['session']));
  } catch (error) {
    if (failureOf(error).status === 401 && token.get()) return signOut();
    showFailure(error);
    timer = setTimeout(start, refreshMillis);
    return;
  }
  update(part('place'), session.node && `${session.cluster} · ${session.node}`,
    session.user && h('div', {}, t('Signed in as {user}', {user: session.user})),
    session.right === 'overview' && h('div', {title: whyNot()}, t('Overview only')));
  part('account').hidden = !session.tokens || !token.get() && session.right === 'none';
  part('account').textContent = token.get() ? t('Sign out') : t('Sign in');
  open();
  // This is for otherConsoles. If it fails, so does the page, which says why.
  if (session.node) loadCluster().catch(() => {});
}

function signOut() {
  token.set(null);
  return start();
}

function offerThemes() {
  const select = /** @type {HTMLSelectElement} */ (part('theme'));
  update(select, [['', t('System theme')], ['light', t('Light')], ['dark', t('Dark')]].map(([value, text]) =>
    h('option', {value}, text)));
  select.ariaLabel = t('Theme');
  document.documentElement.dataset.theme = select.value = localStorage.getItem('theme') ?? '';
  select.onchange = () => localStorage.setItem('theme', document.documentElement.dataset.theme = select.value);
}

document.documentElement.lang = language;
part('pages').ariaLabel = t('Pages');
offerThemes();
part('account').onclick = () => token.get() ? signOut() : open(signInPage(start));
addEventListener('hashchange', () => page && open());
addEventListener('outdated', refresh);
document.addEventListener('visibilitychange', () => !document.hidden && refresh());
addEventListener('keydown', event => {
  const search = part('head').querySelector('input');
  const typing = event.target instanceof Element && event.target.closest('input, dialog');
  if (event.key !== '/' || event.ctrlKey || event.metaKey || !search || typing) return;
  event.preventDefault();
  search.focus();
});
start();
