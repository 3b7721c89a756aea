// An administrator logs in to the webmail at an OpenID provider, and gets a role only by a further login.

import assert from 'node:assert/strict';

import { withBrowser } from './browser.mjs';
import { startProvider } from './identity_provider.mjs';
import { api, url } from './server.mjs';

const ANN = 'ann@example.test';
await api('POST', '/accounts', { address: ANN });
const provider = await startProvider(url, { ann: { email: ANN, groups: ['admins'] } });

async function logIn(page) {
  await page.getByRole('button', { name: 'Log in with Example Login' }).click();
  await page.locator('[name=user]').fill('ann');
  await page.keyboard.press('Enter');
}

await withBrowser(async (page) => {
  const read = async (path) => (await page.request.get(`${url}${path}`)).json();
  await page.goto(`${url}mail/#/contacts`, { waitUntil: 'commit' });
  await logIn(page);
  await page.locator('#start').waitFor({ state: 'attached' });
  assert.ok(page.url().startsWith(`${url}mail/#/contacts`));
  assert.equal((await read('v1/session')).mail_only, true);
  assert.equal((await read('mail/session')).mayAdminister, true);

  // The provider asks for the user again, although it has a session.
  await page.goto(`${url}#/administer`);
  await logIn(page);
  await page.getByRole('link', { name: 'Domains', exact: true }).waitFor();
  const { role, webmail } = await read('v1/session');
  assert.deepEqual([role.server, webmail], [true, true]);
}, { ignoreHTTPSErrors: true }).finally(provider.stop);
