// The frame around all pages, the settings, and the keyboard shortcuts.

import assert from 'node:assert/strict';

import { asBoth, inspect, settled, url, waitFor } from './harness.mjs';

/* global document, MutationObserver */

async function chooseInAccountMenu(user, name) {
  await user.press(user.page.getByRole('button', { name: /^(Account|账户)$/ }));
  await inspect(user, 'account-menu');
  await user.press(user.page.getByRole('menuitem', { name, exact: true }));
}

function stored({ page }, key, value) {
  return waitFor(`the preference ${key}`, async () => (await (await page.request.get(`${url}mail/session`)).json()).preferences[key] === value);
}

async function useKeyboard(user) {
  const { page } = user;
  const account = page.getByRole('button', { name: 'Account', exact: true });
  await account.press('Enter');
  await page.locator('[role=menuitem]:focus', { hasText: 'Settings' }).waitFor();
  await page.keyboard.press('ArrowUp');
  await page.locator('[role=menuitem]:focus', { hasText: 'Log out' }).waitFor();
  await page.keyboard.press('Escape');
  await account.and(page.locator(':focus')).waitFor();

  await page.keyboard.type('gm');
  await page.getByRole('link', { name: 'Mail', exact: true }).and(page.locator('[aria-current]')).waitFor();
  await page.keyboard.press('?');
  const help = page.getByRole('dialog', { name: 'Keyboard shortcuts' });
  await help.getByText('Undo the last action').waitFor();
  await inspect(user, 'shortcuts');
  await help.getByRole('switch').press('Space');
  await page.keyboard.press('Escape');
  await help.waitFor({ state: 'detached' });
  const before = page.url();
  await page.keyboard.type('gp');
  assert.equal(await page.evaluate(() => document.location.href), before, 'shortcuts are off');
  await stored(user, 'shortcuts', false);
  await user.open('#/settings');
}

await asBoth(async (user) => {
  const { page, isPhone } = user;
  await user.store({ subject: 'Unread' });
  await user.open('#/');
  await waitFor('the count in the title', async () => (await page.title()).startsWith('(1) '));
  await chooseInAccountMenu(user, 'Settings');
  const conversations = page.getByRole('switch', { name: 'Group messages into conversations' });
  await conversations.waitFor();
  await inspect(user, 'settings');

  await user.press(conversations);
  await stored(user, 'conversations', false);

  // A change that the server does not get is taken back.
  await page.route('**/mail/preferences', (route) => route.fulfill({ status: 500 }), { times: 1 });
  // A toast goes by itself, so the page notes its text.
  await page.locator('.toasts').evaluate((toasts) => {
    new MutationObserver(() => { globalThis.toasted ||= toasts.textContent; }).observe(toasts, { childList: true });
  });
  await page.getByLabel('Remote images').selectOption('always');
  assert.match(await waitFor('a toast', () => page.evaluate(() => globalThis.toasted)), /^The setting was not saved/);
  assert.equal(await page.getByLabel('Remote images').inputValue(), 'ask');

  if (!isPhone) await useKeyboard(user);

  await user.press(page.getByRole('radio', { name: isPhone ? 'Light' : 'Dark' }));
  await chooseInAccountMenu(user, '中文');
  await page.getByRole('heading', { name: '设置', exact: true }).waitFor();
  await page.reload();
  await settled(page);
  assert.equal(await page.getByRole('switch', { name: '按会话归组邮件' }).isChecked(), false);
  assert.equal(await page.locator('html').getAttribute('data-scheme'), isPhone ? 'light' : 'dark');
  await inspect(user, 'settings-chinese');

  // My account opens without another login, in the same language.
  await user.press(page.getByRole('main').getByRole('link', { name: /^安全/ }));
  await page.locator('.tabs [aria-current]', { hasText: '安全' }).waitFor();
});
