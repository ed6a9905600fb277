// The dialog in which a change is entered and confirmed.

import {download, failureOf, post} from './api.js';
import {h, part, update} from './dom.js';
import {field, href, notice, valuesOf} from './parts.js';
import {t} from './text.js';

/**
 * Shows a form.
 * @param {object} wanted
 * @param {string} wanted.title
 * @param {Child} wanted.content
 * @param {string} wanted.confirm is the text of its button
 * @param {(values: Values) => Promise<Child>} wanted.submit may return a text, which closes the dialog and is shown
 * @param {(event: {target: HTMLInputElement}) => void} [wanted.oninput]
 * @param {string} [wanted.kind] is the class of its button
 */
export function openDialog({title, content, confirm, submit, oninput, kind = 'primary'}) {
  const button = h('button', {class: kind}, confirm), failure = h('div', {role: 'alert'});
  const form = h('form', {onsubmit, oninput}, h('h2', {id: 'dialog-title'}, title), content, failure,
    h('div', {class: 'buttons'}, h('button', {type: 'button', onclick: () => dialog.close()}, t('Cancel')), button));
  /** @type {HTMLDialogElement} */
  const dialog = h('dialog', {'aria-labelledby': 'dialog-title', onclose: () => dialog.remove()}, form);

  /** @param {Event} event */
  async function onsubmit(event) {
    event.preventDefault();
    if (form.ariaBusy === 'true') return;
    form.ariaBusy = 'true'; // a disabled button would lose the focus
    update(failure);
    try {
      const done = await submit(valuesOf(form));
      if (done) {
        dialog.close();
        report(notice('good', done));
      }
    } catch (error) {
      const {message, passing} = failureOf(error);
      const text = notice('bad', message, passing && [h('br', {}), t('A change may still have been made.')]);
      if (dialog.open) update(failure, text);
      else report(text);
      failure.scrollIntoView({block: 'nearest'});
    }
    form.ariaBusy = 'false';
  }

  document.body.append(dialog);
  dialog.showModal();
  return {dialog, form, button};
}

/** @param {Child} outcome of an action. It is shown above the page, which is loaded again. */
export function report(outcome) {
  update(part('done'), outcome);
  dispatchEvent(new Event('outdated'));
}

/** @type {(action: Promise<void>) => Promise<void>} Reports the failure of an action that has no dialog yet. */
export const reporting = action => action.catch(error => report(notice('bad', failureOf(error).message)));

/** @type {(name: string, path: string[], query?: Query) => Promise<void>} Saves an answer as a file. */
export async function save(name, path, query) {
  try {
    const url = URL.createObjectURL(await download(path, query));
    h('a', {href: url, download: name}).click();
    setTimeout(() => URL.revokeObjectURL(url), 60000);
  } catch (error) {
    report(notice('bad', failureOf(error).message));
  }
}

/**
 * Deletes a topic, group or user after its name was typed, and goes to the list.
 * @param {string[]} path has the list and the name
 * @param {Child} losses says what is lost
 */
export function confirmDeletion([list, name], losses) {
  openDialog({
    title: t('Delete {name}', {name}),
    content: [notice('warn', losses, ' ', t('This cannot be undone.')),
      field(t('Type the name to confirm'), {name: 'typed', required: true})],
    confirm: t('Delete for good'),
    kind: 'primary bad',
    async submit({typed}) {
      if (typed !== name) throw new Error(t('The name is {name}.', {name}));
      await post([list, name, 'delete']);
      await new Promise(resolve => {
        addEventListener('hashchange', resolve, {once: true});
        location.hash = href([list]);
      });
      return t('{name} was deleted.', {name});
    },
  });
}
