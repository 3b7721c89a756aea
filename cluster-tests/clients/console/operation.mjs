// Backups, the server's settings, quarantine and recall.

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';

import { MARKUP, inFiveClicks, inspect, logIn, noticeAfter, visit, withBrowser } from './browser.mjs';
import { DOMAIN, ann, bob, createPeople, dan } from './company.mjs';
import { api, imap, send, server, waitFor } from './server.mjs';

const inbox = (user) => imap(user, async (client) => (await client.status('INBOX', { messages: true })).messages);
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const top = (page) => page.locator('dialog').last();

async function checkPolicy(page) {
  const policy = await page.evaluate(async () => (await fetch('/')).headers.get('Content-Security-Policy'));
  for (const directive of ["default-src 'none';", "script-src 'self';", "connect-src 'self';", "frame-ancestors 'none'"]) {
    assert.ok(policy.includes(directive) && !policy.includes('unsafe'), policy);
  }
}

async function checkBackups(page) {
  await visit(page, '#/backups');
  await button(page, 'Back up now').click();
  await page.getByText('The backup is complete.').waitFor();
  await inFiveClicks(page, 'is the backup of last night good', async (click) => {
    await click(page.locator('#pages').getByText('Backups'));
    await page.locator('.tile', { hasText: 'Last backup' }).getByText('Good').waitFor();
    await click(button(page, 'Verify'));
    await click(button(page, 'Start'));
    await page.getByText('No problem was found.').waitFor();
  });
  await button(page, 'Done').click();

  // The server judges the age by its schedule. Without one, two days are not late.
  await page.clock.setSystemTime(Date.now() + 48 * 3_600_000);
  await visit(page, '#/backups');
  await page.locator('.tile', { hasText: '2 days ago' }).waitFor();
  assert.equal(await page.locator('.tiles').locator('.warn, .bad').count(), 0);
  await page.clock.setSystemTime(Date.now());

  await imap(bob, async (client) => {
    await client.mailboxOpen('INBOX');
    await client.messageDelete('1:*');
  });
  await visit(page, `#/backups?account=${bob}`);
  await inspect(page, 'backups-restore');
  assert.ok(!page.url().includes('account='), 'a reload would ask again');
  await button(top(page), 'Restore').click();
  await page.getByText('Messages restored: 1').waitFor();
  assert.equal(await inbox(bob), 1);
  await button(page, 'Done').click();

  const folder = /\/\S+/.exec((await api('GET', '/backups')).store)[0];
  const files = readdirSync(folder, { recursive: true }).map((name) => join(folder, name)).filter((path) => statSync(path).isFile());
  truncateSync(files.sort((one, other) => statSync(other).size - statSync(one).size)[0], 10);
  await button(page, 'Verify').click();
  await button(page, 'Start').click();
  await page.locator('dialog .message.bad').getByText('Problems: ').waitFor();
  await button(page, 'Done').click();
}

async function checkSettings(page) {
  await button(page, 'Verify').click();
  await visit(page, '#/settings');
  await page.locator('dialog').waitFor({ state: 'detached' });
  await page.getByLabel('Postmaster').fill('no address');
  await button(page, 'Save').click();
  await page.locator('.field:has([name=postmaster][aria-invalid]) .error').waitFor();
  await page.getByLabel('Postmaster').fill(ann);
  await api('PATCH', '/settings', { postmaster: bob });
  await button(page, 'Save').click();
  await page.getByText('This was changed elsewhere').waitFor();
  await visit(page, '#/settings');
  await page.getByLabel('Postmaster').fill(ann);
  await button(page, 'Save').click();
  await waitFor('the postmaster', async () => (await api('GET', '/settings')).postmaster === ann);

  await visit(page, '#/settings?tab=administrators');
  assert.match(await page.getByRole('row', { name: dan }).innerText(), /example\.test/);
  await visit(page, '#/settings?tab=storage');
  await button(page, 'Replace').click();
  await page.getByLabel('Type cluster.key to confirm').fill('cluster.key');
  await button(top(page), 'Replace').click();
  await page.getByText('The cluster key is replaced').waitFor();
  await button(page, 'Done').click();
  await button(page, 'Verify').click();
  await page.getByLabel('Also read and decrypt').check();
  await button(page, 'Start').click();
  await page.getByText('No problem was found.').waitFor();
  await button(page, 'Done').click();
}

async function checkDamage(page) {
  // A body of this size is an object of its own.
  await send({ from: 'orders@partner.test', to: bob, subject: 'Plans', text: randomBytes(600_000).toString('base64').replaceAll(/.{76}/g, '$&\r\n') });
  await waitFor('the large message', async () => await inbox(bob) === 2);
  const folder = join(server.data, 'bodies', 'bodies');
  truncateSync(join(folder, readdirSync(folder)[0]), 1000);
  const message = new RegExp(`${bob}, INBOX, UID \\d`);

  await visit(page, '#/backups');
  assert.match(await noticeAfter(page, () => button(page, 'Back up now').click()), /^The backup is incomplete\. .*: 1$/);
  await inspect(page, 'backups-incomplete');
  await visit(page, '#/settings?tab=storage');
  await button(page, 'Verify').click();
  await button(page, 'Start').click();
  assert.match(await top(page).getByText(message).innerText(), /^Damaged: messages cannot be read: /);
  await inspect(page, 'verify-damage');
  await button(page, 'Done').click();
  await visit(page, '#/overview');
  await button(page, 'Show the messages').click();
  await top(page).getByText(message).first().waitFor();
  await inspect(page, 'damage');
  await button(page, 'Done').click();
}

async function checkQuarantine(page) {
  await api('PATCH', `/domains/${DOMAIN}`, { rules: ['quarantine header Subject: casino'] });
  for (const from of ['=win@partner.test', 'a@partner.test', 'b@partner.test']) await send({ from, to: dan, subject: `${MARKUP} casino` });
  await waitFor('the quarantine', async () => (await api('GET', `/domains/${DOMAIN}/quarantine`)).items.length === 3);
  await visit(page, '#/quarantine');
  const download = page.waitForEvent('download');
  await button(page, 'Export').click();
  assert.match(readFileSync(await (await download).path(), 'utf8'), /,"'=win@partner\.test",/);
  const row = page.getByRole('row', { name: '=win@partner.test' });
  await button(row, `${MARKUP} casino`).click();
  await page.locator('.preview').getByText(`${MARKUP} casino`).waitFor();
  await inspect(page, 'quarantine-message');
  await button(page.locator('.preview'), 'Close').click();
  await button(row, 'Release').click();
  await row.waitFor({ state: 'detached' });
  assert.equal(await inbox(dan), 1);

  await page.getByLabel('Select all').check();
  await inspect(page, 'quarantine-selection');
  await button(page.locator('.selection'), 'Delete').click();
  await page.getByLabel('Type 2 to confirm').fill('2');
  await button(top(page), 'Delete').click();
  await page.getByText('The quarantine is empty.').waitFor();

  const headers = ['MIME-Version: 1.0', 'Content-Type: application/octet-stream; name="setup.exe"'];
  await send({ from: 'c@partner.test', to: dan, subject: 'Update', headers });
  await waitFor('the program', async () => (await api('GET', `/domains/${DOMAIN}/quarantine`)).items.length === 1);
  await visit(page, '#/quarantine');
  await page.getByText('The domain holds back executable attachments.').waitFor();
}

async function checkRecall(page) {
  await waitFor('the trace', async () => JSON.stringify(await api('GET', '/trace')).includes('released'));
  await send({ from: '=win@partner.test', to: ann, subject: 'Honest offer' });
  await waitFor('the honest mail', async () => (await api('POST', '/recalls', { sender: '=win@partner.test', dry_run: true })).copies === 2);
  await visit(page, '#/recall');
  await page.getByLabel('Sender').fill('=win@partner.test');
  await button(page, 'Find copies').click();
  await page.getByText('Messages: 2. Copies in mailboxes: 2.').waitFor();
  assert.ok(await top(page).getByLabel(`${MARKUP} casino`).isChecked());
  await top(page).getByLabel('Honest offer').uncheck();
  await inspect(page, 'recall-preview');
  await button(page, 'Remove the copies').click();
  await page.getByText('Copies removed: 1').waitFor();
  assert.deepEqual([await inbox(dan), await inbox(ann)], [0, 1]);
  await button(page, 'Restore').click();
  await page.getByText('No message is recalled.').waitFor();
  assert.equal(await inbox(dan), 1);
}

await createPeople({ staff: 2 });
await send({ from: 'orders@partner.test', to: bob, subject: 'Invoice' });
await withBrowser(async (page) => {
  await logIn(page, ann);
  await checkPolicy(page);
  await checkBackups(page);
  await checkSettings(page);
  await checkDamage(page);
  await logIn(page, dan);
  await checkQuarantine(page);
  await checkRecall(page);
  await button(page, 'Log out').click();
  await button(page, 'Log in').waitFor();
});
