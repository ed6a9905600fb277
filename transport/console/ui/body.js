// Shows a message's body as what it is: JSON, text or bytes.

import {h} from './dom.js';
import {bytes} from './format.js';
import {badge, notice, section} from './parts.js';

const dumpedBytes = 16384;
const deepestIndent = 32;

export function bodySection(m) {
  const content = m.bodyBase64 ? Uint8Array.from(atob(m.bodyBase64), c => c.charCodeAt(0)) :
    new TextEncoder().encode(m.body);
  const binary = Boolean(m.bodyBase64) || /[\0-\x08\x0e-\x1a]/.test(m.body);
  const kind = binary ? 'binary' : isJSON(m.body) ? 'JSON' : 'text';
  const text = binary ? dump(content.subarray(0, dumpedBytes)) : kind === 'JSON' ? indent(m.body) : m.body;
  return section('Body',
    h('p', {}, badge(kind), badge((m.truncated ? 'more than ' : '') + bytes(content.length)),
      m.compression && badge(`stored with ${m.compression}`)),
    m.problem && notice('warn', `The body is marked as compressed, but is shown as it is stored: ${m.problem}`),
    (m.truncated || binary && content.length > dumpedBytes) &&
      notice('', 'This is the beginning of the body. The download has all of it.'),
    h('pre', {class: binary && 'binary', tabindex: 0}, text));
}

function isJSON(text) {
  try {
    return JSON.parse(text) instanceof Object;
  } catch {
    return false;
  }
}

// indent changes white space only: parsing and printing would round numbers and drop repeated keys.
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

function dump(content) {
  const hex = (n, digits) => n.toString(16).padStart(digits, '0');
  const lines = [];
  for (let at = 0; at < content.length; at += 16) {
    const row = [...content.subarray(at, at + 16)];
    const letters = row.map(b => b >= 32 && b < 127 ? String.fromCharCode(b) : '.').join('');
    lines.push(`${hex(at, 4)}  ${row.map(b => hex(b, 2)).join(' ').padEnd(47)}  ${letters}`);
  }
  return lines.join('\n');
}
