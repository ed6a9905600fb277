// The page that asks for a token. It stands in for the page that the address names, which follows it.

import {get, token} from './api.js';
import {h, update} from './dom.js';
import {code, field, notice, valuesOf} from './parts.js';

export function signInPage(signedIn) {
  async function onsubmit(event) {
    event.preventDefault();
    token.set(valuesOf(event.target).token);
    try {
      await get(['session']);
      signedIn();
    } catch (error) {
      token.set(null);
      update(document.getElementById('failure'), notice('bad', error.message));
    }
  }
  return {
    title: 'Sign in',
    once: true,
    form: h('form', {class: 'bar', onsubmit},
      field('Token', {name: 'token', type: 'password', required: true, pattern: '[ -~]+'}),
      h('button', {class: 'primary'}, 'Sign in')),
    load: () => null,
    show: () => [
      !isSecureContext && notice('warn', 'This connection is not encrypted. Use https:// before you enter a token.'),
      h('p', {class: 'muted'}, 'The token is in the file ', code('http.token'),
        ' of the node’s security folder. This tab keeps it until you close it or sign out.'),
    ],
  };
}
