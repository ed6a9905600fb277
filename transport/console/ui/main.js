// Shows the page that the address names, and keeps it up to date.
//
// A page is made by a function of the place ({path, query}). It has a title, and load(), whose result is given to
// show() and, if there is one, to actions(). It may have a form, which a refresh leaves alone. With once, it is not
// loaded again after a success.

import {get, session, token} from './api.js';
import {clusterPage, loadCluster, otherConsoles} from './cluster.js';
import {deadLettersPage, deadLetterQueuesPage} from './dead-letters.js';
import {h, update} from './dom.js';
import {groupPage, groupsPage} from './groups.js';
import {messagePage} from './message.js';
import {empty, howToOperate, link, mayOperate, notice} from './parts.js';
import {searchPage} from './search.js';
import {signInPage} from './sign-in.js';
import {topicPage, topicsPage} from './topics.js';

const refreshMillis = 2000;

// The pages of a list and of one of its entries, by the first part of the path.
const pages = new Map([
  ['cluster', [clusterPage]],
  ['topics', [topicsPage, topicPage]],
  ['groups', [groupsPage, groupPage]],
  ['messages', [searchPage, messagePage]],
  ['dead-letters', [deadLetterQueuesPage, deadLettersPage]],
]);

const part = id => document.getElementById(id);
const plainPage = (title, content) => ({title, once: true, load: () => null, show: () => content});

let page, timer;
let loads = 0; // only the answer to the newest one is shown

function currentPlace() {
  const [, path, search] = location.hash.match(/^#?\/?([^?]*?)\/?(?:\?(.*))?$/);
  const decode = text => {
    try {
      return decodeURIComponent(text);
    } catch {
      return text; // typed with a bare %, as in %RETRY%billing
    }
  };
  return {path: (path || 'cluster').split('/').map(decode), query: Object.fromEntries(new URLSearchParams(search))};
}

function pageAt(place) {
  if (session.right === 'none') return signInPage(start);
  if (place.path[0] === 'messages' && !mayOperate()) {
    return plainPage('Messages', empty('Messages are hidden', howToOperate()));
  }
  return pages.get(place.path[0])?.[place.path.length - 1]?.(place) ??
    plainPage('Not found', empty('The console has no such page', link('Go to the cluster', ['cluster'])));
}

function open(wanted) {
  const place = currentPlace(), home = `#/${place.path[0]}`;
  page = wanted ?? pageAt(place);
  document.title = `${page.title} · ${session.cluster ?? 'RaftMQ'}`;
  document.querySelector('dialog')?.close();
  let parent;
  for (const a of document.querySelectorAll('header nav a')) {
    a.ariaCurrent = a.hash === home ? 'page' : null;
    if (a.hash === home && place.path.length > 1) parent = h('a', {href: home}, `‹ ${a.textContent}`);
  }
  const title = h('h1', {tabindex: -1}, page.title);
  part('head').replaceChildren(
    h('div', {class: 'title'}, h('div', {}, parent, title), h('div', {id: 'actions'})), page.form ?? '');
  update(part('done'));
  update(part('failure'));
  part('content').replaceChildren(h('p', {id: 'loading', class: 'muted'}, 'Loading…'));
  scrollTo(0, 0);
  (page.form?.querySelector('[type=password]') ?? title).focus();
  refresh();
}

async function refresh() {
  clearTimeout(timer);
  const load = ++loads;
  try {
    const data = await page.load();
    if (load !== loads) return;
    update(part('content'), page.show(data));
    update(part('actions'), page.actions?.(data));
    update(part('failure'));
    part('content').className = '';
    if (page.once) return;
  } catch (error) {
    if (load !== loads) return;
    if (error.status === 401) return start();
    if (!showFailure(error) && page.once) return;
  }
  timer = setTimeout(() => document.hidden || refresh(), refreshMillis);
}

// showFailure returns whether the failure may pass. What was loaded before it then stays, dimmed.
function showFailure(error) {
  const passing = error.status === 0 || error.status >= 500;
  part('loading')?.remove();
  part('content').className = 'stale';
  if (passing) {
    update(part('failure'), notice('bad', error.message, h('br', {}), 'Trying again. ',
      error.status === 0 ? otherConsoles() : link('Show the cluster', ['cluster'])));
  } else {
    update(part('content'));
    update(part('actions'));
    update(part('failure'), empty(error.status === 404 ? 'Not found' : 'This page cannot be shown', error.message));
  }
  return passing;
}

// start finds out what the visitor may do, and opens the page.
async function start() {
  clearTimeout(timer);
  try {
    Object.assign(session, {node: null, cluster: null}, await get(['session']));
  } catch (error) {
    if (error.status === 401 && token.get()) return signOut();
    showFailure(error);
    timer = setTimeout(start, refreshMillis);
    return;
  }
  update(part('place'), session.node && `${session.cluster} · ${session.node}`,
    session.right === 'overview' && h('div', {title: howToOperate()}, 'Overview only'));
  part('account').hidden = !session.tokens || !token.get() && session.right !== 'overview';
  part('account').textContent = token.get() ? 'Sign out' : 'Sign in';
  open();
  // For otherConsoles. If it fails, so does the page, which says why.
  if (session.node) loadCluster().catch(() => {});
}

function signOut() {
  token.set(null);
  return start();
}

function setTheme(theme) {
  document.documentElement.dataset.theme = part('theme').value = theme;
  localStorage.setItem('theme', theme);
}

setTheme(localStorage.getItem('theme') ?? '');
part('theme').onchange = event => setTheme(event.target.value);
part('account').onclick = () => token.get() ? signOut() : open(signInPage(start));
addEventListener('hashchange', () => page && open());
addEventListener('outdated', refresh);
document.addEventListener('visibilitychange', () => page && !document.hidden && refresh());
addEventListener('keydown', event => {
  const search = document.querySelector('#head input');
  if (event.key !== '/' || event.ctrlKey || event.metaKey || !search || event.target.closest('input, dialog')) return;
  event.preventDefault();
  search.focus();
});
start();
