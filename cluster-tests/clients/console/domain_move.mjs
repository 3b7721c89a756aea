// An administrator moves a domain in: the start, a wave, the way back, the report, and the end.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';

import { inspect, logIn, MARKUP, visit, withBrowser } from './browser.mjs';
import { ann, bob, DOMAIN } from './company.mjs';
import { api, password, server } from './server.mjs';

const isOnOldServer = async (address) => (await api('GET', `/accounts/${address}`)).on_old_server;

await withBrowser(async (page) => {
  const dialog = page.getByRole('dialog').last();
  const click = (name, within = page) => within.getByRole('button', { name, exact: true }).click();
  const state = (address, text) => page.getByRole('row', { name: address }).locator('.badge', { hasText: text }).waitFor();
  const view = (name) => page.getByRole('navigation', { name: 'Move in' }).getByRole('link', { name }).click();
  const giveList = (secret) => page.getByLabel('File with passwords')
    .setInputFiles({ name: 'list.csv', mimeType: 'text/csv', buffer: Buffer.from(`${ann};${secret}\r\n${bob};${secret}\r\n`) });
  const downloaded = async (name) => {
    const [download] = await Promise.all([page.waitForEvent('download'), click(name)]);
    return readFileSync(await download.path(), 'utf8');
  };
  const change = async (address, label, result) => {
    await page.getByLabel(`Select ${address}`).check();
    await click(label);
    await click(label, dialog);
    await page.getByText(result).waitFor();
    await click('Done');
  };

  await logIn(page, `admin@${DOMAIN}`);
  await page.getByRole('link', { name: 'Start the move from the old server' }).click();
  await page.getByLabel('Log in with').selectOption('passwords');
  await page.getByLabel('IMAP server').fill('127.0.0.1');
  await page.getByLabel('Port', { exact: true }).fill(String(server.oldImaps));
  await page.getByLabel('Accept any certificate').check();
  await page.getByLabel('Also give these passwords').check();
  await page.getByLabel('Test the login with').fill('bob');
  await giveList('not the password');
  await page.getByText('Passwords in the file: 2.').waitFor();
  await click('Start the move');
  await page.getByText('Cannot log in at 127.0.0.1').waitFor();
  await inspect(page, 'move-start');
  await giveList(password);
  await click('Start the move');

  // The page follows the copy by itself.
  await state(ann, 'Following');
  await state(bob, 'Following');
  await page.getByText('The first copy of all accounts is complete.').waitFor();
  await inspect(page, 'move');
  assert.ok(!(await page.content()).includes(password));

  await click('Pause');
  await page.getByText('An administrator has paused the move.').waitFor();
  await change(ann, 'Switch', 'Left out (1): the move is paused');
  assert.equal(await isOnOldServer(ann), true);
  await click('Resume');
  await click('Resume', dialog);
  await change(ann, 'Switch', 'Accounts that now get their mail here: 1');
  await state(ann, 'Switched');
  assert.deepEqual([await isOnOldServer(ann), await isOnOldServer(bob)], [false, true]);

  await click('Routes for Postfix');
  await dialog.getByLabel('This server').fill('new.example');
  assert.equal(await downloaded('Download'), `${ann} smtp:[new.example]:25\n`);
  await click('Done');

  await change(ann, 'Switch back', 'Accounts that now get their mail at the old server: 1');
  await state(ann, 'Following');
  assert.equal(await isOnOldServer(ann), true);

  await visit(page, '#/overview');
  await page.getByRole('listitem').filter({ hasText: '0 of 2 accounts are switched' }).getByRole('link').click();
  await click('Finish the move');
  await dialog.getByLabel(`Type ${DOMAIN} to confirm`).fill(DOMAIN);
  await click('Finish the move', dialog);
  await dialog.getByText('--force to end the move anyway').waitFor();
  await click('Cancel', dialog);
  const search = page.getByRole('main').getByLabel('Search');
  await search.fill(bob);
  await page.getByRole('row', { name: ann }).waitFor({ state: 'detached' });
  await click('Switch all');
  await dialog.getByText('Selected: 1').waitFor();
  await click('Cancel', dialog);
  await search.fill('');
  await state(ann, 'Following');
  await click('Switch all');
  await click('Switch', dialog);
  await page.getByText('Accounts that now get their mail here: 2').waitFor();
  await click('Done');
  await state(ann, 'Switched');
  await state(bob, 'Switched');
  await click('Finish the move');
  await dialog.getByLabel(`Type ${DOMAIN} to confirm`).fill(DOMAIN);
  await click('Finish the move', dialog);
  await page.getByText('The move has ended').waitFor();

  await state(ann, 'Switched');
  assert.deepEqual(await page.getByRole('row', { name: ann }).locator('td.number').allInnerTexts(), ['3', '3', '0']);
  assert.ok((await downloaded('Export')).includes(`"${ann}","Switched",3,3,0,`));

  // Users and senders have written the names of what stays behind. This old server leaves nothing, so a reply gets some.
  await page.route('**/move/report*', async (route) => {
    const json = await (await route.fetch()).json();
    json.items[0].left_behind = [{ name: '=1+1;@A1', reason: MARKUP }];
    await route.fulfill({ json });
  });
  await view('New move');
  await page.getByLabel('IMAP server').waitFor();
  await view('Report');
  await page.getByText('Entries: 1').first().click();
  await page.getByText(MARKUP).waitFor();
  await inspect(page, 'move-report');
  assert.ok((await downloaded('Export')).includes(`"'=1+1;'@A1","${MARKUP}"`));
});
