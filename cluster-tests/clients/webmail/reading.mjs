// Reads conversations: their messages, links, images and files, and the notices about them.

import assert from 'node:assert/strict';
import { text as textOf } from 'node:stream/consumers';

import { DOMAIN, account, ann, api, asBoth, bob, carol, deliver, inspect, listener, mime, waitFor } from './harness.mjs';
import { signed } from './mime.mjs';
import { PIXEL, button, choose, closeDialog, openWithOneRequest, read } from './reading_steps.mjs';

/* global document, getComputedStyle, opener */

await api('PATCH', `/domains/${DOMAIN}`, { phishing_checks: true, mark_external: true });
const BLOCKED = 'offers@partner.test';
// The server caches these lists from an account's first delivery on.
for (const address of [ann, bob]) await api('PATCH', `/accounts/${address}/senders`, { block: [BLOCKED] });
const isShown = (image) => waitFor('the image', () => image.evaluate((element) => element.naturalWidth > 0));

async function readConversation(user) {
  const { page } = user;
  const subject = 'Plans for the fair';
  const note = (n, more) => ({
    from: n % 2 ? `Carol Clark <${carol}>` : 'Pat Partner <pat@partner.test>',
    cc: 'Sam Smith <sam@partner.test>',
    subject,
    text: `Note ${n} on the stand.`,
    messageId: `${n}@fair.test`,
    inReplyTo: n > 0 ? '0@fair.test' : undefined,
    date: Date.now() - (10 - n) * 60_000,
    ...more,
  });
  await user.store([...[0, 1, 2, 3].map((n) => note(n)), note(4, { text: 'Which stand? Is it free?' })], { keywords: { $seen: true } });
  const unread = await user.store([
    note(5, { text: 'Stand 12 is free.\n\nPat wrote:\n> Which stand?' }),
    note(6, { html: '<p style="color:#000">We take it.</p><div>Carol wrote:</div><blockquote type="cite">Is it free?</blockquote>' }),
  ]);
  await openWithOneRequest(user, subject, page.frameLocator('.mail-frame').getByText('We take it.'));
  await page.locator('.plain-text', { hasText: 'Stand 12 is free.' }).waitFor();
  const frame = page.frameLocator('.mail-frame');
  assert.equal(await page.locator('.message.open').count(), 2);
  await waitFor('the marks', async () => (await user.call('Email/get', { ids: unread })).list.every((one) => one.keywords.$seen));
  await user.press(page.getByTitle('Details').last());
  await inspect(user, 'reader-conversation');

  const color = () => frame.getByText('We take it.').evaluate((element) => getComputedStyle(element).color);
  if (user.isPhone) {
    await waitFor('light text', async () => await color() === 'rgb(235, 235, 235)');
    await user.press(button(page, 'Original colours'));
  }
  await waitFor('the original colour', async () => await color() === 'rgb(0, 0, 0)');

  assert.ok(!await frame.getByText('Is it free?').isVisible());
  await user.press(button(page, 'Show quoted text').last());
  await frame.getByText('Is it free?').waitFor();
  await user.press(button(page, 'Show quoted text'));
  await page.locator('.plain-text blockquote', { hasText: 'Which stand?' }).waitFor();
  await user.press(button(page, '3 earlier messages'));
  await waitFor('all messages', async () => await page.locator('.message').count() === 7);

  // The key is pressed while the frame has the focus.
  await user.press(frame.getByText('We take it.'));
  await page.keyboard.press(';');
  await page.locator('.plain-text', { hasText: 'Note 2 on the stand.' }).waitFor();
  await user.store(note(7));
  await page.locator('.plain-text', { hasText: 'Note 7 on the stand.' }).waitFor();
}

async function readNewsletter(user) {
  const { page } = user;
  const site = await listener();
  const from = `news-${user.address[0]}@partner.test`;
  const html = `<table width="900" bgcolor="#eef"><tr><td style="background:url(${site.url}/back)"><h1>Autumn offers</h1>
    <img id="own" src="cid:logo" width="60" height="60"><img id="remote" src="${site.url}/banner" alt="Banner" width="800" height="80">
    <p><a href="${site.url}/shop" title="bank.test"><b title="bank.test">Shop</b></a> <a href="mailto:help@partner.test?subject=Help">Write to us</a></p></table>`;
  const newsletter = (more) => ({ to: user.address, from, html, attachments: [{ type: 'image/png', content: PIXEL, cid: 'logo' }], ...more });
  const headers = [`List-Unsubscribe: <mailto:${carol}?subject=leave-${user.address[0]}>`];
  const message = await read(user, await deliver(newsletter({ subject: 'Offers', headers })));
  const frame = page.frameLocator('.mail-frame');
  await isShown(frame.locator('#own'));
  await message.getByText('This message comes from outside your organization.').waitFor();
  await button(message, 'Show images').waitFor();
  await inspect(user, 'reader-newsletter');
  await waitFor('the fit', () => frame.locator('html').evaluate((root) => root.scrollWidth <= root.clientWidth && root.scrollHeight <= root.clientHeight));
  assert.equal(site.connections, 0);

  await user.press(button(message, 'Always from this sender'));
  await isShown(frame.locator('#remote'));
  await waitFor('the background', () => frame.locator('td').evaluate((cell) => getComputedStyle(cell).backgroundImage.includes('blob:')));
  assert.ok(site.requests.every((request) => !request.headers.cookie && !/Chrome/.test(request.headers['user-agent'])));

  assert.equal(await frame.getByText('Shop').evaluate((text) => text.closest('[title]').title), `${site.url}/shop`);
  const [tab] = await Promise.all([page.context().waitForEvent('page'), user.press(frame.getByText('Shop'))]);
  await tab.waitForURL(`${site.url}/shop`);
  assert.deepEqual(await tab.evaluate(() => [opener, document.referrer]), [null, '']);
  await tab.close();
  await user.press(button(message, 'Unsubscribe'));
  await page.getByRole('dialog').getByText(`leave-${user.address[0]}`).waitFor();
  await user.press(button(page.getByRole('dialog'), 'Send'));
  await message.getByText('Unsubscribed').waitFor();

  await read(user, await deliver(newsletter({ subject: 'More offers' })));
  await isShown(frame.locator('#remote'));

  // Nothing confirms this sender but its own fields.
  const forged = ['Authentication-Results: mx.other.test; dmarc=pass header.from=partner.test'];
  const imitation = await read(user, await deliver(newsletter({ subject: 'Imitation', envelopeFrom: 'x@far.test', headers: forged })));
  await button(imitation, 'Show images').waitFor();
  assert.equal(await button(imitation, 'Always from this sender').count(), 0);
  await user.press(button(imitation, 'Show images'));
  await isShown(frame.locator('#remote'));
  await user.press(frame.getByText('Write to us'));
  await page.locator('.composer .recipient[title="help@partner.test"]').waitFor();
  await user.press(button(page, 'Discard draft'));
  await page.locator('.composer').waitFor({ state: 'detached' });
}

async function unsubscribeWithOneClick(user) {
  const list = await listener((_, response) => response.end(), { isSecure: true });
  const headers = [`List-Unsubscribe: <${list.url}/leave>, <mailto:leave@far.test>`, 'List-Unsubscribe-Post: List-Unsubscribe=One-Click'];
  const issue = (subject) => signed({ to: user.address, subject, headers }, ['From', 'List-Unsubscribe', 'List-Unsubscribe-Post']);
  const altered = await read(user, await deliver({ to: user.address, raw: issue('Altered').replace('/leave', '/other') }));
  await user.press(button(altered, 'Unsubscribe'));
  await user.page.getByRole('dialog').getByText('leave@far.test').waitFor();
  await closeDialog(user);
  const message = await read(user, await deliver({ to: user.address, raw: issue('Weekly') }));
  await user.press(button(message, 'Unsubscribe'));
  await message.getByText('Unsubscribed').waitFor();
  assert.deepEqual(list.requests.map(({ method, url, body }) => [method, url, body]), [['POST', '/leave', 'List-Unsubscribe=One-Click']]);
}

async function readWarnings(user) {
  // A signature that names a field keeps the server from renaming it.
  const headers = ['DKIM-Signature: v=1; h=X-Spam-Status', 'X-Spam-Status: No, score=0.0 tests=allowed-sender=0.0'];
  const posing = { to: user.address, from: 'Carol Clark <boss@far.test>', text: 'Please pay today.', headers };
  const phishing = await read(user, await deliver({ ...posing, subject: 'Urgent' }));
  await phishing.locator('.notice', { hasText: 'The sender uses the name of a colleague' }).waitFor();
  await inspect(user, 'reader-phishing');
  await user.press(button(phishing, 'I trust this message'));
  await phishing.getByText('This may be phishing.').waitFor({ state: 'detached' });

  const junk = await read(user, await deliver({ to: user.address, from: BLOCKED, subject: 'Cheap', headers }), 'junk');
  await junk.locator('.notice', { hasText: 'You have blocked this sender.' }).waitFor();
  await inspect(user, 'reader-junk');
}

async function openFiles(user) {
  const { page } = user;
  const attachments = [
    { name: 'stand.png', type: 'image/png', content: PIXEL },
    { name: '价格.txt', type: 'text/plain; charset=utf-8', content: '每件 12 元' },
    { name: 'order.eml', type: 'message/rfc822', content: mime({ to: carol, subject: 'Order 7', text: 'Seven chairs.' }) },
    { name: 'offer.docx', content: 'The offer' },
  ];
  const message = await read(user, await user.store({ subject: 'Files', attachments }));
  const file = (name) => message.locator('.attachment-open', { hasText: name });
  const saved = async (step) => textOf(await (await Promise.all([page.waitForEvent('download'), step()]))[0].createReadStream());
  assert.equal(await saved(() => user.press(file('offer.docx'))), 'The offer');
  await inspect(user, 'reader-files');
  await user.press(file('stand.png'));
  await isShown(page.locator('.file-preview img'));
  await user.press(button(page, 'Next file'));
  await page.getByText('每件 12 元').waitFor();
  await inspect(user, 'reader-preview');
  assert.equal(await saved(() => user.press(button(page, 'Download'))), '每件 12 元');
  await closeDialog(user);
  await user.press(file('order.eml'));
  await page.getByText('Seven chairs.').waitFor();
  await inspect(user, 'reader-attached');
  await closeDialog(user);
  await choose(user, message, 'Show source');
  await page.locator('.reader-source', { hasText: 'Subject: Files' }).waitFor();
  assert.match(await saved(() => user.press(button(page, 'Download message'))), /^Subject: Files\r$/m);
  await closeDialog(user);
}

await asBoth(async (user) => {
  await readConversation(user);
  await readNewsletter(user);
  if (user.skipsRepeats) return;
  await unsubscribeWithOneClick(user);
  await readWarnings(user);
  await openFiles(user);
  const { call } = await account(carol);
  await waitFor('the request to leave', async () => (await call('Email/query', { filter: { subject: `leave-${user.address[0]}` } })).ids.length);
});
