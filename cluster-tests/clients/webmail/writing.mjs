// A new message: formatted and plain text, images, attachments, the warnings, refused recipients, and signatures.

import assert from 'node:assert/strict';

import { PNG, attach, begin, composerOf, contentOf, messages, received, setUndo, transferTo } from './composer.mjs';
import { DOMAIN, accountIdOf, asBoth, carol, inspect, listener, support, waitFor } from './harness.mjs';

/* global document, window */

const web = await listener();
const HOSTILE = `<style>body { display: none }</style><img src="${web.url}/pixel" onerror="document.title = 'ran'">
  <div style="position: fixed; inset: 0; background: url(${web.url}/background)">Pasted words</div><script>document.title = 'ran'</script>`;

async function writeFormatted(user) {
  const { page } = user;
  const subject = `Plan of ${user.name}`;
  const composer = await begin(user, { to: user.other, subject, text: 'The file is attached. ' });
  await composer.press('Bold');
  await page.keyboard.type('Read');
  await page.keyboard.press('Control+b');
  await page.keyboard.type(' it');
  await page.keyboard.press('Control+i');
  await page.keyboard.type(':');
  await page.keyboard.press('Control+i');
  await page.keyboard.press('Enter');
  if (user.isPhone) await composer.press('Bulleted list');
  else await page.keyboard.type('- ');
  const input = await page.context().newCDPSession(page);
  await input.send('Input.imeSetComposition', { text: 'nihao', selectionStart: 5, selectionEnd: 5 });
  await input.send('Input.insertText', { text: '你好' });
  assert.deepEqual(await composer.body.locator('b, i').allTextContents(), ['Read', ':']);
  await page.keyboard.press('Enter');
  await page.keyboard.press('Enter');
  await composer.press('Link');
  await page.getByLabel('Web or mail address').fill('partner.test/plan');
  await page.keyboard.press('Enter');
  await composer.body.getByRole('link').waitFor();
  await page.keyboard.press('Control+Enter');
  await user.press(page.getByRole('dialog', { name: 'Send without an attachment?' }).getByRole('button', { name: 'Cancel' }));
  await composer.body.press('Control+End');
  await page.keyboard.press('Enter');
  await transferTo(composer.body, user.isPhone ? 'paste' : 'drop', { image: PNG });
  await composer.body.locator('img[src^="blob:"]').waitFor();

  await transferTo(composer.body, 'paste', { html: HOSTILE });
  await composer.body.getByText('Pasted words').waitFor();
  assert.equal(await composer.body.locator('script, style, [onerror], [style*=fixed], [src^=http]').count(), 0);
  await page.keyboard.press('Control+z');
  await composer.body.getByText('Pasted words').waitFor({ state: 'detached' });
  assert.notEqual(await page.evaluate(() => document.title), 'ran');

  await composer.field('To').press('Tab');
  await composer.subject.and(page.locator(':focus')).waitFor();
  await composer.press('Bcc');
  await composer.field('Bcc').fill(`nobody@${DOMAIN}`);
  // The image counts as the attachment that the text mentions.
  await composer.press('Send');
  await composer.root.getByText(/There is no mailbox for .nobody@/).waitFor();
  await attachAfterFailure(user, composer);
  await inspect(user, 'compose');
  await user.press(composer.root.locator('[data-field=bcc]').getByRole('button', { name: /Remove/ }));
  await composer.field('Bcc').fill(carol);
  await page.keyboard.press('Control+Enter');
  await composer.closed();

  const mail = await received(user.other, subject);
  assert.match(mail.html, /<b>Read<\/b>.*<ul><li>(<div>)?你好.*<a href="https:\/\/partner.test\/plan"/s);
  assert.match(mail.text, /^The file is attached. Read it:\n- 你好\n.*partner.test\/plan/);
  const [image, file] = mail.attachments;
  assert.ok(mail.html.includes(`src="cid:${image.cid}"`), mail.html);
  assert.deepEqual([await contentOf(mail.owner, image), file.name, String(await contentOf(mail.owner, file))], [PNG, '计划.bin', 'the plan']);
  assert.ok(!JSON.stringify(mail.headers).includes(carol));
  assert.equal((await received(carol, subject)).bcc, null);
  assert.equal((await messages(user, 'sent', subject))[0].bcc[0].email, carol);
  assert.equal(web.connections, 0);
}

/** One upload is cancelled while it runs, and one is repeated after a refusal. */
async function attachAfterFailure(user, composer) {
  const { page } = user;
  await page.route(/\/jmap\/upload/, (route) => (route.request().postData() === 'slow' ? undefined : route.fallback()));
  await attach(user, 'slow.bin', 'slow');
  await composer.root.getByRole('progressbar', { name: /slow.bin/ }).waitFor();
  await user.press(composer.root.getByRole('button', { name: /^Remove .slow.bin/ }));
  await composer.saved();
  await page.route(/\/jmap\/upload/, (route) => route.continue({ url: route.request().url().replace(user.accountId, 'unknown') }), { times: 1 });
  await attach(user, '计划.bin', 'the plan');
  await user.press(composer.root.getByRole('button', { name: /^Upload .* again/ }));
  await composer.root.getByRole('link', { name: '计划.bin' }).waitFor();
}

async function sign(user, address, text) {
  const { page } = user;
  await user.press(page.getByRole('button', { name: new RegExp(`^Edit .${address}`) }));
  const signature = page.getByRole('textbox', { name: 'Signature' });
  await signature.focus();
  await page.keyboard.insertText(text);
  await transferTo(signature, 'paste', { image: PNG });
  await signature.locator('img').waitFor();
  await inspect(user, 'identity');
  await user.press(page.getByRole('button', { name: 'Save', exact: true }));
  await page.locator('.identity', { hasText: text }).waitFor();
}

async function writeAsTeam(user) {
  const subject = `Answer of ${user.name}`;
  await user.open('#/settings');
  await sign(user, user.address, 'Yours, myself');
  await sign(user, support, 'Your support team');
  await inspect(user, 'writing-settings');
  await user.open('#/');
  const composer = await begin(user, { to: carol, subject, text: 'It works again.' });
  await composer.body.getByText('Yours, myself').waitFor();
  await composer.field('From').selectOption({ label: `Support <${support}>` });
  await composer.body.getByText('Your support team').waitFor();
  await composer.press('Minimise');
  await user.open('#/mail/sent');
  await inspect(user, 'compose-minimised');
  await user.press(user.page.getByRole('button', { name: 'Show draft' }));
  if (!user.isPhone) await composer.press('Enlarge');
  await inspect(user, 'compose-large');
  await composer.press('Send');
  await composer.closed();
  const mail = await received(carol, subject);
  assert.deepEqual([mail.from[0].email, mail.text.trimEnd()], [support, 'It works again.\n\n-- \nYour support team']);
  assert.ok(mail.html.includes(`cid:${mail.attachments[0].cid}`) && mail.attachments.length === 1, mail.html);
  await waitFor("the team's copy", async () => (await messages(user, 'sent', subject, await accountIdOf(support))).length === 1);
}

async function writePlain(user) {
  const { page } = user;
  await user.open(`#/compose?mailto=${encodeURIComponent(`mailto:${user.other}?body=Just%20text`)}`);
  const composer = composerOf(user);
  await composer.press('More options');
  await user.press(page.getByRole('menuitemcheckbox', { name: 'Plain text' }));
  await user.press(page.getByRole('button', { name: 'Switch', exact: true }));
  await composer.root.locator('textarea').waitFor();
  await inspect(user, 'compose-plain');
  await composer.press('Send');
  await user.press(page.getByRole('dialog', { name: 'Send without a subject?' }).getByRole('button', { name: 'Send anyway' }));
  await composer.closed();
  const mail = await received(user.other, '');
  assert.deepEqual([mail.htmlBody[0].type, mail.text.trimEnd()], ['text/plain', 'Just text\n\n-- \nYours, myself']);
}

/** Back closes only the window, and a window that was closed otherwise takes no Back. */
async function goBack(user) {
  const { page } = user;
  const composer = composerOf(user);
  const open = async () => {
    await user.press(page.getByRole('button', { name: 'Compose' }));
    await composer.subject.waitFor();
  };
  await user.open('#/mail/sent');
  await user.open('#/mail/drafts');
  await open();
  await page.goBack();
  await composer.closed();
  assert.match(page.url(), /drafts$/);
  await open();
  await composer.press('Save and close');
  await composer.closed();
  await page.evaluate(() => window.history.back());
  await page.waitForURL(/sent$/);
}

// Chromium reports a handler already when the sanitizer parses it.
await asBoth(async (user) => {
  await setUndo(user, 'Off');
  await writeFormatted(user);
  await writeAsTeam(user);
  await writePlain(user);
  if (user.isPhone) await goBack(user);
}, { allow: /inline event handler/ });
