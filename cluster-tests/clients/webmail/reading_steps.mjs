// Steps that the tests of the reading pane share.

import assert from 'node:assert/strict';

import { settled } from './harness.mjs';

export const PIXEL = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');

/** Opens the conversation of a message by its URL, and returns the message's element. */
export async function read(user, id, folder = 'inbox') {
  const { list } = await user.call('Email/get', { ids: [id], properties: ['threadId'] });
  await user.open(`#/mail/${folder}/${list[0].threadId}`);
  const message = user.page.locator(`.message.open[data-email="${id}"]`);
  await message.locator('.message-body').waitFor();
  await settled(user.page);
  return message;
}

/** Opens a conversation in the inbox, and checks that the request for its Thread also brings the text in `shown`. */
export async function openWithOneRequest(user, subject, shown) {
  const { page } = user;
  await user.open('#/');
  // Further messages load ahead, but the text must not wait for them.
  const held = [];
  const hold = (route) => (/"bodyValues"/.test(route.request().postData()) && !/"Thread\/get"/.test(route.request().postData()) ? held.push(route) : route.fallback());
  await page.route('**/jmap/api', hold);
  const requests = [];
  page.on('request', (request) => /"Thread\/get".*"bodyValues"/.test(request.postData()) && requests.push(request));
  await user.press(page.locator('.mail-row', { hasText: subject }));
  await shown.waitFor();
  assert.equal(requests.length, 1);
  await Promise.all(held.splice(0).map((route) => route.fallback()));
  await page.unroute('**/jmap/api', hold);
}

export const button = (within, name) => within.getByRole('button', { name, exact: true });

/** Chooses an item in the menu of a message. */
export async function choose(user, message, name) {
  await user.press(button(message, 'Message actions'));
  await user.press(user.page.getByRole('menuitem', { name, exact: true }));
}

/** Closes the topmost dialog. */
export async function closeDialog({ page }) {
  await page.keyboard.press('Escape');
  await page.locator('dialog[open]').waitFor({ state: 'detached' });
}
