// Calls the HTTP API. The token is kept for this tab only, and is no cookie, which other sites could have sent.

import {t} from './text.js';

/** @type {Session} The answer of /v1/session. */
export const session = {right: 'none'};

export const token = {
  get: () => sessionStorage.getItem('token'),
  /** @param {string | null} value */
  set: value => value ? sessionStorage.setItem('token', value) : sessionStorage.removeItem('token'),
};

/** An answer with an error. Status 0 means that there was no answer. */
export class Failure extends Error {
  /**
   * @param {number} status
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = status;
    /** The failure may pass, and a change may have been made in spite of it. */
    this.passing = status === 0 || status >= 500;
  }
}

/** @type {(error: unknown) => Failure} Gives anything that was thrown a status and a message. */
export const failureOf = error => error instanceof Failure ? error :
  new Failure(400, error instanceof Error ? error.message : String(error));

/** @type {(path: string[], query?: Query) => string} Joins the parts of a path and the parameters that have a value. */
export function address(path, query = {}) {
  const given = Object.entries(query).filter(([, value]) => (value ?? '') !== '');
  const search = String(new URLSearchParams(given.map(([name, value]) => [name, String(value)])));
  return path.map(encodeURIComponent).join('/') + (search && '?' + search);
}

/** @type {(text: string) => any} Reads JSON. Integers that a Number would round become BigInts. */
export function parse(text) {
  /** @type {(key: string, value: unknown, context?: {source: string}) => unknown} */
  const revive = (_, value, context) => {
    if (!Number.isInteger(value) || Number.isSafeInteger(value)) return value;
    if (!context) throw new Error(t('This browser cannot read 64-bit numbers exactly. Use a newer one.'));
    return /^-?\d+$/.test(context.source) ? BigInt(context.source) : value;
  };
  return JSON.parse(text, revive);
}

/** @type {Set<string>} */
let missingNow = new Set();

/** Returns a set that gets the broker groups which are missing in the responses to the requests from now on. */
export function collectMissing() {
  missingNow = new Set();
  return missingNow;
}

const answerMillis = 20000; // more than the node takes for any request

/** @type {number | undefined} The node's clock is at least this many milliseconds ahead of the browser's clock. */
let nodeAhead;

/** @type {(path: string[], query?: Query, body?: string) => Promise<Blob>} With a body it is a POST. */
async function call(path, query, body) {
  const headers = new Headers(body ? {'Content-Type': 'application/json'} : {'Raftmq-Accept-Partial': 'true'});
  const missing = missingNow;
  if (token.get()) headers.set('Authorization', 'Bearer ' + token.get());
  if (body && nodeAhead !== undefined) headers.set('Raftmq-Deadline', String(Date.now() + nodeAhead + answerMillis));
  let answer, content;
  try {
    const signal = AbortSignal.timeout(answerMillis);
    answer = await fetch('../v1/' + address(path, query), {method: body ? 'POST' : 'GET', body, headers, signal});
    const nodeTime = answer.headers.get('Raftmq-Time');
    if (nodeTime) nodeAhead = Number(nodeTime) - Date.now();
    content = await answer.blob();
  } catch {
    const {node} = session;
    throw new Failure(0, node ? t('Node {node} does not respond.', {node}) : t('The node does not respond.'));
  }
  answer.headers.get('Raftmq-Missing-Broker-Groups')?.split(',').forEach(name => missing.add(name));
  if (answer.ok) return content;
  const error = content.type === 'application/json' && parse(await content.text()).error;
  throw new Failure(answer.status, error || t('The node responds with status {status}.', {status: answer.status}));
}

/** @type {(path: string[], query?: Query) => Promise<Blob>} */
export const download = (path, query) => call(path, query);

/** @type {<T>(path: string[], query?: Query) => Promise<T>} */
export const get = async (path, query) => parse(await (await call(path, query)).text());

/** @type {<T>(path: string[], content?: object) => Promise<T>} */
export async function post(path, content = {}) {
  const body = JSON.stringify(content, (_, value) => typeof value === 'bigint' ? String(value) : value);
  return parse(await (await call(path, {}, body)).text());
}

/** @type {(about?: {topic?: string, group?: string}) => Promise<Allowed>} */
export const allowed = about => get(['allowed'], about);
