// The administrator's page of one account: leavers, shared mailboxes, settings, logins and deletion.

import assert from 'node:assert/strict';

import { inFiveClicks, inspect, logIn, settled, visit, withBrowser } from './browser.mjs';
import { DOMAIN, OTHER_DOMAIN, ann, bob, carol, createPeople, dan, hal } from './company.mjs';
import { api, imap, password, send, sterna, url, waitFor } from './server.mjs';

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const link = (page, name) => page.getByRole('link', { name, exact: true });
const account = (address) => api('GET', `/accounts/${address}`);

/** Clicks a button of the open dialog, and waits until the dialog has closed and the page has loaded. */
async function finish(page, name, click = (locator) => locator.click()) {
  const dialog = await page.getByRole('dialog').elementHandle();
  await click(button(page.getByRole('dialog'), name));
  await dialog.waitForElementState('hidden');
  await settled(page);
}

/** Returns the subjects in a folder, as a user reads them by IMAP. */
function subjects(user, folder) {
  return imap(user, async (client) => {
    await client.mailboxOpen(folder);
    return (await client.fetchAll('1:*', { envelope: true })).map((message) => message.envelope.subject);
  });
}

/** Creates an account with one message. */
async function leaver(name) {
  const address = `${name}@${DOMAIN}`;
  await api('POST', '/accounts', { address, password });
  await send({ from: 'orders@partner.test', to: address, subject: `Contract of ${name}` });
  return address;
}

async function giveToCarol(page, click, address) {
  await click(page.locator('main').getByRole('link', { name: address }));
  await click(button(page, 'Give the mail to a colleague'));
  await page.getByLabel('Colleague', { exact: true }).fill(carol);
  await finish(page, 'Give access', click);
  await page.getByRole('cell', { name: carol, exact: true }).waitFor();
  assert.deepEqual(await subjects(carol, `Other Users/${address}/INBOX`), [`Contract of ${address.split('@')[0]}`]);
  await assert.rejects(imap(address, () => {}), { authenticationFailed: true });
}

async function leavers(page) {
  const suspended = await leaver('lena');
  await api('PATCH', `/accounts/${suspended}`, { enabled: false });
  await inFiveClicks(page, 'restore the mail of a suspended leaver for a colleague', async (click) => {
    await click(page.locator('#pages').getByRole('link', { name: 'Accounts' }));
    await giveToCarol(page, click, suspended);
  });
  await inspect(page, 'account-leaver');

  const deleted = await leaver('leo');
  await api('DELETE', `/accounts/${deleted}`);
  await visit(page, `#/accounts/${deleted}`);
  await button(page, 'Give the mail to a colleague').click();
  await page.getByLabel('Colleague', { exact: true }).fill(`carl@${DOMAIN}`);
  await button(page, 'Give access').click();
  await page.getByText('has no account or group with this address').waitFor();
  await inspect(page, 'account-deleted');
  await assert.rejects(account(deleted), { status: 404 });
  await finish(page, 'Cancel');
  await inFiveClicks(page, 'restore the mail of a deleted leaver for a colleague', async (click) => {
    await click(page.locator('#pages').getByRole('link', { name: 'Accounts' }));
    await click(page.locator('.tabs').getByRole('link', { name: 'Deleted' }));
    await giveToCarol(page, click, deleted);
  });
}

/** A deleted account goes to the same colleagues as a suspended one, and only to accounts that can log in. */
async function colleagues(page) {
  const deleted = await leaver('lou');
  await api('DELETE', `/accounts/${deleted}`);
  await visit(page, `#/accounts/${deleted}`);
  await button(page, 'Give the mail to a colleague').click();
  for (const [colleague, refusal] of [[`lena@${DOMAIN}`, /is suspended or shared/], [hal, /domain/]]) {
    await page.getByLabel('Colleague', { exact: true }).fill(colleague);
    await button(page, 'Give access').click();
    assert.match(await page.locator('dialog .error').innerText(), refusal);
    await assert.rejects(account(deleted), { status: 404 });
  }
  for (const name of [DOMAIN, OTHER_DOMAIN]) await api('PATCH', `/domains/${name}`, { company: 'acme' });
  await finish(page, 'Give access');
  assert.deepEqual(await subjects(hal, `Other Users/${deleted}/INBOX`), ['Contract of lou']);
}

/** A leaver returns, and the hand-over of its mail ends. */
async function returner(page) {
  const address = `leo@${DOMAIN}`;
  await api('PUT', `/accounts/${address}/shares`, { with: dan, rights: 'lrs' });
  await visit(page, '#/accounts');
  await page.getByLabel(`Select ${address}`).check();
  await button(page, 'Enable').click();
  await button(page.getByRole('dialog'), 'Enable').click();
  await page.getByText('Enable it on its own page.').waitFor();
  await finish(page, 'Done');
  assert.equal((await account(address)).enabled, false);

  await visit(page, `#/accounts/${address}`);
  await button(page.locator('.head'), 'Enable').click();
  await page.getByLabel(`End the share with ${dan}`).uncheck();
  await inspect(page, 'account-enable');
  await finish(page, 'Enable');
  assert.equal((await account(address)).enabled, true);
  await assert.rejects(subjects(carol, `Other Users/${address}/INBOX`));
  assert.deepEqual(await subjects(dan, `Other Users/${address}/INBOX`), ['Contract of leo']);
}

async function sharedMailbox(page) {
  const support = `support@${DOMAIN}`;
  await inFiveClicks(page, 'give a team a shared mailbox', async (click) => {
    await click(page.locator('#pages').getByRole('link', { name: 'Accounts' }));
    await click(button(page, 'Create an account'));
    await click(page.getByRole('dialog').getByLabel('Shared mailbox'));
    await page.locator('dialog [name=address]').fill(support);
    await page.locator('dialog [name=members]').fill(`team@${DOMAIN}`);
    await finish(page, 'Create', click);
  });
  await page.getByRole('cell', { name: `team@${DOMAIN}`, exact: true }).waitFor();
  await send({ from: 'orders@partner.test', to: support, subject: 'Help' });
  for (const member of [bob, carol]) assert.deepEqual(await subjects(member, `Shared/${support}/INBOX`), ['Help']);
  assert.equal(await page.locator('.head .badge').innerText(), 'Shared');
  assert.deepEqual((await page.locator('.tabs a').allInnerTexts()).filter((tab) => ['Security', 'Role'].includes(tab)), []);

  await button(page, 'Add members').click();
  await page.getByLabel('People or groups').fill(dan);
  await finish(page, 'Add');
  await inspect(page, 'account-shared');
  const rights = () => imap(dan, async (client) => (await client.mailboxOpen(`Shared/${support}/INBOX`)).permanentFlags.has('\\Deleted'));
  assert.equal(await rights(), true);
  await page.getByLabel(`Rights of ${dan}`).selectOption({ label: 'Read' });
  await page.getByText('Saved.').last().waitFor();
  await waitFor('fewer rights', async () => !await rights());
  await settled(page);
  await button(page.getByRole('row', { name: dan }), 'Remove').click();
  await finish(page, 'Remove');
  await assert.rejects(rights());
}

async function settings(page) {
  await visit(page, `#/accounts/${bob}`);
  await page.getByLabel('Quota', { exact: true }).fill('2');
  await page.getByLabel('Forward mail to').fill(carol);
  await button(page, 'Save').click();
  await page.getByText('of 2 GB').waitFor();
  const { quota_octets: quota, forward } = await account(bob);
  assert.deepEqual([quota, forward], [2e9, [carol]]);

  await visit(page, `#/accounts/${bob}?tab=role`);
  await page.getByLabel('Administers these domains').fill(DOMAIN);
  await button(page, 'Save').click();
  await page.locator('.head').getByText('Administrator').waitFor();
  assert.deepEqual(await api('GET', `/accounts/${bob}/role`), { server: false, domains: [DOMAIN], mail_access: false });

  await visit(page, `#/accounts/${bob}?tab=storage`);
  await button(page, 'Put under a legal hold').click();
  await page.getByLabel('Reason').fill('Case 7');
  await finish(page, 'Begin the hold');
  assert.equal((await api('GET', `/accounts/${bob}/hold`)).reason, 'Case 7');
  await button(page, 'Release the hold').waitFor();
  await api('PUT', `/accounts/${bob}/hold`, { reason: 'Case 8' });
  await button(page, 'Release the hold').click();
  await finish(page, 'Release the hold');
  assert.equal((await api('GET', `/accounts/${bob}/hold`)).reason, 'Case 8');
  await visit(page, `#/holds?search=${bob}`);
  await page.getByRole('row', { name: /Case 7.*@.*@/ }).waitFor();
  await button(page, 'Release the hold').click();
  await finish(page, 'Release the hold');
  assert.equal((await api('GET', `/accounts/${bob}/hold`)).held, false);
}

async function logins(page) {
  const secretOf = async (name) => {
    await button(page, name).click();
    const secret = await page.locator('dialog output').innerText();
    await finish(page, 'Done');
    return secret;
  };
  await visit(page, `#/accounts/${carol}?tab=security`);
  const temporary = await secretOf('Temporary password');
  await imap(carol, () => {}, temporary);
  const { pathname } = new URL(await secretOf('Password link'));
  assert.equal((await fetch(new URL(pathname, url))).status, 200);
  await page.getByLabel('Logins only from these networks').fill('192.0.2.0/24');
  await button(page, 'Save').click();
  await waitFor('the networks', async () => (await account(carol)).login_networks.length);
  await assert.rejects(imap(carol, () => {}), { authenticationFailed: true });
}

async function renameAndDelete(page) {
  const renamed = `caroline@${DOMAIN}`;
  await button(page, 'Rename').click();
  await page.getByLabel('New address').fill(renamed);
  await finish(page, 'Rename');
  await page.getByRole('heading', { name: renamed }).waitFor();
  await button(page, 'Suspend').click();
  await finish(page, 'Suspend');
  await button(page.locator('.head'), 'Enable').click();
  await page.getByText('forwarding to outside addresses starts again').waitFor();
  assert.equal((await account(renamed)).enabled, false);
  await finish(page, 'Enable');
  assert.equal((await account(renamed)).enabled, true);
  await button(page.locator('.head'), 'Delete').click();
  await page.getByLabel(`Type ${renamed} to confirm`).fill(renamed);
  await finish(page, 'Delete the account');
  await assert.rejects(account(renamed), { status: 404 });
  await visit(page, `#/accounts/${renamed}`);
  await button(page, 'Restore the account').click();
  await finish(page, 'Restore');
  assert.equal((await account(renamed)).name, 'Carol Clark');
}

async function restoreSuspended(page) {
  const { address } = await api('POST', '/accounts', { address: `sue@${DOMAIN}` });
  await api('PATCH', `/accounts/${address}`, { enabled: false });
  await api('DELETE', `/accounts/${address}`);
  await visit(page, `#/accounts/${address}`);
  await button(page, 'Restore the account').click();
  assert.match(await page.locator('dialog p').innerText(), /groups\. It stays suspended until you enable it\.$/);
  await inspect(page, 'account-restore');
  await finish(page, 'Restore');
  await page.getByText(`${address} is restored, and stays suspended.`).waitFor();
  await api('DELETE', `/accounts/${address}`);
  assert.match(await sterna(['account', 'undelete', address]), /It stays suspended/);
}

/** An administrator without mail access is offered nothing that the server would refuse. */
async function withoutMailAccess(page) {
  await logIn(page, bob);
  await visit(page, `#/accounts/lena@${DOMAIN}`);
  assert.deepEqual(await page.locator('.tabs a').allInnerTexts(), ['Settings', 'Security', 'Senders', 'Addresses']);
  assert.deepEqual(await page.locator('.head button').allInnerTexts(), ['Enable']);
  await page.getByLabel('Name', { exact: true }).fill('Lena Lind');
  await button(page, 'Save').click();
  await page.locator('.head').getByText('Lena Lind').waitFor();
  await link(page, 'Security').click();
  await page.getByText('The account has a password on this server.').waitFor();
  assert.equal(await button(page, 'Set a password').count(), 0);
}

await createPeople({ staff: 2 });
await withBrowser(async (page) => {
  await logIn(page, ann);
  for (const step of [leavers, colleagues, returner, sharedMailbox, settings, logins, renameAndDelete, restoreSuspended, withoutMailAccess]) await step(page);
});
