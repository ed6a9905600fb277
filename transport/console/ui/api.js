// Calls the HTTP API. The token is kept for this tab only, and is no cookie, which other sites could have sent.

// session is the answer of /v1/session.
export const session = {};

export const token = {
  get: () => sessionStorage.getItem('token'),
  set: value => value ? sessionStorage.setItem('token', value) : sessionStorage.removeItem('token'),
};

// Failure is an answer with an error. Status 0: there was no answer.
export class Failure extends Error {
  constructor(status, message) {
    super(message);
    this.status = status;
  }
}

// address joins the parts of a path and the parameters that have a value.
export function address(path, query = {}) {
  const search = String(new URLSearchParams(Object.entries(query).filter(([, value]) => (value ?? '') !== '')));
  return path.map(encodeURIComponent).join('/') + (search && '?' + search);
}

// parse reads JSON. Integers that a Number would round become BigInts.
export function parse(text) {
  return JSON.parse(text, (_, value, context) => {
    if (!Number.isInteger(value) || Number.isSafeInteger(value)) return value;
    if (!context) throw new Error('This browser cannot read 64-bit numbers exactly. Use a newer one.');
    return /^-?\d+$/.test(context.source) ? BigInt(context.source) : value;
  });
}

const answerMillis = 20000; // more than the node takes for any request

async function call(path, query, {headers = {}, ...options} = {}) {
  if (token.get()) headers.Authorization = 'Bearer ' + token.get();
  let answer, content;
  try {
    const signal = AbortSignal.timeout(answerMillis);
    answer = await fetch('../v1/' + address(path, query), {...options, headers, signal});
    content = await answer.blob();
  } catch {
    throw new Failure(0, `${session.node ? 'Node ' + session.node : 'The node'} does not answer.`);
  }
  if (answer.ok) return content;
  const error = content.type === 'application/json' && parse(await content.text()).error;
  throw new Failure(answer.status, error || `The node answers with status ${answer.status}.`);
}

export const download = path => call(path);

export async function get(path, query) {
  return parse(await (await call(path, query)).text());
}

export async function post(path, content) {
  const body = JSON.stringify(content, (_, value) => typeof value === 'bigint' ? String(value) : value);
  const answer = await call(path, {}, {method: 'POST', headers: {'Content-Type': 'application/json'}, body});
  return parse(await answer.text());
}
