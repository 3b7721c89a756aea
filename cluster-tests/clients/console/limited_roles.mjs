// The pages of a helpdesk, an auditor and legal: none asks for more than its role allows.

import assert from 'node:assert/strict';

import { inspect, logIn, noticeAfter, visit, withBrowser } from './browser.mjs';
import { DOMAIN, ann, bob, carol, createPeople, hal } from './company.mjs';
import { api, waitFor } from './server.mjs';

const button = (scope, name) => scope.getByRole('button', { name, exact: true });

/** Gives Carol the role, and opens her pages. Ends on the page of Bob's account. */
async function tour(page, role, scope, expected) {
  await api('PUT', `/accounts/${carol}/role`, { limited: { roles: [role], ...scope } });
  await logIn(page, carol, '#/users');
  await page.getByRole('link', { name: bob }).waitFor();
  assert.equal(await page.getByRole('link', { name: hal }).count(), scope.server ? 1 : 0);
  const offered = await page.locator('#pages a').evaluateAll((links) => links.map((link) => link.hash));
  for (const name of expected) {
    assert.ok(offered.includes(`#/${name}`), `${role} lacks ${name}: ${offered}`);
  }
  for (const fragment of [...offered, `#/users/${ann}`, `#/users/${bob}`]) {
    await visit(page, fragment);
    assert.deepEqual(await page.locator('main [role=alert].bad').allInnerTexts(), [], `${role} ${fragment}`);
    if (/users|review/.test(fragment)) await inspect(page, `${role}${fragment.replaceAll(/\W+/g, '-')}`);
  }
}

await createPeople({ staff: 2 });
await waitFor('the index of accounts', async () => {
  const { items } = await api('GET', '/accounts?sort=address').catch(() => ({ items: [] }));
  return [bob, hal].every((address) => items.some((row) => row.address === address));
});
await withBrowser(async (page) => {
  await tour(page, 'helpdesk', { domains: [DOMAIN] }, ['users', 'trace', 'quarantine']);
  assert.equal(await button(page, 'Password link').count(), 0);
  assert.match(await noticeAfter(page, () => button(page, 'Unlock').click()), /unlocked/);
  await visit(page, `#/users/${ann}`);
  assert.equal(await button(page, 'Unlock').count(), 0);

  await tour(page, 'auditor', { server: true }, ['users', 'trace', 'audit', 'review']);
  assert.equal(await button(page, 'Unlock').count(), 0);
  await visit(page, '#/review');
  await page.getByRole('heading', { name: 'The whole server' }).waitFor();

  await tour(page, 'legal', { domains: [DOMAIN] }, ['users', 'searches', 'holds']);
  await button(page, 'Put under a legal hold').click();
  await page.locator('dialog [name=reason]').fill('Case 12');
  await button(page, 'Begin the hold').click();
  await page.getByText(/On hold since .*Case 12/).waitFor();
});
