// One source sends made-up codes while the users behind another address log in at the same time.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { request } from 'node:http';

import { startProvider } from './identity_provider.mjs';
import { waitFor } from './server.mjs';
import { serviceUrl } from './service.mjs';
import { ANN, CONSOLE_URL, authorize, logIn, newClient, nodeUrl } from './sign_on_client.mjs';

const provider = await startProvider(CONSOLE_URL, { ann: { email: ANN, groups: [] } });

/** Begins a login. Returns a function that finishes it from 127.0.0.2 with a made-up code, and returns the status. */
async function madeUpLogin() {
  const client = await newClient();
  const { state } = await authorize(client, 'ann');
  const cookie = (await client.http.storageState()).cookies.find(({ name }) => name === 'sterna_login');
  const headers = { Cookie: `${cookie.name}=${cookie.value}`, 'Content-Type': 'application/json' };
  return async () => {
    const sent = request(`${nodeUrl(0)}/login/finish`, { method: 'POST', headers, localAddress: '127.0.0.2', agent: false });
    const [response] = await once(sent.end(JSON.stringify({ state, code: 'made-up', iss: serviceUrl })), 'response');
    return response.resume().statusCode;
  };
}

async function check() {
  const finish = await madeUpLogin();
  const office = await Promise.all(Array.from({ length: 6 }, async () => {
    const client = await newClient();
    const response = await authorize(client, 'ann');
    return async () => (await client.call('POST', '/login/finish', response)).address;
  }));
  let refusals = 0;
  let release;
  const held = new Promise((resolve) => { release = resolve; });
  provider.onRefusal = () => {
    refusals += 1;
    return held;
  };
  const pending = Array.from({ length: 40 }, finish);
  await waitFor('the first codes at the provider', () => refusals >= 4);
  const addresses = await Promise.all(office.map((user) => user()));
  release();
  await Promise.all(pending);
  assert.deepEqual(addresses, office.map(() => ANN));

  let status;
  for (let count = 0; count < 60 && status !== 429; count += 1) status = await finish();
  assert.deepEqual([status, refusals >= 50 && refusals <= 70], [429, true], `${refusals} refusals`);
  assert.equal((await logIn('ann')).address, ANN, 'other sources are not locked');
}

await check().finally(provider.stop);
