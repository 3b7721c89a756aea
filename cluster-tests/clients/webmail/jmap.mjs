// A JMAP client with which a test arranges an account, and checks what the browser has done to it.

import assert from 'node:assert/strict';

import { password, url } from '../console/server.mjs';
import { mime } from './mime.mjs';

const UNDONE = ['notCreated', 'notUpdated', 'notDestroyed'];
const IMPORTED_AT_ONCE = 100;

/** Returns the client of a user. */
export async function account(address) {
  async function ask(path, body, type = 'application/json') {
    const headers = { Authorization: `Basic ${btoa(`${address}:${password}`)}`, 'Content-Type': type };
    const response = await fetch(new URL(path, url), { method: body === undefined ? 'GET' : 'POST', headers, body });
    if (!response.ok) assert.fail(`${path}: ${response.status} ${await response.text()}`);
    return response.json();
  }

  const session = await ask('/jmap/session');
  const accountId = session.primaryAccounts['urn:ietf:params:jmap:mail'];
  const pathOf = (template) => template.replace(/^https?:\/\/[^/]*/, '');

  async function request(methodCalls) {
    const body = JSON.stringify({ using: Object.keys(session.capabilities), methodCalls });
    return (await ask(pathOf(session.apiUrl), body)).methodResponses;
  }

  async function call(method, args = {}) {
    const [[name, result]] = await request([[method, { accountId, ...args }, 'a']]);
    const isUndone = UNDONE.some((key) => Object.keys(result[key] ?? {}).length > 0);
    if (name === 'error' || isUndone) assert.fail(`${method}: ${JSON.stringify(result)}`);
    return result;
  }

  async function upload(data, type = 'application/octet-stream', target = accountId) {
    return (await ask(pathOf(session.uploadUrl).replace('{accountId}', target), data, type)).blobId;
  }

  async function mailbox(wanted, target = accountId) {
    const { list } = await call('Mailbox/get', { accountId: target, properties: ['role', 'name'] });
    const found = list.find(({ role }) => role === wanted) ?? list.find(({ id, name }) => name === wanted || id === wanted);
    assert.ok(found, `${address} has no mailbox ${wanted}`);
    return found.id;
  }

  /** Imports one message or a list, and returns the id or the ids. */
  async function store(messages, { mailbox: folder = 'inbox', accountId: target = accountId, ...properties } = {}) {
    const mailboxIds = { [await mailbox(folder, target)]: true };
    const waiting = [messages].flat();
    const ids = [];
    while (waiting.length > 0) {
      const emails = {};
      for (const [n, message] of waiting.splice(0, IMPORTED_AT_ONCE).entries()) {
        const text = mime(message.constructor === Object ? { to: address, ...message } : message);
        const receivedAt = message.date && new Date(message.date).toISOString().replace(/\.\d+/, '');
        emails[`m${1000 + n}`] = { blobId: await upload(text, 'message/rfc822', target), mailboxIds, receivedAt, ...properties };
      }
      const { created } = await call('Email/import', { accountId: target, emails });
      ids.push(...Object.keys(emails).map((key) => created[key].id));
    }
    return Array.isArray(messages) ? ids : ids[0];
  }

  return { address, accountId, session, request, call, upload, mailbox, store };
}
