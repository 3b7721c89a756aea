// Hostile mail runs nothing and requests nothing: when it is read, printed, quoted and forwarded, and also if either
// the sanitizer or the frame's restrictions are missing.

import assert from 'node:assert/strict';

import { cannot, drive, engineName } from './driver.mjs';
import { ann, bob, inspect, listener, mime, waitFor } from './harness.mjs';
import { COSTLY, hostileHtml } from './hostile_messages.mjs';

/* global document, findAll, window, HTMLIFrameElement, Element, MouseEvent */

const site = await listener();
const messages = Object.entries(hostileHtml(site.url));
const markup = `<img src=${site.url}/text onerror=top.hasRun=true>`;
const event = ['BEGIN:VCALENDAR', 'VERSION:2.0', 'PRODID:x', 'METHOD:REQUEST', 'BEGIN:VEVENT', 'UID:hostile', 'DTSTAMP:20200101T000000Z', 'DTSTART:20200101T100000Z',
  `SUMMARY:${markup}`, `LOCATION:${markup}`, `DESCRIPTION:${markup}`, `ORGANIZER;CN="${markup}":mailto:x@partner.test`, 'END:VEVENT', 'END:VCALENDAR', ''];
const drawing = { name: 'drawing.svg', type: 'image/svg+xml', cid: 'drawing', content: `<svg xmlns="http://www.w3.org/2000/svg"><image href="${site.url}/part"/></svg>` };
/** The page's policy reports these while DOMPurify parses. The run without a policy shows that they have no effect. */
const allow = /base-uri|inline event handler|script-src-attr|(Loading media from|media-src) .*\/track/;

/** What the webmail itself asks of its server. A message's relative URLs would lead elsewhere. */
const OWN_PATH = /^\/(jmap\/|v1\/|console\/|favicon|\?|$|mail\/($|\?|preferences|session|brand|[\w-]+\.\w+))/;
const EDITOR = '.composer [role=textbox][aria-label=Message]';

/** Checks that nothing has happened. A request of the test itself comes last, so the message's would have arrived. */
async function assertQuiet(user, what, { mayConnect = false } = {}) {
  await user.run(() => new Promise((done) => window.requestAnimationFrame(() => setTimeout(done))));
  await user.gone('[aria-busy=true]');
  await fetch(`${site.url}/last`, { headers: { Connection: 'close' } });
  assert.deepEqual(site.requests.splice(0).map(({ url }) => url), ['/last'], what);
  if (!mayConnect) assert.equal(site.connections, 1, what);
  site.connections = 0;
  assert.deepEqual(user.link.paths.splice(0).filter((path) => !OWN_PATH.test(path)), [], what);
  assert.equal(await user.run(() => 'hasRun' in window), false, what);
  assert.equal(await user.countWindows(), 1, what);
}

/** Checks that the sanitizer has left nothing active at a place, which must have elements. */
async function assertInert(user, selector, what) {
  assert.ok(await user.count(selector), what);
  const found = await user.run((place) => findAll(place).filter((one) => {
    const style = one.ownerDocument.defaultView.getComputedStyle(one);
    const isActive = ({ name, value }) => /^(on|srcset|ping|background)/.test(name) || /^(src|href|style)$/.test(name) && /script:|data:|127\.0|^\//.test(value);
    return one.matches('script, style, svg, math, form, input, button, iframe, object, embed, video, audio, link, meta, base, dialog')
      || [...one.attributes].some(isActive) || style.position !== 'static' || style.transform !== 'none' || parseFloat(style.marginTop) < 0;
  }).map((one) => one.outerHTML), selector);
  assert.deepEqual(found, [], what);
}

/** Moves over and presses the innermost elements with these texts. It runs in the page. */
function pressAll(selector, pattern) {
  for (const one of findAll(selector).filter(({ textContent, children }) => new RegExp(pattern).test(textContent) && children.length === 0)) {
    one.dispatchEvent(new MouseEvent('mouseover', { bubbles: true }));
    one.click();
  }
}

async function closeDialog(user) {
  await user.press('Escape');
  await user.gone('dialog[open]');
}

async function print(user, subject) {
  await user.click('.message.open button[aria-label="Message actions"]');
  await user.click('[role=menuitem]', 'Print');
  await user.see('.print-frame >> h1', subject);
  await user.see('.print-frame >> header', 'From');
  await user.printed?.();
}

async function readAndPrint(user, id, name) {
  await user.read(id);
  await user.see('.mail-frame >> p', 'Harmless');
  await user.run(pressAll, '.mail-frame >> body *', '^(Press|Harmless)$');
  await assertInert(user, '.mail-frame >> body *', name);
  await print(user, name);
  await user.see('.print-frame >> p', 'Harmless');
  await assertInert(user, '.print-frame >> body:not(:root > *) *', name);
  await assertQuiet(user, name);
}

async function quote(user, action, name) {
  await user.click('.conversation-answers button', action);
  await user.see(EDITOR, 'Harmless');
  await assertInert(user, `${EDITOR} *`, name);
  await assertQuiet(user, `${action} ${name}`);
  await user.click('.composer button[aria-label="Discard draft"]');
  await user.gone('.composer');
  await user.dismissNotices();
}

async function readMarkup(user) {
  const attachments = [
    { name: `${markup}.html`, type: 'text/html', content: markup },
    { name: 'page.txt', type: 'text/plain', content: markup },
    { name: 'event.ics', type: 'text/calendar; method=REQUEST', content: event.join('\r\n') },
    { name: 'inner.eml', type: 'message/rfc822', content: mime({ subject: markup, html: messages[1][1] }) },
  ];
  await user.read(await user.store({ from: `"${markup}" <x@partner.test>`, cc: `"${markup}" <y@partner.test>`, subject: markup, text: markup, attachments }));
  assert.equal(await user.run(() => document.querySelector('.conversation h2').textContent), markup);
  await user.see('.invitation', markup);
  await user.click('.message.open [title=Details]');
  if (user.page) await inspect(user, 'reader-markup');
  else cannot('run the checks of views', 'axe-core runs only in Chromium');
  await user.download(() => user.click('.attachment-open', '.html'));
  await user.click('.attachment-open', 'page.txt');
  await user.see('.reader-source', markup);
  await closeDialog(user);
  await user.click('.attachment-open', 'inner.eml');
  await user.see('.attached-message .mail-frame >> p', 'Harmless');
  await closeDialog(user);
  await print(user, markup);
  await assertQuiet(user, 'markup');
}

async function readCostly(user) {
  for (const [subject, html] of Object.entries(COSTLY)) {
    await user.read(await user.store({ subject, html: `<p>Harmless</p>${html}` }));
    await user.see('.mail-frame >> body', 'Harmless');
    if (subject === 'nesting') await user.see('.message.open .notice', 'too complex');
  }
  await user.read(await user.store({ subject: 'Frame', html: `<iframe src="${site.url}/only"></iframe>` }));
  await user.see('.message.open', 'only active content');
}

const storeAll = (user) => user.store(messages.map(([subject, html]) => ({ subject, html, attachments: [drawing] })));

await drive(async (user) => {
  for (const [at, id] of (await storeAll(user)).entries()) {
    await readAndPrint(user, id, messages[at][0]);
    for (const action of ['Reply', 'Forward']) await quote(user, action, messages[at][0]);
  }
  await readMarkup(user);
  await readCostly(user);
}, { address: ann, allow });

/** Keeps frames from getting a sandbox or a policy. It runs in the page. */
function freeFrames() {
  const { setAttribute } = Element.prototype;
  Object.defineProperty(HTMLIFrameElement.prototype, 'sandbox', { set() {} });
  Element.prototype.setAttribute = function (name, value) { if (name !== 'sandbox') setAttribute.call(this, name, value); };
  document.addEventListener('load', ({ target }) => {
    if (target.contentWindow) Object.defineProperty(target.contentWindow.HTMLMetaElement.prototype, 'httpEquiv', { set() {}, configurable: true });
  }, true);
}

// The sanitizer alone: neither the page nor the frame has a policy, and the frame has no sandbox.
await drive(async (user) => {
  for (const [at, id] of (await storeAll(user)).entries()) await readAndPrint(user, id, messages[at][0]);
  // This shows that the frame would have let a message do both.
  const control = await listener();
  await user.run((html) => document.querySelector('.mail-frame').contentDocument.write(html), `<img src="${control.url}"><script>top.hasRun=true</script>`);
  await waitFor('the unrestricted frame', async () => control.requests.length > 0 && user.run(() => window.hasRun));
}, { address: bob, isPhone: true, isDark: true, prepare: freeFrames, dropsPolicy: true });

/** The frame has the page's Trusted Types. The policy for the service worker is free, because the tests hide that. */
function allowAnyHtml() {
  const policy = window.trustedTypes?.createPolicy('worker', { createHTML: (html) => html });
  window.anyHtml = (html) => policy?.createHTML(html) ?? html;
}

// The frame alone: it gets the message as the sender wrote it. No policy keeps a browser from opening a connection for
// `preconnect` or an inner frame, so only the sanitizer prevents that.
await drive(async (user) => {
  for (const [name, html] of messages) {
    await user.read(await user.store({ subject: `Unsanitized ${name}`, html: '<p>Empty</p>' }));
    await user.run((text) => new Promise((loaded) => {
      const frame = document.querySelector('.mail-frame');
      const { contentDocument: inner } = frame;
      frame.addEventListener('load', () => loaded());
      inner.write(window.anyHtml(text));
      inner.close();
    }), html);
    assert.ok(await user.count('.mail-frame >> script, link, style') > 0);
    await user.run(pressAll, '.mail-frame >> form button, #popup, p', '^(Press|Harmless)$');
    // The frame may open windows. Firefox opens one for a `javascript:` link too, before it refuses the script.
    if (engineName === 'firefox' && html.includes('id="popup"')) assert.deepEqual(await user.closePopup(), ['about:blank', '']);
    assert.ok(await user.run(() => {
      const { x, y } = document.querySelector('.conversation h2').getBoundingClientRect();
      return document.elementFromPoint(x + 5, y + 5).matches('h2');
    }));
    await assertQuiet(user, `unsanitized ${name}`, { mayConnect: true });
  }
}, { address: ann, prepare: allowAnyHtml, allow: /Content Security Policy/ });
