// The users of access control and their permissions. Only administrators get these pages.

import {get, post, session} from './api.js';
import {confirmDeletion, openDialog} from './dialog.js';
import {h} from './dom.js';
import {listPage} from './list.js';
import {
  action, badge, checkbox, choice, code, empty, field, link, muted, notice, table, tableSection,
} from './parts.js';
import {t} from './text.js';

/** @param {User} user */
const states = user => [
  user.enabled ? badge(t('enabled'), 'good') : badge(t('disabled'), 'bad'), ' ',
  user.administrator && badge(t('administrator')), ' ',
  user.oldSecret && badge(t('two secret keys'), 'warn'),
];

/** @type {(place: Place) => Page<List<User>>} */
export const usersPage = place => listPage(place, {
  title: t('Users'),
  actions: () => action(t('Create user'), createUser, true, {kind: 'primary'}),
  none: () => empty(t('No users')),
  show: users => table(t('Users'), users,
    [t('User'), ({name}) => link(name, ['users', name])], [t('State'), states, 'wide']),
});

/** @type {(place: Place) => Page<User & {permissions: Permission[]}>} */
export const userPage = place => ({
  title: place.path[1],
  load: () => get(place.path),
  actions: user => [
    action(t('Add permission'), () => setPermission(user.name), true, {kind: 'primary'}),
    action(t('Change'), () => changeUser(user), true),
    action(t('New secret key'), () => newSecret(user), true),
    action(t('Delete'), () => confirmDeletion(place.path, t('The user’s clients are disconnected.')), true,
      {kind: 'bad'}),
  ],
  show: ({permissions, ...user}) => [
    h('p', {}, states(user)),
    user.administrator && notice('', t('An administrator may do everything, whatever the permissions say.')),
    tableSection(place, {
      title: t('Permissions'),
      parameter: 'permissions',
      none: empty(t('No permissions'), t('What no permission allows is denied.')),
    }, permissions,
    [t('Resource'), p => code(p.resource)],
    [t('Decision'), p => [p.decision === 'allow' ? badge(t('allow'), 'good') : badge(t('deny'), 'bad'), ' ',
      p.default && badge(t('default')), p.decision === 'allow' && !p.exclusive && badge(t('additive'))]],
    [t('Actions'), p => p.actions.join(', ')],
    [t('Sources'), p => p.sources?.join(', ') ?? t('Any')],
    ['', p => [
      action(t('Edit'), () => setPermission(user.name, p), true), ' ',
      action(t('Remove'), () => removePermission(user.name, p, permissions), true, {kind: 'bad'}),
    ], 'number wide']),
  ],
});

/** @param {Keys} keys */
const showKeys = ({accessKey, secretKey}) => [t('Copy the secret key now. It is not shown again.'), h('br', {}),
  code(`accessKey: ${accessKey}`), h('br', {}), code(`secretKey: ${secretKey}`)];

/** @param {boolean} checked */
const administratorBox = checked => checkbox(t('Administrator: may do everything'), {name: 'administrator', checked});

function createUser() {
  openDialog({
    title: t('Create a user'),
    content: [
      field(t('Name'), {name: 'name', required: true}, t('Clients use it as their access key.')),
      administratorBox(false),
    ],
    confirm: t('Create'),
    submit: async ({name, administrator}) =>
      showKeys(await post(['users'], {name, administrator: Boolean(administrator)})),
  });
}

/** @param {User} user */
function changeUser(user) {
  openDialog({
    title: t('Change {name}', {name: user.name}),
    content: [
      checkbox(t('Enabled: its requests are served'), {name: 'enabled', checked: user.enabled}),
      administratorBox(user.administrator),
      user.oldSecret && checkbox(t('Revoke the old secret key'), {name: 'revoke'}),
    ],
    confirm: t('Save'),
    async submit({enabled, administrator, revoke}) {
      await post(['users', user.name],
        {enabled: Boolean(enabled), administrator: Boolean(administrator), oldSecret: revoke ? false : undefined});
      return t('{name} was changed.', {name: user.name});
    },
  });
}

/** @param {User} user */
function newSecret({name}) {
  const own = name === session.user; // without the old key he would be signed out before he has seen the new one
  openDialog({
    title: t('New secret key for {name}', {name}),
    content: [
      checkbox(t('Keep the old key valid until I revoke it'), {name: 'keep', checked: true, disabled: own}),
      muted(t('Otherwise clients with the old key are disconnected at once.')),
    ],
    confirm: t('Make the key'),
    submit: async ({keep}) => showKeys(await post(['users', name], {newSecret: true, oldSecret: own || Boolean(keep)})),
  });
}

/** RocketMQ's actions with what they allow. */
const actions = {
  Pub: t('send'), Sub: t('consume'), Get: t('see settings and progress'), Create: t('create and change'),
  Update: t('reset offsets and resend'), Delete: t('delete'), List: t('see in lists'), All: t('everything'),
};

/** @type {(user: string, was?: Permission) => void} */
function setPermission(user, was) {
  const kinds = [['Topic', t('Topic')], ['Group', t('Group')], ['Cluster', t('Cluster')]];
  openDialog({
    title: t('Permission of {user}', {user}),
    content: [
      was ? h('p', {}, code(was.resource)) : h('div', {class: 'row'}, choice(t('Resource'), {name: 'kind'}, kinds),
        field(t('Name'), {name: 'name', required: true}, t('A final * matches every ending.'))),
      choice(t('Decision'), {name: 'decision'}, [['allow', t('allow')], ['deny', t('deny')]], was?.decision),
      h('div', {class: 'boxes'}, Object.entries(actions).map(([name, text]) =>
        checkbox(`${name}: ${text}`, {name, checked: was?.actions.includes(name)}))),
      field(t('Sources'), {name: 'sources', value: was?.sources?.join(', '), placeholder: t('Any')},
        t('Addresses or ranges such as 10.0.0.0/8, separated by commas')),
    ],
    confirm: t('Save'),
    async submit(values) {
      const resource = was?.resource ?? `${values.kind}:${values.name}`;
      await post(['users', user, 'permissions'], {
        resource,
        decision: values.decision,
        actions: Object.keys(actions).filter(name => name in values),
        sources: values.sources.split(/[\s,，;]+/).filter(Boolean),
        default: was?.default,
        additive: was?.decision === 'allow' && !was.exclusive,
      });
      return t('The permission for {resource} was set.', {resource});
    },
  });
}

/** @type {(user: string, permission: Permission, all: Permission[]) => void} */
function removePermission(user, {resource, default: fallback}, all) {
  const both = !fallback && all.some(p => p.resource === resource && p.default);
  openDialog({
    title: t('Permission of {user}', {user}),
    content: h('p', {}, t('Remove the permission for {resource}? This takes effect at once.', {resource}), ' ',
      both && t('The default for the same resource is removed with it.')),
    confirm: t('Remove permission'),
    kind: 'primary bad',
    async submit() {
      await post(['users', user, 'permissions', 'delete'], {resource, default: fallback});
      return t('The permission for {resource} was removed.', {resource});
    },
  });
}
