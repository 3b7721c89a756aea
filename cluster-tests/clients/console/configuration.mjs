// The page Configuration: an administrator changes, resets and rolls back settings, and an auditor reads them.

import assert from 'node:assert/strict';

import { inspect, logIn, noticeAfter, settled, visit, withBrowser } from './browser.mjs';
import { ann, carol, createPeople } from './company.mjs';
import { api } from './server.mjs';

const stored = async (key) => (await api('GET', '/config')).settings.find((one) => one.key === key).value;
const button = (scope, name) => scope.getByRole('button', { name, exact: true });

await createPeople();
await withBrowser(async (page) => {
  const dialog = page.locator('dialog');
  const input = dialog.locator('[name=value]');
  const find = async (key) => {
    await visit(page, '#/mine');
    await visit(page, `#/configuration?search=${key}`);
    return page.locator('tbody tr').filter({ has: page.getByText(key, { exact: true }) });
  };
  const confirm = async (label) => {
    const text = await noticeAfter(page, () => button(dialog, label).click());
    await settled(page);
    return text;
  };
  await logIn(page, ann);

  await button(await find('smtp.recipients'), 'Edit').click();
  await input.fill('0');
  await button(dialog, 'Save').click();
  await dialog.locator('[role=alert]', { hasText: 'smtp.recipients' }).waitFor();
  await inspect(page, 'configuration-edit');
  await input.fill('250');
  await confirm('Save');
  assert.equal(await stored('smtp.recipients'), 250);
  assert.match(await (await find('smtp.recipients')).innerText(), /250\s+Cluster/);

  await button(await find('policy.rules_for_private_networks'), 'Edit').click();
  await input.uncheck();
  await confirm('Save');
  assert.equal(await stored('policy.rules_for_private_networks'), false);

  await button(await find('outbound.route'), 'Edit').click();
  await input.fill('[{');
  await button(dialog, 'Save').click();
  await dialog.getByText('This is not valid JSON.').waitFor();
  await input.fill(JSON.stringify([{ domain: 'far.test', host: 'relay.far.test', login: 'us', password: 'tiger-lily' }]));
  await confirm('Save');
  const route = await (await find('outbound.route')).innerText();
  assert.ok(route.includes('(sealed)') && !route.includes('tiger-lily'), route);

  // The server's file sets this one.
  const overridden = await find('policy.unknown_sender_score');
  assert.match(await overridden.innerText(), /\bFile\b/);
  await button(overridden, 'Edit').click();
  await input.fill('1');
  assert.match(await confirm('Save'), /Not yet applied on nodes/);
  assert.equal(await button(await find('webhooks.private_networks'), 'Edit').count(), 0);

  const limit = await find('smtp.recipients');
  await noticeAfter(page, () => button(limit, 'Reset').click());
  assert.equal(await stored('smtp.recipients'), null);

  await visit(page, '#/configuration?tab=history');
  await inspect(page, 'configuration-history');
  await button(page.locator('tbody tr').last(), 'Roll back').click();
  await dialog.getByText('smtp.recipients: Default → 250').waitFor();
  await confirm('Roll back');
  assert.deepEqual([await stored('smtp.recipients'), await stored('outbound.route')], [250, null]);
  await page.locator('tbody tr').first().getByText('Rollback to revision 1').waitFor();

  await api('PUT', `/accounts/${carol}/role`, { limited: { roles: ['auditor'], server: true } });
  await logIn(page, carol);
  const seen = await find('smtp.recipients');
  assert.match(await seen.innerText(), /250/);
  assert.equal(await seen.getByRole('button').count(), 0);
  await visit(page, '#/configuration?tab=history');
  await page.getByText(ann).first().waitFor();
  assert.equal(await page.locator('tbody button').count(), 0);
});
