// Mail that the server holds: the undo of sending, and sending later.

import assert from 'node:assert/strict';

import { SUBMITTING, attach, begin, composerOf, messages, onNextRequest, received, submissions } from './composer.mjs';
import { carol, inspect, mainlyOn, waitFor } from './harness.mjs';
import { button, choose, listBar, row, undo } from './mail_page.mjs';

/* global window */

/** Runs in the page. Toasts then stay, however slow the test is. */
function stopLongTimers() {
  const original = window.setTimeout;
  window.setTimeout = (task, ms, ...values) => original(task, ms >= 5000 && ms <= 15_000 ? 3_600_000 : ms, ...values);
}

/** Holds the message for an hour, so that it cannot leave during the test. Returns the time that was asked for. */
async function holdLonger(route) {
  const request = route.request().postDataJSON();
  const { parameters } = request.methodCalls[0][1].create.message.envelope.mailFrom;
  const asked = parameters.HOLDFOR;
  parameters.HOLDFOR = '3600';
  await route.continue({ postData: JSON.stringify(request) });
  return asked;
}

const counts = (user, subject) => Promise.all(['drafts', 'sent'].map(async (role) => (await messages(user, role, subject)).length));

async function undoSending(user, subject) {
  const composer = await begin(user, { to: carol, subject, text: 'Too hasty.' });
  await attach(user, 'notes.bin', 'notes');
  const { handled } = await onNextRequest(user.page, SUBMITTING, holdLonger);
  await composer.press('Send');
  assert.equal(await handled, '13');
  await composer.closed();
  assert.deepEqual(await counts(user, subject), [0, 1]);
  await user.press(user.page.locator('.toast', { hasText: 'Message sent' }).getByRole('button', { name: 'Undo' }));
  await composer.body.getByText('Too hasty.').waitFor();
  assert.deepEqual(await counts(user, subject), [1, 0]);
  assert.deepEqual((await submissions(user)).map(({ undoStatus }) => undoStatus), ['canceled']);
}

async function schedule(user, subject) {
  const { page } = user;
  const composer = composerOf(user);
  const time = new Date(Date.now() + 3 * 86_400_000).toISOString().slice(0, 16);
  await composer.press('Send later');
  await inspect(user, 'send-later');
  await user.press(page.getByRole('menuitem', { name: 'Choose date and time' }));
  await page.getByLabel('Date and time').fill(time);
  await inspect(user, 'send-later-time');
  await user.press(page.getByRole('button', { name: 'Schedule', exact: true }));
  await composer.closed();
  assert.deepEqual((await submissions(user, 'pending')).map(({ sendAt }) => sendAt), [`${time}:00Z`]);
  await user.open('#/scheduled');
  await page.locator('.scheduled-row', { hasText: subject }).waitFor();
  await inspect(user, 'scheduled');
}

async function editAndCancel(user, subject) {
  const { page } = user;
  const composer = composerOf(user);
  await user.press(page.getByRole('button', { name: 'Edit', exact: true }));
  await composer.root.getByRole('link', { name: 'notes.bin' }).waitFor();
  assert.deepEqual(await submissions(user, 'pending'), []);
  await composer.press('Send later');
  await user.press(page.getByRole('menuitem', { name: /Tomorrow afternoon/ }));
  await composer.closed();
  await page.locator('.scheduled-row', { hasText: subject }).waitFor();
  await user.open('#/mail/sent');
  await user.press(page.locator('.mail-row', { hasText: subject }));
  const notice = page.locator('.message .banner', { hasText: 'Not sent yet' });
  await notice.waitFor();
  await inspect(user, 'scheduled-open');
  await user.press(notice.getByRole('button', { name: 'Cancel sending' }));
  await page.getByText('The message will not be sent. It is in Drafts.').waitFor();
  await user.open('#/scheduled');
  await page.getByText('No scheduled messages').waitFor();
  assert.deepEqual([await submissions(user, 'pending'), await counts(user, subject)], [[], [1, 0]]);
}

/** Schedules a message as another program does. Returns the function that counts its pending submissions. */
async function scheduleIn(user, mailbox, subject) {
  const emailId = await user.store({ from: user.address, to: carol, subject }, { mailbox });
  const identityId = (await user.call('Identity/get')).list[0].id;
  const envelope = { mailFrom: { email: user.address, parameters: { HOLDFOR: '86400' } }, rcptTo: [{ email: carol }] };
  await user.call('EmailSubmission/set', { create: { one: { emailId, identityId, envelope } } });
  return async () => (await submissions(user, 'pending')).filter((one) => one.emailId === emailId).map(({ sendAt }) => sendAt);
}

/** Archiving stops nothing. Deleting stops the message, also with its folder, and Undo schedules it again. */
async function deleteScheduled(user) {
  const { page } = user;
  const act = async (folder, subject, key) => {
    await user.open(`#/mail/${folder}`);
    await user.press(page.locator('.mail-row', { hasText: subject }));
    await page.locator('.message .banner', { hasText: 'Not sent yet' }).waitFor();
    await page.keyboard.press(key);
  };
  const stopped = async (pending) => {
    await waitFor('the cancellation', async () => (await pending()).length === 0);
    await page.getByText('The scheduled message will not be sent.').last().waitFor();
  };
  const pending = await scheduleIn(user, 'sent', 'Second thoughts');
  const times = await pending();
  await act('sent', 'Second thoughts', 'e');
  await page.getByText(/moved to .Archive/).waitFor();
  await act('archive', 'Second thoughts', '#');
  await stopped(pending);
  await page.keyboard.press('z');
  await page.getByText(/Undone/).waitFor();
  assert.deepEqual([await pending(), (await messages(user, 'archive', 'Second thoughts'))[0].keywords.$draft], [times, undefined]);

  const { created } = await user.call('Mailbox/set', { create: { folder: { name: 'Offers' } } });
  const inFolder = await scheduleIn(user, created.folder.id, 'In a folder');
  await user.open(`#/mail/${created.folder.id}`);
  // The page stops only the submissions that a push has reported.
  await row(user, 'In a folder').getByRole('img', { name: 'Scheduled' }).waitFor();
  await choose(user, button(listBar(user), 'Folder actions'), 'Delete folder');
  await stopped(inFolder);
  await undo(user, 'Folder moved to Trash');
  await waitFor('the new submission', async () => (await inFolder()).length === 1);

  await user.call('Mailbox/set', { update: { [created.folder.id]: { parentId: await user.mailbox('trash') } } });
  await user.open('#/mail/trash');
  await user.press(page.getByRole('button', { name: 'Empty Trash' }));
  await user.press(page.getByRole('button', { name: 'Delete permanently' }));
  await stopped(inFolder);
  assert.deepEqual(await pending(), times);
  await act('archive', 'Second thoughts', '#');
  await stopped(pending);
}

/** With as much scheduled mail as the server allows, a message still leaves. */
async function sendBeyondLimit(user, subject) {
  const emailId = await user.store({ from: user.address, to: carol, subject: 'Waiting' }, { mailbox: 'sent' });
  const identityId = (await user.call('Identity/get')).list[0].id;
  const envelope = { mailFrom: { email: user.address, parameters: { HOLDFOR: '86400' } }, rcptTo: [{ email: carol }] };
  await user.call('EmailSubmission/set', { create: Object.fromEntries(Array.from({ length: 100 }, (_, n) => [`s${n}`, { emailId, identityId, envelope }])) });
  await user.open('#/mail/drafts');
  await user.press(user.page.locator('.mail-row', { hasText: subject }));
  await composerOf(user).press('Send');
  assert.equal((await received(carol, subject)).attachments[0].name, 'notes.bin');
  await waitFor('the copy in Sent', async () => String(await counts(user, subject)) === '0,1');
}

await mainlyOn('phone', async (user) => {
  const subject = `Held for ${user.name}`;
  await user.page.addInitScript(stopLongTimers);
  await user.open('#/');
  await undoSending(user, subject);
  await schedule(user, subject);
  await editAndCancel(user, subject);
  await deleteScheduled(user);
  if (user.isPhone) await sendBeyondLimit(user, subject);
});
