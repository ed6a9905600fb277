// Shows a message's body as what it is: JSON, text or bytes.

import {h} from './dom.js';
import {bytes} from './format.js';
import {badge, notice, section} from './parts.js';
import {t} from './text.js';

const dumpedBytes = 16384;
const deepestIndent = 32;

/** @param {Message} m */
const bytesOf = m =>
  m.bodyBase64 ? Uint8Array.from(atob(m.bodyBase64), c => c.charCodeAt(0)) : new TextEncoder().encode(m.body);

/**
 * Returns a body that is text, in UTF-8 or else in GBK, and null for any other.
 * @param {Message} m
 */
export function textOf(m) {
  let text = m.body;
  try {
    // With stream, half a character at the end of a body that was cut is no error.
    if (m.bodyBase64) text = new TextDecoder('gbk', {fatal: true}).decode(bytesOf(m), {stream: m.truncated});
  } catch {
    return null;
  }
  return /[\0-\x08\x0e-\x1a]/.test(text) || m.bodyBase64 && /\p{Co}/u.test(text) ? null : text;
}

/** @param {Message} m */
export function bodySection(m) {
  const content = bytesOf(m), text = textOf(m), size = bytes(content.length);
  const binary = text === null, json = !binary && isJSON(text);
  return section(t('Body'),
    h('p', {}, badge(binary ? t('binary') : json ? 'JSON' : t('text')), !binary && m.bodyBase64 && badge('GBK'),
      badge(m.truncated ? t('more than {size}', {size}) : size),
      m.compression && badge(t('stored with {compression}', {compression: m.compression}))),
    m.problem && notice('warn',
      t('The body is marked as compressed, but is shown as it is stored: {problem}', {problem: m.problem})),
    (m.truncated || binary && content.length > dumpedBytes) &&
      notice('', t('This is the beginning of the body. The download has all of it.')),
    h('pre', {class: binary && 'binary', tabindex: 0},
      binary ? dump(content.subarray(0, dumpedBytes)) : json ? indent(text) : text));
}

/** @param {string} text */
function isJSON(text) {
  try {
    return JSON.parse(text) instanceof Object;
  } catch {
    return false;
  }
}

/** @param {string} json of which only white space changes: parsing would round numbers and drop repeated keys */
function indent(json) {
  let depth = 0;
  const line = () => '\n' + '  '.repeat(Math.min(depth, deepestIndent));
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, token => {
    switch (token) {
      case '{': case '[': depth++; return token + line();
      case '}': case ']': depth--; return line() + token;
      case ',': return token + line();
      case ':': return ': ';
      default: return token.trim();
    }
  });
}

/** @param {Uint8Array} content */
function dump(content) {
  /** @type {(n: number, digits: number) => string} */
  const hex = (n, digits) => n.toString(16).padStart(digits, '0');
  const lines = [];
  for (let at = 0; at < content.length; at += 16) {
    const row = [...content.subarray(at, at + 16)];
    const letters = row.map(b => b >= 32 && b < 127 ? String.fromCharCode(b) : '.').join('');
    lines.push(`${hex(at, 4)}  ${row.map(b => hex(b, 2)).join(' ').padEnd(47)}  ${letters}`);
  }
  return lines.join('\n');
}
