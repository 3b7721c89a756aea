// Lists that are longer than a page of the server are sorted, filtered and counted.

import assert from 'node:assert/strict';

import { logIn, settled, visit, withBrowser } from './browser.mjs';
import { DOMAIN, ann, bob, createPeople } from './company.mjs';
import { api } from './server.mjs';

const LIST = `news@${DOMAIN}`;
const numbered = (name, count) => Array.from({ length: count }, (_, n) => `${name}${String(n).padStart(4, '0')}`);

await createPeople({ staff: 2 });
const waiting = numbered('alias', 1010).values();
await Promise.all(Array.from({ length: 8 }, async () => {
  for (const name of waiting) await api('POST', '/aliases', { address: `${name}@${DOMAIN}`, targets: [bob] });
}));
await api('POST', '/groups', { address: LIST, list: true, owners: [bob] });
const members = numbered('reader', 6500).map((name) => `${name}@partner.test`);
for (let from = 0; from < members.length; from += 500) await api('PATCH', `/groups/${LIST}/members`, { add: members.slice(from, from + 500) });

await withBrowser(async (page) => {
  const count = () => page.locator('.list .count').innerText();
  const first = () => page.locator('.list tbody tr').first().innerText();
  const click = async (name) => {
    await page.getByRole('button', { name, exact: true }).click();
    await settled(page);
  };
  await logIn(page, ann);
  await visit(page, `#/aliases?domain=${DOMAIN}`);
  assert.equal(await count(), '1,013');
  await click('Address');
  assert.match(await first(), /sales@/);
  // This alias is on the second page of the server.
  await page.getByLabel('Show').selectOption('unknown');
  await settled(page);
  assert.equal(await count(), '1');
  assert.match(await first(), /jobs@/);

  let requests = 0;
  page.on('request', (request) => (requests += Number(request.url().includes('/members?'))));
  await visit(page, `#/groups/${LIST}`);
  assert.deepEqual([await count(), requests], ['50+', 5]);
  await page.getByRole('button', { name: 'Count all' }).click();
  await page.locator('.list .count').getByText('6,500').waitFor();
  await click('Address');
  assert.match(await first(), /reader6499@/);
  assert.equal(requests, 7, 'each page is read once');

  // After a change the list is read again, and keeps its order.
  await page.locator('.list tbody tr').first().getByRole('button', { name: 'Remove' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Remove' }).click();
  await page.locator('.list .count').getByText('6,499').waitFor();
  assert.match(await first(), /reader6498@/);
});
