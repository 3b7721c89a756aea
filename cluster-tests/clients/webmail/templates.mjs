// A draft is saved as a template, which is inserted into a reply and a new message, edited and deleted.

import assert from 'node:assert/strict';

import { PNG, attach, begin, composerOf, contentOf, messages, received, setUndo, transferTo } from './composer.mjs';
import { carol, inspect, mainlyOn, waitFor } from './harness.mjs';

async function option(user, name) {
  await composerOf(user).press('More options');
  await user.press(user.page.getByRole('menuitem', { name }));
}

async function assertContent(mail, text) {
  assert.match(mail.html, text);
  assert.equal(mail.html.match(/Yours, truly/g).length, 1);
  assert.deepEqual(await Promise.all(mail.attachments.map((part) => contentOf(mail.owner, part))), [PNG, Buffer.from('prices')]);
  assert.ok(mail.html.includes(`cid:${mail.attachments[0].cid}`), mail.html);
}

await mainlyOn('phone', async (user) => {
  const { page } = user;
  const composer = composerOf(user);
  const subject = `Prices of ${user.name}`;
  const question = `Question for ${user.name}`;
  await user.call('Identity/set', { update: { [(await user.call('Identity/get')).list[0].id]: { textSignature: 'Yours, truly' } } });
  await setUndo(user, 'Off');
  await begin(user, { to: carol, subject, text: 'Our ' });
  await page.keyboard.press('Control+b');
  await page.keyboard.type('prices');
  await transferTo(composer.body, 'paste', { image: PNG });
  await attach(user, 'prices.bin', 'prices');
  await option(user, 'Save as template');
  await page.getByText('Template saved').waitFor();
  await composer.press('Discard draft');

  await user.store({ from: carol, subject: question, text: 'How much?' });
  await user.press(page.locator('.mail-row', { hasText: question }));
  await user.press(page.getByRole('button', { name: 'Reply', exact: true }).last());
  await page.keyboard.type('Hello. ');
  await option(user, 'Insert template');
  await page.locator('.template').waitFor();
  await inspect(user, 'templates');
  await user.press(page.locator('.template-text'));
  await composer.body.getByText('prices').waitFor();
  await composer.press('Send');
  await assertContent(await received(carol, `Re: ${question}`), /Hello\..*Our.*<b>prices.*How much/s);

  await user.open(`#/mail/${await user.mailbox('Templates')}`);
  await user.press(page.locator('.mail-row', { hasText: subject }));
  await page.getByText('This message is a template.').waitFor();
  await inspect(user, 'template-open');
  await user.press(page.getByRole('button', { name: 'Edit', exact: true }));
  await composer.body.getByText('prices').waitFor();
  await page.keyboard.type('New: ');
  await inspect(user, 'template-edit');
  await composer.press('Save template');
  const isEdited = async () => String((await messages(user, 'Templates', subject)).map(({ text, keywords }) => text.startsWith('New:') && !keywords.$draft)) === 'true';
  await waitFor('the new version', isEdited);
  await page.locator('.mail-page:not([data-reading])').waitFor();
  await user.press(page.locator('.mail-row', { hasText: 'New:' }));
  await user.press(page.getByRole('button', { name: 'Use template' }));
  await composer.press('Send');
  await assertContent(await received(carol, subject), /New:.*<b>prices/s);
  assert.deepEqual([await isEdited(), await messages(user, 'drafts', subject)], [true, []]);

  await user.open('#/compose');
  await option(user, 'Insert template');
  await user.press(page.getByRole('button', { name: /^Delete .Prices/ }));
  await page.getByText('No templates').waitFor();
  await user.press(page.locator('.toast', { hasText: 'Template moved' }).getByRole('button', { name: 'Undo' }));
  await user.press(page.locator('.template-text'));
  await composer.body.getByText('New:').waitFor();
  assert.deepEqual([await composer.subject.inputValue(), (await composer.chips('to')).length], [subject, 1]);
});
