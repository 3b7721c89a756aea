// The tab Spam of a domain: the server's defaults, and the editor of the rules.

import assert from 'node:assert/strict';

import { MARKUP, inspect, noticeAfter, visit } from './browser.mjs';
import { DOMAIN, bob } from './company.mjs';
import { api, send } from './server.mjs';

const DOMAIN_PATH = `/domains/${DOMAIN}`;
const TAB = `#${DOMAIN_PATH}?tab=spam`;
const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const stored = async () => (await api('GET', DOMAIN_PATH)).rules;

export async function checkDefaults(page) {
  await visit(page, `#/accounts/${bob}`);
  assert.equal(await page.getByLabel('External recipients per day').getAttribute('placeholder'), 'Default (2,000)');
  await visit(page, TAB);
  assert.equal(await page.getByLabel('Spam score for Junk').getAttribute('placeholder'), 'Default (5)');
  assert.deepEqual(await page.locator('main option[value=""]').allTextContents(), ['Default (Junk)', 'Default (Junk)', 'Default (Score)']);
  await page.getByLabel('Senders on a block list').selectOption('refuse');
  assert.equal(await noticeAfter(page, () => press(page, 'Save')), 'Saved, but off. The server uses no block list.');
}

/** Leaves the domain with one rule. */
export async function editRules(page) {
  const dialog = page.getByRole('dialog');
  const row = (index) => page.locator('.rules > li').nth(index);
  const finish = async (name) => {
    await press(dialog, name);
    await dialog.waitFor({ state: 'detached' });
  };
  const { rules } = await api('PATCH', DOMAIN_PATH, {
    rules: [
      'accept sender partner.test "a;b"@shop.test bücher.test', 'refuse attachment .tar.gz video/* application/zip', 'junk header X-Bulk',
      `quarantine header Subject: Re: a, b; ${MARKUP}`,
    ],
  });
  await visit(page, TAB);
  await inspect(page, 'domain-rules');
  // Each rule is put together anew from its inputs.
  for (const index of rules.keys()) {
    await press(row(index), 'Edit');
    const condition = dialog.getByLabel('Condition');
    for (const test of ['attachment', 'header', await condition.inputValue()]) await condition.selectOption(test);
    await dialog.locator('[name=values]').dispatchEvent('input');
    await finish('Save');
  }
  assert.deepEqual(await stored(), rules);

  await page.getByLabel('Spam score for Junk').fill('7');
  await press(page, 'Add a rule');
  await dialog.getByLabel('Addresses or domains').fill('pest.test, no@');
  await press(dialog, 'Save');
  await dialog.locator('.error', { hasText: 'neither an address nor a domain' }).waitFor();
  await inspect(page, 'domain-rule');
  await dialog.getByLabel('Action').selectOption('accept');
  await dialog.getByLabel('Condition').selectOption('attachment');
  await dialog.getByLabel('File types').fill('exe, *.js\n.iso');
  await finish('Save');
  await noticeAfter(page, () => press(row(4), 'Move up'));
  assert.deepEqual(await stored(), rules.toSpliced(3, 0, 'junk attachment .exe .js .iso'));

  await press(row(4), 'Edit');
  await dialog.getByLabel('Contains the text').fill('casino');
  await dialog.getByLabel('Action').selectOption('refuse');
  await finish('Save');
  for (let left = 4; left > 0; left -= 1) {
    await press(row(0), 'Delete');
    await finish('Delete');
  }
  await press(page, 'Add a rule');
  await dialog.getByLabel('Applies to').selectOption('outgoing');
  await dialog.getByLabel('Addresses or domains').fill(bob);
  await press(dialog, 'Add a condition');
  await dialog.getByLabel('Condition').nth(1).selectOption('recipient');
  await dialog.getByLabel('Addresses or domains').nth(1).fill('*@partner.test');
  await dialog.getByLabel('Must not match').nth(1).check();
  await dialog.getByLabel('Action').selectOption('copy');
  await dialog.getByLabel('Address', { exact: true }).fill('audit@partner.test');
  await dialog.getByLabel('Trial').check();
  await finish('Save');
  await press(row(1), 'Edit');
  await dialog.getByLabel('Applies to').selectOption('internal');
  await finish('Save');
  assert.equal((await stored())[1], `trial internal copy audit@partner.test sender ${bob} and not recipient partner.test`);
  await press(row(1), 'Delete');
  await finish('Delete');
  // The form above the rules has kept its input, and is not outdated.
  assert.equal(await noticeAfter(page, () => press(page, 'Save')), 'Saved.');
  const { junk_score: score, rules: last } = await api('GET', DOMAIN_PATH);
  assert.deepEqual([score, last], [7, ['refuse header Subject: casino']]);
  await assert.rejects(send({ from: 'orders@partner.test', to: bob, subject: 'Casino' }));
}
