// The dialog in which a change is entered and confirmed.

import {h, update} from './dom.js';
import {notice, valuesOf} from './parts.js';

// openDialog shows a form. submit gets its values; if it returns a text, the dialog closes and the page shows the text.
export function openDialog({title, content, confirm, submit, oninput}) {
  const button = h('button', {class: 'primary'}, confirm), failure = h('div', {role: 'alert'});
  const form = h('form', {onsubmit, oninput}, h('h2', {id: 'dialog-title'}, title), content, failure,
    h('div', {class: 'buttons'}, h('button', {type: 'button', onclick: () => dialog.close()}, 'Cancel'), button));
  const dialog = h('dialog', {'aria-labelledby': 'dialog-title', onclose: () => dialog.remove()}, form);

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
      const unknown = error.status === 0 || error.status >= 500;
      const text = notice('bad', error.message, unknown && [h('br', {}), 'A change may still have been made.']);
      if (dialog.open) update(failure, text);
      else report(text);
    }
    form.ariaBusy = 'false';
  }

  document.body.append(dialog);
  dialog.showModal();
  return {dialog, form, button};
}

// report shows the outcome of an action above the page, and has the page loaded again.
export function report(outcome) {
  update(document.getElementById('done'), outcome);
  dispatchEvent(new Event('outdated'));
}
