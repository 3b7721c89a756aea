// The search across accounts: the role legal holds and downloads its hits, and an administrator recalls by a link.

import assert from 'node:assert/strict';

import { MARKUP, inspect, logIn, visit, withBrowser } from './browser.mjs';
import { DOMAIN, ann, bob, carol, createPeople, dan } from './company.mjs';
import { api, send, waitFor } from './server.mjs';

const button = (scope, name) => scope.getByRole('button', { name, exact: true });

async function search(page, label, value) {
  await visit(page, '#/searches');
  await page.getByLabel(label, { exact: true }).fill(value);
  await button(page, 'Start the search').click();
  await page.getByRole('link', { name: 'Hits (2)' }).waitFor();
  await page.getByRole('row', { name: carol }).waitFor();
}

async function legalHoldsAndDownloads(page) {
  await api('PUT', `/accounts/${dan}/role`, { limited: { roles: ['legal'], domains: [DOMAIN] } });
  await logIn(page, dan);
  await search(page, 'Words', '"green zeppelin" noon');
  assert.equal(await page.getByRole('row', { name: MARKUP }).count(), 2);
  await inspect(page, 'search-hits');
  const [download] = await Promise.all([page.waitForEvent('download'), page.getByRole('link', { name: 'Download the messages' }).click()]);
  assert.equal(await download.failure(), null);
  await button(page, 'Hold the accounts').click();
  await page.getByRole('dialog').getByLabel('Name').fill('case 7');
  await button(page, 'Begin the hold').click();
  await page.getByText('Accounts put under the hold: 2').waitFor();
  await visit(page, '#/searches');
  await page.getByRole('row', { name: 'green zeppelin' }).waitFor();
  await inspect(page, 'searches');
}

async function administratorRecalls(page) {
  await logIn(page, ann);
  await search(page, 'Link in the message', 'evil.test');
  assert.doesNotMatch(await page.locator('main').innerText(), /airship/);
  await button(page.locator('main'), 'Recall').click();
  await button(page, 'Remove the copies').click();
  await page.getByText('Copies removed: 2').waitFor();
}

await createPeople({ staff: 2 });
await send({ from: 'it@phish.test', to: [bob, carol], subject: `${MARKUP} airship`, text: 'A green zeppelin at noon: https://evil.test/a' });
await waitFor('the delivery', async () => (await api('GET', '/queue')).items.length === 0);
await withBrowser(async (page) => {
  await legalHoldsAndDownloads(page);
  await administratorRecalls(page);
});
