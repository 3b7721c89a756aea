// A login at a provider while only the first node of the cluster runs this release.

import assert from 'node:assert/strict';

import { startProvider } from './identity_provider.mjs';
import { api } from './server.mjs';
import { ANN, CONSOLE_URL, authorize, newClient } from './sign_on_client.mjs';

const provider = await startProvider(CONSOLE_URL, { ann: { email: ANN, groups: ['admins'] } });

async function check() {
  const client = await newClient(0);
  const session = await client.call('POST', '/login/finish', await authorize(client, 'ann'));
  assert.deepEqual([session.address, session.role.server], [ANN, false]);
  assert.deepEqual((await api('GET', '/administrators')).items, []);
}

await check().finally(provider.stop);
