// One account at two providers. Only the first makes the group `admins` administrators of the server.

import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';

import { startProvider } from './identity_provider.mjs';
import { api, server, waitFor } from './server.mjs';
import { ANN, CONSOLE_URL, logIn, nodeUrl } from './sign_on_client.mjs';

const provider = await startProvider(CONSOLE_URL, { ann: { email: ANN, groups: ['admins', 'helpdesk'] } });

/** Logs in and creates a token. Returns a function that reads the settings with both, and returns the statuses. */
async function credentials(position) {
  const session = await logIn('ann', {}, position);
  const { token } = await session.call('POST', `/accounts/${ANN}/tokens`, { name: 'Tool' });
  assert.ok(token);
  const byToken = () => fetch(`${nodeUrl(0)}/settings`, { headers: { Authorization: `Bearer ${token}` } });
  return async () => [(await session.call('GET', '/settings')).status, (await byToken()).status];
}

async function check() {
  const second = await credentials(1);
  const first = await credentials(0);
  assert.deepEqual(await second(), [403, 403], 'a login at the first provider grants nothing to the second');
  assert.deepEqual((await logIn('ann', {}, 1)).role, { server: false, domains: ['example.test'], mail_access: false });
  assert.deepEqual(await first(), [200, 200], 'a login at the second provider takes nothing from the first');
  await api('DELETE', `/accounts/${ANN}/identity`);
  assert.equal((await api('GET', `/accounts/${ANN}/identity`)).role, null);

  const again = await credentials(0);
  assert.deepEqual(await again(), [200, 200]);
  writeFileSync(server.configuration, readFileSync(server.configuration, 'utf8').split('[[login.oidc]]')[0]);
  process.kill(server.pid, 'SIGHUP');
  await waitFor('the token to lose its role', async () => (await again())[1] !== 200);
  assert.equal((await again())[0], 403, 'a session keeps no role of a removed provider');
}

await check().finally(provider.stop);
