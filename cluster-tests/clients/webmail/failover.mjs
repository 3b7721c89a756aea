// The node that serves two users dies while one types a draft, and while the other's message is being sent.

import assert from 'node:assert/strict';

import { SUBMITTING, assertSentOnce, attach, begin, contentOf, messages, onNextRequest, received, setUndo } from './composer.mjs';
import { asOne, bob, carol, killServingNode } from './harness.mjs';

async function assertReceivedOnce(user, subject, text) {
  const mail = await received(carol, subject);
  await assertSentOnce(user, subject, 0);
  assert.equal((await messages(mail.owner, 'inbox', subject)).length, 1);
  assert.equal(mail.text.trim(), text);
  assert.equal(String(await contentOf(mail.owner, mail.attachments[0])), 'figures');
}

async function write(user, subject, undo) {
  await setUndo(user, undo);
  const composer = await begin(user, { to: carol, subject, text: 'Before.' });
  await attach(user, 'figures.bin', 'figures');
  await composer.root.getByRole('link', { name: 'figures.bin' }).waitFor();
  await composer.saved();
  return composer;
}

await asOne((typist) => asOne(async (sender) => {
  const [typed, sent] = [await write(typist, 'Typed', '5 seconds'), await write(sender, 'Sent', 'Off')];
  const { handled } = await onNextRequest(sender.page, SUBMITTING, async (route) => {
    await route.continue();
    await typed.body.focus();
    await Promise.all([killServingNode(), typist.page.keyboard.type(' During.').then(() => typist.page.keyboard.press('Control+s'))]);
  });
  await sent.press('Send');
  await handled;

  await typist.page.keyboard.type(' After.');
  await typed.saved();
  const drafts = await messages(typist, 'drafts', 'Typed');
  assert.deepEqual(drafts.map(({ text, attachments }) => [text.trim(), attachments.length]), [['Before. During. After.', 1]]);
  await typed.press('Send');
  await typed.closed();
  await assertReceivedOnce(typist, 'Typed', 'Before. During. After.');

  // If the election has taken long, the window asks the user to press Send again.
  await Promise.any([sent.closed(), sent.root.getByText(/Press Send again/).waitFor().then(() => sent.press('Send'))]);
  await sent.closed();
  await assertReceivedOnce(sender, 'Sent', 'Before.');
}, { address: bob, isPhone: true }));
