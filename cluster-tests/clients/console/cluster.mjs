// The page Cluster on three voters: leadership, invitations, and the removal of a node.

import assert from 'node:assert/strict';

import { inspect, logIn, visit, withBrowser } from './browser.mjs';
import { ann } from './company.mjs';
import { api, waitFor } from './server.mjs';

await withBrowser(async (page) => {
  const button = (name) => page.getByRole('button', { name, exact: true });
  const { node, nodes, groups } = await api('GET', '/cluster');
  const row = (id) => page.getByRole('row', { name: nodes.find((one) => one.id === id).address });
  await logIn(page, ann);
  await visit(page, '#/cluster');
  await inspect(page, 'cluster-nodes');
  await button('Invite nodes').click();
  await button('Create').click();
  await page.getByText('sterna cluster join').waitFor();
  await button('Done').click();
  await button('Revoke invitations').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Revoke', exact: true }).click();
  await page.getByText(/Invitations revoked: [1-9]/).waitFor();

  const leader = nodes.find(({ id }) => id !== groups[0].leader).id;
  await row(leader).getByText('Make leader').click();
  await waitFor('the new leader', async () => (await api('GET', '/cluster')).groups.every((group) => group.leader === leader));
  await row(leader).getByText('Make leader').waitFor({ state: 'detached' });
  const removed = nodes.find(({ id }) => id !== leader && id !== node).id;
  await row(removed).getByText('Remove').click();
  await page.getByLabel(`Type ${removed} to confirm`).fill(String(removed));
  await page.keyboard.press('Enter');
  await row(removed).getByText('Removed').waitFor();
  assert.equal((await api('GET', '/cluster')).groups[0].voters.length, 2);
});
