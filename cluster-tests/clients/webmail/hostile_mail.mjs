// Hostile mail runs nothing and requests nothing: when it is read, printed, quoted and forwarded, and also if either
// the sanitizer or the frame's restrictions are missing.

import assert from 'node:assert/strict';

import { asOne, bob, inspect, listener, mime, settled, waitFor } from './harness.mjs';
import { COSTLY, hostileHtml } from './hostile_messages.mjs';
import { button, choose, closeDialog, read } from './reading_steps.mjs';

/* global document, getComputedStyle, window, HTMLIFrameElement, Element */

const site = await listener();
const messages = Object.entries(hostileHtml(site.url));
const markup = `<img src=${site.url}/text onerror=top.hasRun=true>`;
const event = ['BEGIN:VCALENDAR', 'VERSION:2.0', 'PRODID:x', 'METHOD:REQUEST', 'BEGIN:VEVENT', 'UID:hostile', 'DTSTAMP:20200101T000000Z', 'DTSTART:20200101T100000Z',
  `SUMMARY:${markup}`, `LOCATION:${markup}`, `DESCRIPTION:${markup}`, `ORGANIZER;CN="${markup}":mailto:x@partner.test`, 'END:VEVENT', 'END:VCALENDAR', ''];
const drawing = { name: 'drawing.svg', type: 'image/svg+xml', cid: 'drawing', content: `<svg xmlns="http://www.w3.org/2000/svg"><image href="${site.url}/part"/></svg>` };
/** The page's policy reports these while DOMPurify parses. The run without a policy shows that they have no effect. */
const allow = /base-uri|inline event handler|Loading media from .*\/track/;

/** Checks that nothing has happened. A request of the test itself comes last, so the message's would have arrived. */
async function assertQuiet({ page }, what, { mayConnect = false } = {}) {
  await settled(page);
  await fetch(`${site.url}/last`, { headers: { Connection: 'close' } });
  assert.deepEqual(site.requests.splice(0).map(({ url }) => url), ['/last'], what);
  if (!mayConnect) assert.equal(site.connections, 1, what);
  site.connections = 0;
  assert.equal(await page.evaluate(() => window.hasRun), undefined, what);
  assert.equal(page.context().pages().length, 1, what);
}

/** Checks that the sanitizer has left nothing active within an element. */
async function assertInert(root, what) {
  const found = await root.evaluate((element) => [...(element.shadowRoot ?? element).querySelectorAll('body *, [contenteditable] *')].filter((one) => {
    const style = getComputedStyle(one);
    const isActive = ({ name, value }) => /^(on|srcset|ping|background)/.test(name) || /^(src|href|style)$/.test(name) && /script:|data:|127\.0|^\//.test(value);
    return one.matches('script, style, svg, math, form, input, button, iframe, object, embed, video, audio, link, meta, base, dialog')
      || [...one.attributes].some(isActive) || style.position !== 'static' || style.transform !== 'none' || parseFloat(style.marginTop) < 0;
  }).map((one) => one.outerHTML));
  assert.deepEqual(found, [], what);
}

async function pressEverything(frame) {
  await frame.getByText('Harmless').dispatchEvent('mouseover');
  for (const element of await frame.getByText(/^(Press|Harmless)$/).all()) await element.evaluate((one) => one.click());
}

async function readAndPrint(user, id, name) {
  const { page } = user;
  const message = await read(user, id);
  const frame = page.frameLocator('.mail-frame');
  await frame.getByText('Harmless').waitFor();
  await pressEverything(frame);
  await assertInert(frame.locator('body'), name);
  await choose(user, message, 'Print');
  const printed = page.frameLocator('.print-frame');
  await printed.locator('header', { hasText: 'From' }).waitFor();
  await printed.locator('h1', { hasText: name }).waitFor();
  await printed.getByText('Harmless').waitFor();
  await assertInert(printed.locator('section').first(), name);
  await assertQuiet(user, name);
}

async function quote(user, action, name) {
  const { page } = user;
  await user.press(button(page.locator('.conversation-answers'), action));
  const editor = page.locator('.composer').getByRole('textbox', { name: 'Message' });
  await editor.getByText('Harmless').waitFor({ state: 'attached' });
  await assertInert(editor, name);
  await assertQuiet(user, `${action} ${name}`);
  await user.press(button(page, 'Discard draft'));
  await editor.waitFor({ state: 'detached' });
}

async function readMarkup(user) {
  const { page } = user;
  const attachments = [
    { name: `${markup}.html`, type: 'text/html', content: markup },
    { name: 'page.txt', type: 'text/plain', content: markup },
    { name: 'event.ics', type: 'text/calendar; method=REQUEST', content: event.join('\r\n') },
    { name: 'inner.eml', type: 'message/rfc822', content: mime({ subject: markup, html: messages[1][1] }) },
  ];
  const message = await read(user, await user.store({ from: `"${markup}" <x@partner.test>`, cc: `"${markup}" <y@partner.test>`, subject: markup, text: markup, attachments }));
  assert.equal(await page.locator('.conversation h2').textContent(), markup);
  await message.locator('.invitation', { hasText: markup }).waitFor();
  await user.press(message.getByTitle('Details'));
  await inspect(user, 'reader-markup');
  await Promise.all([page.waitForEvent('download'), user.press(message.locator('.attachment-open', { hasText: '.html' }))]);
  await user.press(message.locator('.attachment-open', { hasText: 'page.txt' }));
  await page.locator('.reader-source', { hasText: markup }).waitFor();
  await closeDialog(user);
  await user.press(message.locator('.attachment-open', { hasText: 'inner.eml' }));
  await page.frameLocator('.attached-message .mail-frame').getByText('Harmless').waitFor();
  await closeDialog(user);
  await choose(user, message, 'Print');
  await page.frameLocator('.print-frame').locator('h1', { hasText: markup }).waitFor();
  await assertQuiet(user, 'markup');
}

async function readCostly(user) {
  const { page } = user;
  for (const [subject, html] of Object.entries(COSTLY)) {
    const message = await read(user, await user.store({ subject, html: `<p>Harmless</p>${html}` }));
    await page.frameLocator('.mail-frame').getByText('Harmless').waitFor();
    if (subject === 'nesting') await message.locator('.notice', { hasText: 'too complex' }).waitFor();
  }
  const empty = await read(user, await user.store({ subject: 'Frame', html: `<iframe src="${site.url}/only"></iframe>` }));
  await empty.getByText('only active content').waitFor();
}

const storeAll = (user) => user.store(messages.map(([subject, html]) => ({ subject, html, attachments: [drawing] })));

await asOne(async (user) => {
  for (const [at, id] of (await storeAll(user)).entries()) {
    await readAndPrint(user, id, messages[at][0]);
    for (const action of ['Reply', 'Forward']) await quote(user, action, messages[at][0]);
  }
  await readMarkup(user);
  await readCostly(user);
}, { allow });

// The sanitizer alone: neither the page nor the frame has a policy, and the frame has no sandbox.
await asOne(async (user) => {
  const { page } = user;
  await page.addInitScript(() => {
    const { setAttribute } = Element.prototype;
    Object.defineProperty(HTMLIFrameElement.prototype, 'sandbox', { set() {} });
    Element.prototype.setAttribute = function (name, value) { if (name !== 'sandbox') setAttribute.call(this, name, value); };
  });
  for (const [at, id] of (await storeAll(user)).entries()) await readAndPrint(user, id, messages[at][0]);
  // This shows that the frame would have let a message do both.
  const control = await listener();
  await page.locator('.mail-frame').evaluate((frame, html) => frame.contentDocument.write(html), `<img src="${control.url}"><script>top.hasRun=true</script>`);
  await waitFor('the unrestricted frame', async () => control.requests.length > 0 && page.evaluate(() => window.hasRun));
}, { address: bob, isPhone: true, context: { bypassCSP: true } });

// The frame alone: it gets the message as the sender wrote it. No policy keeps Chromium from opening a connection for
// `preconnect` or an inner frame, so only the sanitizer prevents that.
await asOne(async (user) => {
  const { page } = user;
  // The frame has the page's Trusted Types. The policy for the service worker is free, because the tests block that.
  await page.addInitScript(() => {
    if (window === window.top) window.anyHtml = window.trustedTypes.createPolicy('worker', { createHTML: (html) => html });
  });
  for (const [name, html] of messages) {
    await read(user, await user.store({ subject: `Unsanitized ${name}`, html: '<p>Empty</p>' }));
    await page.locator('.mail-frame').evaluate((frame, text) => new Promise((loaded) => {
      const { contentDocument: inner } = frame;
      frame.addEventListener('load', loaded);
      inner.write(window.anyHtml.createHTML(text));
      inner.close();
    }), html);
    const frame = page.frameLocator('.mail-frame');
    assert.ok(await frame.locator('script, link, style').count() > 0);
    for (const submit of await frame.locator('form button').all()) await submit.evaluate((one) => one.click());
    for (const link of await frame.locator('#popup').all()) await link.evaluate((one) => one.click());
    await frame.getByText('Harmless').dispatchEvent('click');
    assert.ok(await page.evaluate(() => {
      const { x, y } = document.querySelector('.conversation h2').getBoundingClientRect();
      return document.elementFromPoint(x + 5, y + 5).matches('h2');
    }));
    await assertQuiet(user, `unsanitized ${name}`, { mayConnect: true });
  }
}, { allow: /Content Security Policy/ });
