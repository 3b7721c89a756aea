// A draft is never lost, and never sent twice: a closed tab, a second tab, an ended session, a full mailbox,
// requests whose response is lost or that arrive late, and a server or an account that is restored.

import assert from 'node:assert/strict';

import {
  PNG, SAVING, SUBMITTING, assertSentOnce, attach, begin, composerOf, contentOf, localCopies, loseResponse, messages,
  onNextRequest, received, setUndo, submissions, transferTo,
} from './composer.mjs';
import { submitLogin } from './browser.mjs';
import { account, api, asBoth, carol, inspect, password, settled, sterna, url, waitFor } from './harness.mjs';

/* global indexedDB, window */

/** How often the page tries to send before it asks the user. */
const SENDING_ATTEMPTS = 6;

/** Runs in the page. Counts the files of the local copies. */
async function storedFiles() {
  const result = (request) => new Promise((resolve) => request.addEventListener('success', () => resolve(request.result)));
  const { name } = (await indexedDB.databases()).find((one) => one.name.startsWith('sterna-drafts'));
  const database = await result(indexedDB.open(name));
  return result(database.transaction('drafts').objectStore('drafts').count());
}

/** Returns the user in a further tab. */
async function newTab(user, fragment = '') {
  const page = await user.page.context().newPage();
  await page.goto(`${url}mail/${fragment}`);
  await settled(page);
  return { ...user, page };
}

/** Waits until no tab works on a draft. */
async function released(user) {
  await waitFor('the end of the lock', () => user.page.evaluate(async () => (await navigator.locks.query()).held.every(({ name }) => !name.includes('draft'))));
}

async function add(user, text) {
  const composer = composerOf(user);
  await composer.body.focus();
  await user.page.keyboard.insertText(text);
  await user.page.keyboard.press('Control+s');
}

/** Checks that Drafts has the message once, with this text and its files. */
async function assertDraft(user, subject, text) {
  const drafts = await messages(user, 'drafts', subject);
  assert.equal(drafts.length, 1);
  assert.match(drafts[0].text, text);
  assert.deepEqual(await Promise.all(drafts[0].attachments.map((part) => contentOf(user, part))), [PNG, Buffer.from('figures')]);
}

async function closeTab(user, subject) {
  const tab = await newTab(user);
  await tab.page.route(/jmap\/(upload|api)/, (route) => (/upload/.test(route.request().url()) || SAVING.test(route.request().postData()) ? route.abort() : route.fallback()));
  const composer = await begin(tab, { to: carol, subject, text: 'First words.' });
  await transferTo(composer.body, 'paste', { image: PNG });
  await attach(tab, 'figures.bin', 'figures');
  await composer.root.getByText('Saved on this device').waitFor();
  await waitFor('the stored files', async () => await tab.page.evaluate(storedFiles) === 2);
  await tab.page.close();

  // The tab's lock ends a moment after it, and each start looks for drafts.
  await released(user);
  await user.page.reload();
  await user.press(user.page.getByRole('button', { name: 'Show draft' }));
  await composerOf(user).saved();
  await assertDraft(user, subject, /First words/);
  assert.deepEqual(await localCopies(user.page), []);
}

async function loseSaving(user, subject) {
  const { handled } = await onNextRequest(user.page, SAVING, loseResponse);
  await add(user, 'Lost response. ');
  await handled;
  await composerOf(user).saved();
  await assertDraft(user, subject, /Lost response/);
}

async function endSession(user, subject) {
  await user.page.context().clearCookies();
  await add(user, 'Without session. ');
  await waitFor('the local copy', async () => (await localCopies(user.page)).length === 1);
  await user.page.reload();
  await submitLogin(user.page, user.address);
  await user.press(user.page.getByRole('button', { name: 'Show draft' }));
  await composerOf(user).saved();
  await assertDraft(user, subject, /Without session/);
}

async function fillMailbox(user, subject) {
  const composer = composerOf(user);
  await api('PATCH', `/accounts/${user.address}`, { quota_octets: 1 });
  await waitFor('the quota', async () => (await user.call('Quota/get')).list.some(({ hardLimit }) => hardLimit === 1));
  await add(user, 'Over quota. ');
  await composer.root.getByText(/Your mailbox is full/).waitFor();
  await inspect(user, 'compose-full');
  await assertDraft(user, subject, /Without session/);
  await api('PATCH', `/accounts/${user.address}`, { quota_octets: 1 << 30 });
  await composer.saved();
  await assertDraft(user, subject, /Over quota/);
}

/** The second tab replaces the Email whose files the first one uses. Each keeps its text. */
async function useTwoTabs(user, subject) {
  const tab = await newTab(user, '#/mail/drafts');
  await tab.press(tab.page.locator('.mail-row', { hasText: subject }));
  await add(tab, 'Second tab. ');
  await composerOf(tab).saved();
  await add(user, 'First tab. ');
  await composerOf(user).saved();
  const drafts = await messages(user, 'drafts', subject);
  assert.deepEqual(drafts.map(({ text, attachments }) => [/\w+ tab/.exec(text)[0], attachments.length]).sort(), [['First tab', 2], ['Second tab', 2]]);
  await composerOf(tab).press('Discard draft');
  await waitFor('the discarded draft', async () => (await messages(user, 'trash', subject)).length === 1);
  await tab.page.close();
}

async function undoDiscard(user, subject) {
  const composer = composerOf(user);
  await composer.press('Discard draft');
  await waitFor('an empty Drafts', async () => (await messages(user, 'drafts', subject)).length === 0);
  await user.page.keyboard.press('z');
  await composer.saved();
  await assertDraft(user, subject, /First tab/);
}

async function loseSending(user, subject) {
  const before = (await submissions(user)).length;
  const { handled } = await onNextRequest(user.page, SUBMITTING, loseResponse);
  await composerOf(user).press('Send');
  await handled;
  await composerOf(user).closed();
  await assertSentOnce(user, subject, before);
  assert.equal((await received(carol, subject)).attachments.length, 2);
}

/** The first request reaches the server only after its repetition. */
async function delaySending(user) {
  const subject = `Late, from ${user.name}`;
  const before = (await submissions(user)).length;
  const composer = await begin(user, { to: carol, subject, text: 'Once.' });
  const { handled } = await onNextRequest(user.page, SUBMITTING, (route) => route.abort('timedout').then(() => route.request().postDataJSON()));
  await composer.press('Send');
  const { methodCalls } = await handled;
  await composer.closed();
  assert.equal((await user.request(methodCalls))[0][1].type, 'stateMismatch');
  await assertSentOnce(user, subject, before);
}

/** Runs in the page. Shortens the waits between the attempts to send. */
function hurry() {
  const original = window.setTimeout;
  window.setTimeout = (task, ms, ...values) => original(task, ms >= 400 && ms <= 6400 ? 10 : ms, ...values);
}

/** Only the last attempt reaches the server, and its response is lost. Send then finds that, and asks nothing. */
async function sendAgain(user) {
  const subject = `Unconfirmed, from ${user.name}`;
  const before = (await submissions(user)).length;
  const composer = await begin(user, { to: carol, subject, text: 'Once.' });
  await user.page.evaluate(hurry);
  let attempts = 0;
  await user.page.route('**/jmap/api', (route) => {
    if (!SUBMITTING.test(route.request().postData())) return route.fallback();
    attempts += 1;
    return attempts < SENDING_ATTEMPTS ? route.abort() : loseResponse(route);
  });
  await composer.press('Send');
  await composer.root.getByText(/Press Send again/).waitFor();
  // "Saved" may show only for a moment: it ends when a push reports that the message has left Drafts.
  await waitFor('the saving', async () => (await localCopies(user.page)).length === 0);
  await composer.press('Send');
  await composer.closed();
  await assertSentOnce(user, subject, before);
}

/** The draft is open in two tabs, and the second has sent it. */
async function sendInOtherTab(user) {
  const subject = `Twice, from ${user.name}`;
  const before = (await submissions(user)).length;
  const composer = await begin(user, { to: carol, subject, text: 'Once.' });
  await composer.saved();
  const tab = await newTab(user, '#/mail/drafts');
  await tab.press(tab.page.locator('.mail-row', { hasText: subject }));
  await composerOf(tab).press('Send');
  await composerOf(tab).closed();
  await tab.page.close();
  await composer.press('Send');
  await composer.root.getByText(/has already been sent/).waitFor();
  assert.equal((await submissions(user)).length, before + 1);
  await composer.press('Send');
  await composer.closed();
  assert.equal((await submissions(user)).length, before + 2);
}

/**
 * An open draft that the server has lost is saved again, unless the user has deleted or sent it elsewhere. The page's
 * checks get a state that the server refuses, as it does after a restore.
 */
async function restoreServer(user) {
  let isRestored = true;
  let pause;
  await user.page.route('**/jmap/api', async (route) => {
    const text = route.request().postData();
    if (!isRestored || !/"maxChanges":1}/.test(text)) return route.fallback();
    await pause;
    return route.fallback({ postData: text.replace(/"sinceState":"[^"]*"/, '"sinceState":"unknown"') });
  });
  const subject = `Restored, from ${user.name}`;
  const saved = (name) => messages(user, 'drafts', name);
  const destroy = async (name) => user.call('Email/set', { destroy: (await saved(name)).map(({ id }) => id), isReplaced: true });
  const isBack = async () => (await saved(subject))[0]?.text.includes('After the backup');
  const composer = await begin(user, { to: carol, subject, text: 'After the backup.' });
  await composer.saved();
  await destroy(subject);
  await waitFor('the draft after a push', isBack);
  await composer.saved();
  pause = destroy(subject).then(() => composer.press('Save and close'));
  await pause;
  await waitFor('the draft after closing', isBack);
  await released(user);

  isRestored = user.isPhone;
  const ended = `Ended elsewhere, from ${user.name}`;
  await begin(user, { to: carol, subject: ended, text: 'Not again.' });
  await composer.saved();
  if (user.isPhone) await user.store(`Message-ID: <${(await saved(ended))[0].messageId[0]}>\r\n\r\nSent.\r\n`, { mailbox: 'sent' });
  await destroy(ended);
  await composer.root.locator('[data-saved=false]').waitFor({ state: 'attached' });
  await composer.press('Save and close');
  await released(user);
  assert.deepEqual(await saved(ended), []);
  isRestored = false;
}

/** The address gets another account, as with a restore. The open draft goes there only when the user says so. */
async function replaceAccount(user) {
  const { page, address } = user;
  const composer = await begin(user, { to: carol, subject: 'Moved', text: 'Before. ' });
  await composer.saved();
  await sterna(['account', 'delete', address, '--yes']);
  await add(user, 'Unsaved.');
  await api('POST', '/accounts', { address, password });
  await page.context().clearCookies();
  const tab = await page.context().newPage();
  await tab.goto(`${url}mail/`);
  await submitLogin(tab, address);
  await tab.locator('.account-button').waitFor();
  await tab.close();
  const question = page.getByRole('button', { name: 'Take drafts along' });
  await question.waitFor();
  await inspect(user, 'compose-new-account');
  assert.deepEqual((await localCopies(page)).map((key) => key.split('/')[1]), [user.accountId]);
  await user.press(question);
  await user.press(page.getByRole('button', { name: 'Show draft' }));
  await composer.saved();
  assert.match((await messages(await account(address), 'drafts', 'Moved'))[0].text, /Before.\sUnsaved/);
  assert.deepEqual(await localCopies(page), []);
  await composer.press('Send');
  await received(carol, 'Moved');
}

await asBoth(async (user) => {
  const subject = `Draft of ${user.name}`;
  await setUndo(user, 'Off');
  const common = user.skipsRepeats ? [] : [closeTab, loseSaving, endSession, fillMailbox, useTwoTabs, undoDiscard, loseSending];
  for (const step of [...common, delaySending, restoreServer]) await step(user, subject);
  await (user.isPhone ? sendAgain(user) : sendInOtherTab(user));
  assert.deepEqual(await localCopies(user.page), []);
  assert.deepEqual(JSON.parse(await sterna(['account', 'deleted', user.address, '--json'])), []);
  if (user.isPhone) await replaceAccount(user);
});
