// The fields for the settings of a topic or a consumer group. The node describes them, so this file names no setting.

import {h} from './dom.js';
import {period} from './format.js';
import {checkbox, choice, field} from './parts.js';
import {t} from './text.js';

/** @type {Values} The words for the choices of all settings. Other choices are shown as they are. */
export const choiceWords = {
  rw: t('read, write'), r: t('read only'), w: t('write only'), none: t('none'),
  auto: t('automatic'), true: t('yes'), false: t('no'),
  UNSPECIFIED: t('any'), NORMAL: t('normal'), FIFO: t('FIFO'), DELAY: t('delay'), TRANSACTION: t('transaction'),
  PRIORITY: t('priority'), LITE: t('lite'),
};

/** @param {Setting} setting */
const isCheckbox = ({type, choices}) => type === 'switch' && !choices;

/** @type {(setting: Setting) => string} A field is empty while the cluster's value applies. */
const shownValue = s => s.clusterMillis !== undefined && s.value === s.default ? '' : s.value;

/** @param {Setting} setting */
function placeholderOf({clusterMillis}) {
  if (clusterMillis === undefined) return undefined;
  return clusterMillis > 0 ? t('Cluster default ({time})', {time: period(clusterMillis)}) : t('Cluster default');
}

/** @type {(setting: Setting) => Child} */
function settingField(setting) {
  const {name, type, choices, value, example} = setting, label = t(setting.label), help = t(setting.help);
  if (isCheckbox(setting)) return [checkbox(label, {name, checked: value === 'true'}), h('small', {}, help)];
  if (choices && type !== 'list') {
    const options = [...new Set([...choices, value])].map(word => [word, choiceWords[word] ?? word]);
    return [choice(label, {name}, options, value), h('small', {}, help)];
  }
  const list = choices && 'choices-of-' + name;
  return [
    field(label, {name, value: shownValue(setting), list, placeholder: placeholderOf(setting)},
      type === 'number' ? help : help + ' ' + t('Example: {example}', {example})),
    choices && h('datalist', {id: list}, choices.map(word => h('option', {value: word}))),
  ];
}

/** @type {(settings: Setting[]) => Child} */
export const settingFields = settings => [
  settings.filter(s => !s.advanced).map(settingField),
  h('details', {}, h('summary', {}, t('More settings')), settings.filter(s => s.advanced).map(settingField)),
];

/** @type {(settings: Setting[], values: Values) => Values} What a form has changed. An empty field is the default. */
export function changedSettings(settings, values) {
  /** @type {Values} */
  const changed = {};
  for (const setting of settings) {
    const entered = isCheckbox(setting) ? String(setting.name in values) : values[setting.name];
    if (entered !== shownValue(setting)) changed[setting.name] = entered || setting.default;
  }
  return changed;
}

/** @param {{notes?: string[]}} changed */
export const notesOf = ({notes = []}) => notes.map(note => [h('br', {}), note]);
