// The page while the network or the login is gone, several tabs, and logging out.

import assert from 'node:assert/strict';

import { submitLogin } from './browser.mjs';
import { api, asOne, carol, deliver, inspect, mainlyOn, settled, url, waitFor } from './harness.mjs';

/* global document */

const row = (page, subject) => page.locator('.mail-row', { hasText: subject });
const storedKeys = (page) => page.evaluate(() => Object.keys(localStorage).filter((key) => key.startsWith('sterna-mail/')));
const keyOf = ({ accountId, address }, name) => `sterna-mail/${accountId}/${address}/${name}`;
const storeKey = (user, name) => user.page.evaluate((key) => localStorage.setItem(key, '1'), keyOf(user, name));

/** Follows the bar's link or a toast's button into another tab, and logs in there. */
async function logInAgain(user, address, role = 'link') {
  const opened = user.page.context().waitForEvent('page');
  await user.press(user.page.getByRole(role, { name: 'Log in again' }));
  const tab = await opened;
  await submitLogin(tab, address);
  await tab.waitForURL(`${url}mail/**`);
  await settled(tab);
  return tab;
}

async function endLogin({ page, address }, setting) {
  await api('DELETE', `/accounts/${address}/sessions`);
  // An idle page would notice at the event stream's next ping. A request notices at once.
  await setting.click();
  await page.getByText('Your login has ended').waitFor();
}

const preferences = async (page) => (await (await page.request.get(`${url}mail/session`)).json()).preferences;

await mainlyOn('desktop', async (user) => {
  const { page, address } = user;
  const context = page.context();
  await user.open('#/');

  await context.setOffline(true);
  const offline = page.getByText('No connection to the server');
  await offline.waitFor();
  await deliver({ to: address, subject: 'Sent meanwhile' });
  await inspect(user, 'offline');
  await context.setOffline(false);
  await row(page, 'Sent meanwhile').waitFor();
  await offline.waitFor({ state: 'detached' });

  await user.open('#/settings');
  await page.getByLabel('Search mail').fill('kept');
  await endLogin(user, page.getByRole('switch', { name: 'Group messages into conversations' }));
  await inspect(user, 'login-ended');
  const tab = await logInAgain(user, address);
  // Returning to a tab makes it ask at once.
  await page.evaluate(() => document.dispatchEvent(new Event('visibilitychange')));
  await waitFor('the change that has waited', async () => (await preferences(page)).conversations === false);
  assert.equal(await page.getByLabel('Search mail').inputValue(), 'kept');

  // Both tabs get new mail, though only one of them reads the event stream.
  await user.open('#/mail');
  await tab.evaluate(() => { document.location.hash = '#/mail'; });
  await deliver({ to: address, subject: 'For both tabs' });
  await Promise.all([page, tab].map((one) => row(one, 'For both tabs').waitFor()));
  await waitFor('one tab that reads and one that waits', async () => {
    const { held, pending } = await page.evaluate(() => navigator.locks.query());
    return [held, pending].every((locks) => locks.filter(({ name }) => name.startsWith('sterna-push/')).length === 1);
  });
  await tab.close();
  await deliver({ to: address, subject: 'For the remaining tab' });
  await row(page, 'For the remaining tab').waitFor();

  const second = await context.newPage();
  await second.goto(`${url}mail/`);
  await settled(second);
  const myAccount = await context.newPage();
  await myAccount.goto(`${url}#/mine`);
  await myAccount.locator('.tabs').waitFor();
  await storeKey(user, 'note');
  await user.press(page.getByRole('button', { name: 'Account', exact: true }));
  await user.press(page.getByRole('menuitem', { name: 'Log out' }));
  await Promise.all([page, second, myAccount].map((one) => one.locator('[name=login]').waitFor()));
  assert.deepEqual(await storedKeys(page), []);
  assert.equal((await page.request.get(`${url}mail/session`)).status(), 401);
});

// A dialog does not hide that the login has ended. What waits for one account's login does not run with another's, and
// only unsaved drafts remain of the former account.
await asOne(async (user) => {
  await user.open('#/settings');
  await storeKey(user, 'note');
  await user.page.keyboard.press('?');
  await endLogin(user, user.page.getByRole('dialog').getByRole('switch'));
  await storeKey(user, 'draft.unsaved');
  const tab = await logInAgain(user, carol, 'button');
  await user.page.locator(`.account-button[title="${carol}"]`).waitFor();
  assert.doesNotMatch(user.page.url(), /settings/);
  await waitFor('only the draft', async () => (await storedKeys(tab)).join() === keyOf(user, 'draft.unsaved'));
  assert.equal((await preferences(tab)).shortcuts, undefined);
});
