// A client without a browser that logs in to the console at an OpenID provider.

import assert from 'node:assert/strict';

import { require } from './server.mjs';
import { service } from './service.mjs';

const { request } = require('playwright-core');

export const CONSOLE_URL = 'https://console.test/';
export const ANN = 'ann@example.test';
export const nodeUrl = (node) => `http://127.0.0.1:${service.nodes[node].http}/v1`;

/** Returns a client with cookies of its own. Its `call` asks the node `usual` by default, and returns the reply with the status. */
export async function newClient(usual = Math.min(1, service.nodes.length - 1)) {
  const http = await request.newContext({ ignoreHTTPSErrors: true });
  let csrfToken = '';
  const call = async (method, path, data, node = usual) => {
    const response = await http.fetch(nodeUrl(node) + path, { method, data, headers: { 'X-CSRF-Token': csrfToken } });
    const reply = await response.json();
    csrfToken = reply.csrf_token ?? csrfToken;
    return { ...reply, status: response.status() };
  };
  return { http, call };
}

/** Logs in at the provider with this position, and returns the parameters with which it sends the client back. */
export async function authorize({ http, call }, user, position = 0) {
  const { providers } = await call('GET', '/login');
  let { url } = await call('POST', '/login/start', { provider: providers[position].id }, 0);
  for (let step = 0; step < 5 && new URL(url).port === String(service.port); step += 1) {
    const options = url.includes('/interaction/') ? { method: 'POST', form: { user } } : {};
    url = new URL((await http.fetch(url, { ...options, maxRedirects: 0 })).headers().location, url).href;
  }
  assert.ok(url.startsWith(CONSOLE_URL), url);
  return Object.fromEntries(new URL(url).searchParams);
}

/** Logs in with `changes` to the provider's response. Returns the reply, and the `call` of its session. */
export async function logIn(user, changes = {}, position = 0) {
  const client = await newClient();
  return { ...await client.call('POST', '/login/finish', { ...await authorize(client, user, position), ...changes }), call: client.call };
}
