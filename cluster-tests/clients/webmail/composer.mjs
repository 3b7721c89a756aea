// Steps that the tests of writing share.

import assert from 'node:assert/strict';

import { account, waitFor } from './harness.mjs';

/* global DataTransfer, ClipboardEvent, DragEvent */

export const PNG = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');

const PROPERTIES = [
  'subject', 'from', 'sender', 'to', 'cc', 'bcc', 'replyTo', 'keywords', 'headers', 'messageId', 'inReplyTo', 'references',
  'threadId', 'textBody', 'htmlBody', 'bodyValues', 'attachments',
];

/** Returns the controls of the window that is open. */
export function composerOf(user) {
  const root = user.page.locator('.composer:not(.is-minimised)');
  const button = (name) => root.getByRole('button', { name, exact: true });
  return {
    root,
    button,
    press: (name) => user.press(button(name)),
    field: (name) => root.getByRole('combobox', { name, exact: true }),
    chips: (field) => root.locator(`[data-field=${field}] .recipient`).evaluateAll((chips) => chips.map((chip) => chip.title)),
    subject: root.getByLabel('Subject', { exact: true }),
    body: root.getByRole('textbox', { name: 'Message', exact: true }),
    saved: () => root.locator('[data-saved=true]').waitFor(),
    /** Waits until the window has gone, and a message that is being sent has reached the server. */
    closed: () => waitFor('the end of the draft', async () => await user.page.locator('.composer, .toast:has(.spinner-ring)').count() === 0),
  };
}

/** Opens a new message, and fills it in. The cursor is then in its text. */
export async function begin(user, { to, subject, text }) {
  await user.press(user.page.getByRole('button', { name: 'Compose' }));
  const composer = composerOf(user);
  await composer.field('To').fill(to);
  await composer.subject.fill(subject);
  await composer.body.focus();
  await user.page.keyboard.insertText(text);
  return composer;
}

export const localCopies = (page) => page.evaluate(() => Object.keys(localStorage).filter((key) => key.includes('/draft.')));

export async function setUndo(user, label) {
  await user.open('#/settings');
  const choice = user.page.getByLabel('Time to undo sending');
  // An unchanged choice is not stored again.
  if (await choice.locator('option:checked').textContent() !== label) {
    const stored = user.page.waitForResponse('**/mail/preferences');
    await choice.selectOption({ label });
    await stored;
  }
  await user.open('#/');
}

export async function attach(user, name, content) {
  const chooser = user.page.waitForEvent('filechooser');
  await user.press(composerOf(user).root.getByRole('button', { name: /^Attach files/ }));
  await (await chooser).setFiles({ name, mimeType: 'application/octet-stream', buffer: Buffer.from(content) });
}

/** Pastes or drops HTML or an image, as the browser reports that. */
export function transferTo(locator, how, { html, image }) {
  return locator.evaluate((element, given) => {
    const data = new DataTransfer();
    if (given.html) data.setData('text/html', given.html);
    if (given.image) data.items.add(new File([new Uint8Array(given.image)], 'picture.png', { type: 'image/png' }));
    const options = { bubbles: true, cancelable: true };
    element.dispatchEvent(given.how === 'paste' ? new ClipboardEvent('paste', { ...options, clipboardData: data }) : new DragEvent('drop', { ...options, dataTransfer: data }));
  }, { how, html, image: image && [...image] });
}

/** Returns the messages with this subject in a folder, each with its `text` and `html`. */
export async function messages(owner, role, subject, accountId = owner.accountId) {
  const { ids } = await owner.call('Email/query', { accountId, filter: { inMailbox: await owner.mailbox(role, accountId) } });
  const { list, notFound } = await owner.call('Email/get', { accountId, ids, properties: PROPERTIES, fetchAllBodyValues: true });
  // A draft was replaced between the two calls.
  if (notFound.length > 0) return messages(owner, role, subject, accountId);
  const value = (email, parts) => parts.map(({ partId }) => email.bodyValues[partId]?.value ?? '').join('');
  return list.filter((email) => email.subject === subject).map((email) => ({ ...email, text: value(email, email.textBody), html: value(email, email.htmlBody) }));
}

/** Waits until a message has arrived, and returns it with the account that has it. */
export async function received(address, subject) {
  const owner = await account(address);
  const found = await waitFor(`"${subject}" at ${address}`, async () => (await messages(owner, 'inbox', subject))[0]);
  return { ...found, owner };
}

export async function contentOf(owner, part) {
  const { list } = await owner.call('Blob/get', { ids: [part.blobId], properties: ['data:asBase64'] });
  return Buffer.from(list[0]['data:asBase64'], 'base64');
}

export async function submissions(user, undoStatus) {
  return (await user.call('EmailSubmission/get')).list.filter((one) => !undoStatus || one.undoStatus === undoStatus);
}

/** Checks that a message was submitted once, is once in Sent, and has left no draft. */
export async function assertSentOnce(user, subject, submissionsBefore) {
  assert.equal((await submissions(user)).length, submissionsBefore + 1);
  const sent = await messages(user, 'sent', subject);
  assert.deepEqual(sent.map(({ keywords }) => keywords), [{ $seen: true }]);
  assert.deepEqual(await messages(user, 'drafts', subject), []);
}

/** Lets `handle` treat the next JMAP request whose text matches. Resolves to its result. */
export async function onNextRequest(page, pattern, handle) {
  let isUsed = false;
  const { promise, resolve, reject } = deferred();
  await page.route('**/jmap/api', (route) => {
    if (isUsed || !pattern.test(route.request().postData() ?? '')) return route.fallback();
    isUsed = true;
    return handle(route).then(resolve, reject);
  });
  return { handled: promise };
}

function deferred() {
  const ends = {};
  const promise = new Promise((resolve, reject) => Object.assign(ends, { resolve, reject }));
  return { promise, ...ends };
}

export const SAVING = /"Email\/set".*"create"/;
export const SUBMITTING = /"EmailSubmission\/set".*"create"/;

/** The server carries out the request, and the browser gets no response. */
export async function loseResponse(route) {
  await route.fetch();
  await route.abort('connectionreset');
}
