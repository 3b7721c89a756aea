// Steps on the mail page that several tests share.

import { isDeepStrictEqual } from 'node:util';

import { waitFor } from './harness.mjs';

export const row = ({ page }, text) => page.locator('.mail-row', { hasText: text });
export const button = (scope, name) => scope.getByRole('button', { name, exact: true });
export const listBar = ({ page }) => page.locator('.mail-list .mail-bar');
export const readingBar = ({ page }) => page.locator('.mail-reading > .mail-bar');
export const toast = ({ page }, text) => page.locator('.toast', { hasText: text });

/** Waits until `read` returns `expected`. A failure shows what it returned last. */
export async function becomes(read, expected) {
  let found;
  try {
    await waitFor(JSON.stringify(expected), async () => isDeepStrictEqual(found = await read(), expected));
  } catch (error) {
    throw new Error(`${error.message}; found ${JSON.stringify(found)}`, { cause: error });
  }
}

/** Waits until the list has rows with exactly these subjects. */
export const listed = ({ page }, subjects) => becomes(() => page.locator('.mail-subject').allTextContents(), subjects);

/** Returns the messages of a list with one minute between them, the first being the newest. */
export function dated(messages) {
  return messages.map((message, n) => ({ date: Date.now() - (n + 1) * 60_000, ...message }));
}

/** Waits until the server has each message in these folders, which are named by role or name and joined by `+`. */
export function filed(user, ids, expected, accountId = user.accountId) {
  return becomes(async () => {
    const [[, mailboxes], [, emails]] = await user.request([
      ['Mailbox/get', { accountId, properties: ['role', 'name'] }, 'a'],
      ['Email/get', { accountId, ids, properties: ['mailboxIds'] }, 'b'],
    ]);
    const names = (email) => mailboxes.list.filter(({ id }) => email?.mailboxIds[id]).map(({ role, name }) => role ?? name);
    return ids.map((id) => names(emails.list.find((email) => email.id === id)).sort().join('+'));
  }, expected);
}

/** Waits until the server has these keywords for a message. */
export function marked(user, id, expected) {
  return becomes(async () => Object.keys((await user.call('Email/get', { ids: [id], properties: ['keywords'] })).list[0].keywords).sort(), expected);
}

export async function createFolder(user, name, parentId = null) {
  return (await user.call('Mailbox/set', { create: { folder: { name, parentId } } })).created.folder.id;
}

/** Presses Undo in the toast with this text. */
export const undo = (user, text) => user.press(button(toast(user, text), 'Undo'));

/** Chooses an item of the menu that a button opens. */
export async function choose(user, opener, item) {
  await user.press(opener);
  await user.press(user.page.locator('[role^=menuitem]', { hasText: item }));
}

/** Stops the page's long timers, so that no toast ends under the test. Call it before the page is opened. */
export function keepToasts({ page }) {
  return page.addInitScript(() => {
    const { setTimeout: start } = globalThis;
    globalThis.setTimeout = (run, ms, ...rest) => start(run, ms >= 5000 ? 3_600_000 : ms, ...rest);
  });
}

/** Holds back the page's `Email/set` requests. Returns the function that sends them on, with Playwright's `overrides`. */
export async function holdChanges({ page }) {
  let release;
  const released = new Promise((resolve) => { release = resolve; });
  await page.route('**/jmap/api', async (route) => route.continue(route.request().postData().includes('Email/set') ? await released : undefined));
  return release;
}

/** Puts a finger on an element. Returns the function that lifts it. */
export async function touch({ page }, locator) {
  const box = await locator.boundingBox();
  const point = { x: box.x + box.width / 2, y: box.y + box.height / 2 };
  const session = await page.context().newCDPSession(page);
  const send = (type, touchPoints) => session.send('Input.dispatchTouchEvent', { type, touchPoints });
  await send('touchStart', [point]);
  return () => send('touchEnd', []);
}
