// One account at two providers. Only the first makes the group `admins` administrators of the server.

import assert from 'node:assert/strict';

import { startProvider } from './identity_provider.mjs';
import { api } from './server.mjs';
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
}

await check().finally(provider.stop);
