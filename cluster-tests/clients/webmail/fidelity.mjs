// Nothing of a message changes or vanishes in silence when it is read or printed.

import assert from 'node:assert/strict';

import { asOne, bob, carol, inspect, mime, shoot, team, waitFor } from './harness.mjs';
import { lettersIn } from './pdf.mjs';
import { PIXEL, button, closeDialog, read } from './reading_steps.mjs';

/* global getComputedStyle, HTMLIFrameElement, document, window */

const PROSE = 'The supplier has promised the rest for next week, and asks whether we would take the grey model instead, which is in stock, and which costs the same as the one that we have ordered.';
const times = (count, make) => Array.from({ length: count }, (_, n) => make(n));
const lastFrame = ({ page }) => page.locator('.mail-frame').last().contentFrame();
const styleOf = (locator, name) => locator.evaluate((element, property) => getComputedStyle(element)[property], name);
const topOf = async (locator) => Math.round((await locator.boundingBox()).y);

/** Returns messages of one conversation, in this order. */
function thread(subject, bodies) {
  const first = `${subject.replaceAll(' ', '.')}@partner.test`;
  return bodies.map((body, n) => ({ subject, messageId: n ? `${n}.${first}` : first, inReplyTo: n ? first : undefined, date: Date.now() - (99 - n) * 60_000, ...body }));
}

async function keepColumns(user) {
  const row = (cells) => `<tr valign=top>${cells.map((cell) => `<td width=130><p>${cell}</p></td>`).join('')}</tr>`;
  const html = `<p>The order:</p><table width=1040>${row(['Item', 'Ordered', 'Delivered', 'Missing', 'Remark', 'Warehouse', 'Department', 'Responsible'])}
    ${row(['Chair', 40, 30, 10, PROSE, 'Rotterdam', 'Purchasing', 'Archer'])}</table>
    <table width=900><tr valign=top><td width=450>Left. ${PROSE}</td><td width=450>Right. ${PROSE}</td></tr></table>${times(40, () => '<p>More.</p>').join('')}`;
  await read(user, await user.store({ subject: 'Order', to: team, html }));
  const frame = lastFrame(user);
  const tops = await Promise.all(['40', '30', '10'].map((text) => topOf(frame.getByText(text, { exact: true }))));
  assert.equal(new Set(tops).size, 1);
  assert.ok(await topOf(frame.getByText('Right.')) > await topOf(frame.getByText('Left.')));
  await inspect(user, 'reader-table');
  await frame.getByText('Responsible').scrollIntoViewIfNeeded();
  const { x, width } = await frame.getByText('Responsible').boundingBox();
  assert.ok(x + width <= user.page.viewportSize().width);
}

async function reachAnswers(user) {
  await read(user, await user.store({ subject: 'To the team', to: team, text: 'Line\n'.repeat(200) }));
  const { y, height } = await button(user.page, 'Reply').boundingBox();
  assert.ok(y + height <= user.page.viewportSize().height);
}

async function offerReplyAll(user) {
  await read(user, await user.store({ subject: 'To the group', to: team }));
  await button(user.page, 'Reply all').waitFor();
  await read(user, await user.store({ subject: 'To one' }));
  assert.equal(await button(user.page, 'Reply all').count(), 0);
}

async function keepTextVisible(user) {
  const html = `<style>:root{--brand:#0a58ca} .b{background:var(--c);color:#fff} .red{--c:#b00020}</style>
    <p id=fallback style="color:#fff;background:var(--none,#0a58ca)">Fallback</p><p id=defined style="color:#fff;background:var(--brand)">Defined</p><p id=scoped class="b red">Scoped</p>
    <p id=blocked style="color:#fff;background:url(cid:missing)">Blocked</p><p id=dropped style="color:#eee;background:conic-gradient(#000,#222)">Dropped</p>
    <p id=loaded style="color:#fff;background:url(cid:back)">Loaded</p><div style="background:#111"><p id=dark style="color:var(--none)">Dark</p></div>
    <svg><text>Chart</text></svg><math><mi>x</mi></math><form><input value=1></form><video><p>Watch it online</p></video>`;
  const message = await read(user, await user.store({ subject: 'Colours', html, attachments: [{ type: 'image/png', content: PIXEL, cid: 'back' }] }));
  const of = (id, name) => styleOf(lastFrame(user).locator(`#${id}`), name);
  assert.deepEqual(await Promise.all(['fallback', 'defined', 'scoped'].map((id) => of(id, 'backgroundColor'))), ['rgb(10, 88, 202)', 'rgb(10, 88, 202)', 'rgb(176, 0, 32)']);
  await waitFor('white on the picture', async () => await of('loaded', 'color') === 'rgb(255, 255, 255)');
  const red = async (id) => Number(/\d+/.exec(await of(id, 'color')));
  assert.ok(await red('blocked') < 60 && await red('dropped') < 60 && await red('dark') > 200);
  await lastFrame(user).getByText('Watch it online').waitFor();
  await message.getByText('Not shown in this message: form fields, video or sound, drawings (SVG), formulas.').waitFor();
  await message.getByText('Some images could not be loaded.').waitFor();
  await inspect(user, 'reader-omissions');
}

async function showTargets(user) {
  const html = '<base href="https://shop.test/offers/"><a href="file://fs01/offer.xlsx">File</a> <a href="\\\\fs01\\sales">Share</a> <a href="sip:ann@a.test">Call</a> <a href="chairs">Chairs</a> <a data-link="https://other.test/">Unchecked</a>';
  await read(user, await user.store({ subject: 'Links', html }));
  assert.equal(await lastFrame(user).locator('a', { hasText: 'Chairs' }).getAttribute('href'), 'https://shop.test/offers/chairs');
  assert.equal(await lastFrame(user).locator('a', { hasText: 'Unchecked' }).getAttribute('href'), null);
  for (const [text, target] of [['File', 'file://fs01/offer.xlsx'], ['Share', '\\\\fs01\\sales'], ['Call', 'sip:ann@a.test']]) {
    const link = lastFrame(user).locator('a', { hasText: text });
    assert.equal(await link.getAttribute('href'), null);
    await user.press(link);
    await user.page.getByRole('dialog').getByText(target).waitFor();
    await inspect(user, 'reader-link');
    await closeDialog(user);
  }
}

async function keepDirection(user) {
  const directions = () => lastFrame(user).locator('p').evaluateAll((all) => all.map((one) => `${getComputedStyle(one).direction} ${one.closest('[lang]')?.lang ?? ''}`.trim()));
  await read(user, await user.store({ subject: 'Root', html: '<html dir=rtl lang=he><p>Sterna Mail שלום</p>' }));
  assert.deepEqual(await directions(), ['rtl he']);
  await read(user, await user.store({ subject: 'Mixed', html: '<p>Hello to all</p><p>Sterna הוא שרת דואר</p><p dir=ltr>שלום</p>' }));
  assert.deepEqual(await directions(), ['ltr', 'rtl', 'ltr']);
}

async function foldHistory(user) {
  const asked = '<p>Shall we meet on Monday?</p><p>Do we need chairs?</p>';
  const fields = (from, sent, to, subject) => `<b>${from}</b> Ann &lt;ann@a.test&gt;<br><b>${sent}</b> 1 January 2027 10:00<br><b>${to}</b> Bob<br><b>${subject}</b> Fair`;
  const english = fields('From:', 'Sent:', 'To:', 'Subject:');
  const wrote = 'On 1 Jan 2027, at 10:00, Ann &lt;ann@a.test&gt; wrote:';
  const word = (header, text) => `<div style="border:none;border-top:solid #E1E1E1 1.0pt"><p class=MsoNormal>${header}<o:p></o:p></p></div><p><o:p>&nbsp;</o:p></p>${text}`;
  const folded = [
    word(english, asked),
    word(fields('Von:', 'Gesendet:', 'An:', 'Betreff:'), asked),
    `<hr><div id=divRplyFwdMsg><font>${english}</font><div>&nbsp;</div></div><div>${asked}</div>`,
    `<div><br><blockquote type=cite><div>${wrote}</div><br><div>${asked}</div></blockquote></div>`,
    `<div class=yahoo_quoted><div>${wrote}</div><div><br></div><div>${asked}</div></div>`,
    `<hr><div><div>${fields('发件人：', '发送时间：', '收件人：', '主题：').replaceAll('<br>', '</div><div>')}</div></div><div>${asked}</div>`,
    `<br>${wrote}<blockquote>${asked}</blockquote>`,
  ];
  const whole = [word(english, asked.replace('Monday?', 'Monday? <font color=red>Tuesday.</font>')), `<div class=gmail_quote>---------- Forwarded message ---------<br>${english}<br><br><p>Shall we pay?</p></div>`];
  const replies = [...folded, ...whole].map((history, n) => ({ html: `<div><p>Answer ${n}.</p>${history}</div>` }));
  await user.store(thread('Fair', [{ html: asked }]), { keywords: { $seen: true } });
  const ids = await user.store(thread('Fair', [{}, ...replies]).slice(1));
  await read(user, ids.at(-1));
  for (const [n, id] of ids.entries()) {
    const message = user.page.locator(`.message[data-email="${id}"]`);
    const text = () => message.frameLocator('.mail-frame').locator('body').innerText();
    if (n < folded.length) await waitFor(`fold ${n}`, async () => (await text()).trim() === `Answer ${n}.`);
    else assert.match(await text(), /Shall we/);
  }
  await read(user, await user.store({ subject: 'New subject', html: `<p>FYI</p><div class=gmail_quote>${asked}</div>` }));
  await lastFrame(user).getByText('Do we need chairs?').waitFor();
}

async function showMarkedQuotes(user) {
  const asked = (when) => `<p>Please deliver forty chains ${when}. We need them for the <font color=red>spring fair</font> in Hamburg.</p>`;
  const whole = ['<s>by Friday</s>', '<span style="text-decoration:line-through">by Friday</span>', '<span style="color:#c00000">by Friday</span>', '<span style="background:yellow">by Friday</span>'].map(asked);
  const folded = [asked('by Friday'), `<div style="color:blue">${asked('by Friday')}</div>`];
  for (const [n, quote] of [...whole, ...folded].entries()) {
    const original = `<style>.fair{color:red}</style>${asked('by Friday').replace('color=red', 'class=fair')}`;
    const [first, reply] = thread(`Chains ${n}`, [{ html: original }, { html: `<p>See below.</p><div>Ann wrote:</div><blockquote type=cite>${quote}</blockquote>` }]);
    // An open message is loaded before the reply is shown.
    const [, id] = await user.store([first, reply]);
    const frame = (await read(user, id)).frameLocator('.mail-frame');
    await frame.getByText('See below.').waitFor();
    if (n < whole.length) assert.ok(await frame.getByText('Hamburg').isVisible(), quote);
    else await frame.getByText('Hamburg').waitFor({ state: 'hidden' });
  }
}

async function showSignsAndPictures(user) {
  const html = '<style>.due:before{content:"URGENT: "}</style><p class=due>5 <span style="font-family:Symbol">m</span>m <font face="Segoe UI Symbol">m</font></p><img src="logo.png" width=20>';
  const raw = mime({ subject: 'Signs', html, attachments: [{ type: 'image/png', content: PIXEL, cid: 'logo' }] }).replace('Content-ID: <logo>', 'Content-Location: logo.png');
  const message = await read(user, await user.store({ raw }));
  assert.equal(await lastFrame(user).locator('p').innerText(), '5 μm m');
  await lastFrame(user).locator('img[src^="blob:"]').waitFor();
  await message.getByText('Not shown in this message: text that its formatting adds.').waitFor();
}

async function printLongLines(user) {
  const line = 'at com.example.Foo.bar '.repeat(30);
  const long = [`<pre style="white-space:pre;overflow:auto">${line}</pre>`, `<div style="white-space:nowrap">${line}</div>`, `<div style="width:5000px">${line}</div>`,
    `<table><tr><td nowrap>${line}<td nowrap>${line}<td nowrap>1 May</table>`, `<table><tr><td><p>Letter</p><a href="https://a.test/">${'x'.repeat(600)}</a></table>`];
  await read(user, await user.store({ subject: 'Trace', html: `<p>Dear Ann</p>${long.join('')}` }));
  await lastFrame(user).getByText('Dear Ann').waitFor();
  await user.page.evaluate(() => window.dispatchEvent(new Event('beforeprint')));
  const { scales, overflow } = await user.page.locator('iframe.print-sheet').evaluate(({ contentDocument }) => {
    const body = contentDocument.querySelector('section').shadowRoot.querySelector('body');
    return { scales: [body, ...body.querySelectorAll('table')].map(({ style }) => Number(style.zoom || 1)), overflow: body.scrollWidth - body.clientWidth };
  });
  await user.page.evaluate(() => window.dispatchEvent(new Event('afterprint')));
  assert.deepEqual([scales, overflow], [[1, 1, 1], 0]);
}

async function keepCollapsedUnread(user) {
  const ids = await user.store(thread('Many', times(17, (n) => ({ text: `Note ${n}.` }))));
  const unread = async () => (await user.call('Email/get', { ids, properties: ['keywords'] })).list.filter(({ keywords }) => !keywords.$seen).length;
  // A list that has seen only the first messages arrive would open those too.
  await user.page.reload();
  await read(user, ids.at(-1));
  await waitFor('the marks', async () => await unread() <= 2);
  assert.equal(await unread(), 2);
  await inspect(user, 'reader-unread');
  await user.press(user.page.locator('.message-toggle').first());
  await waitFor('one more mark', async () => await unread() === 1);
}

async function openWithoutServer(user) {
  const { page } = user;
  await user.store([{ subject: 'First', text: 'Read before.' }, { subject: 'Second' }, { subject: 'Third' }]);
  await user.open('#/');
  await page.locator('.mail-row', { hasText: 'Third' }).waitFor();
  const open = (subject) => user.press(page.locator('.mail-row', { hasText: subject }));
  for (const subject of ['First', 'Second']) {
    await open(subject);
    await page.locator('.conversation', { hasText: subject }).locator('.plain-text').waitFor();
  }
  const held = [];
  await page.route('**/jmap/api', (route) => held.push(route));
  await open('First');
  await page.locator('.plain-text', { hasText: 'Read before.' }).waitFor();
  await open('Third');
  await page.locator('.conversation h2', { hasText: 'Third' }).waitFor();
  await Promise.all(held.map((route) => route.fallback()));
  await page.unroute('**/jmap/api');
}

async function loadOnlySmallAhead(user) {
  const attachments = [{ name: 'scan.bin', content: Buffer.alloc(2 << 20) }];
  const [small, large, , last] = await user.store(thread('Scans', [{}, { attachments }, {}, {}]), { keywords: { $seen: true } });
  await user.open('#/');
  // The list may have seen only the first messages arrive.
  await user.page.locator('.mail-row', { hasText: 'Scans' }).locator('.mail-count', { hasText: '4' }).waitFor();
  const ahead = user.page.waitForRequest((request) => /^(?!.*"Thread\/get").*"bodyValues"/.test(request.postData()) && request.postData().includes(small));
  await user.press(user.page.locator('.mail-row', { hasText: 'Scans' }));
  await user.page.locator(`.message[data-email="${last}"] .message-body`).waitFor();
  assert.ok(!(await ahead).postData().includes(large));
}

async function reportPhishing(user) {
  const id = await user.store({ subject: 'Pay now', from: `Carol <${carol}>` }, { keywords: { $phishing: true } });
  const first = (await read(user, id)).locator('.notice button').first();
  assert.equal(await first.innerText(), 'Report phishing');
  await shoot(user, 'reader-report');
  await user.press(first);
  const junk = await user.mailbox('junk');
  await waitFor('the move', async () => (await user.call('Email/get', { ids: [id] })).list[0].mailboxIds[junk]);
}

async function printAll(user) {
  const { page } = user;
  const marks = (name, count) => times(count, (n) => `${name}${n}x`);
  const assertPrinted = async (wanted) => {
    const pdf = await page.pdf({ format: 'A4', path: process.env.STERNA_SCREENSHOTS && `${process.env.STERNA_SCREENSHOTS}/${wanted[0]}.pdf` });
    const letters = lettersIn(pdf);
    assert.deepEqual(wanted.filter((mark) => !letters.includes(mark)), []);
    return pdf;
  };
  const html = `<img src="cid:own" width=80 height=80>${marks('Paragraph', 150).map((mark) => `<p>${mark} ${PROSE}</p>`).join('')}
    <div style="overflow:auto;max-height:20px"><table><tr>${marks('Column', 20).map((mark) => `<td>${mark}</td>`).join('')}</table><p>Scrolled0x</p></div>
    <div>Ann wrote:</div><blockquote type=cite>Shall we print it?</blockquote>`;
  const attachments = [{ type: 'image/png', content: PIXEL, cid: 'own' }];
  const ids = await user.store(thread('Long', [{ text: marks('Line', 150).join('\n') }, { text: 'Shall we print it?' }, { html, attachments }]), { keywords: { $seen: true } });
  // A list that has seen only the first messages arrive would open one of those.
  await page.reload();
  await page.emulateMedia({ colorScheme: 'dark' });
  await read(user, ids.at(-1));
  await lastFrame(user).locator('img[src]').waitFor();
  await user.press(page.locator('.message-toggle').first());
  await page.locator('.plain-text').waitFor();
  await user.press(page.locator('.message-toggle').first());
  const pdf = await assertPrinted([...marks('Paragraph', 150), ...marks('Line', 150), ...marks('Column', 20), 'Scrolled0x', 'Annwrote:']);
  assert.ok(pdf.includes('/Subtype /Image'));
  await read(user, await user.store({ subject: 'Plain', text: marks('Row', 300).join('\n') }));
  await assertPrinted(marks('Row', 300));
  await page.emulateMedia({ colorScheme: 'light' });
}

async function useFrame(user) {
  const { page } = user;
  const html = `<p>Text</p><a href="#the%20end">Down</a> <a href="mailto:help@partner.test">Write</a>${'<p>More.</p>'.repeat(99)}<a name="the end">End</a>`;
  await read(user, await user.store({ subject: 'Input', html }));
  const frame = lastFrame(user);
  await frame.getByText('Text').click();
  await waitFor('the focus', () => page.evaluate(() => !(document.activeElement instanceof HTMLIFrameElement)));
  await page.keyboard.press('?');
  await page.getByRole('dialog').waitFor();
  await closeDialog(user);
  await frame.getByText('Down').click();
  await waitFor('the end', async () => await topOf(frame.getByText('End')) < page.viewportSize().height);
  await frame.getByText('Write').click();
  await page.locator('.composer .recipient[title="help@partner.test"]').waitFor();
}

/** As in WebKit, no listener runs on the nodes of a frame. */
function withoutListeners() {
  if (document.location.href === 'about:srcdoc') return;
  const { get } = Object.getOwnPropertyDescriptor(HTMLIFrameElement.prototype, 'contentDocument');
  Object.defineProperty(HTMLIFrameElement.prototype, 'contentDocument', {
    get() {
      if (this.contentWindow) this.contentWindow[EventTarget.name].prototype.addEventListener = () => {};
      return get.call(this);
    },
  });
}

// The page's policy reports the base element while DOMPurify parses.
await asOne(async (user) => {
  for (const step of [keepTextVisible, showTargets, keepDirection, foldHistory, showMarkedQuotes, showSignsAndPictures, printLongLines, offerReplyAll, keepCollapsedUnread, openWithoutServer, loadOnlySmallAhead, reportPhishing, printAll]) await step(user);
}, { allow: /base-uri/ });
await asOne(async (user) => {
  for (const step of [keepColumns, reachAnswers]) await step(user);
}, { address: bob, isPhone: true });
await asOne(async (user) => {
  await user.page.addInitScript(withoutListeners);
  await useFrame(user);
});
