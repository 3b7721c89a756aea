// Copies, pastes, quotes and the toolbar's styles, as the writer sees them in the dark scheme and as the recipient gets them.

import assert from 'node:assert/strict';

import { PNG, begin, composerOf, contentOf, localCopies, received, setUndo } from './composer.mjs';
import { asOne, carol, deliver, inspect, mainlyOn, mime, shoot, waitFor } from './harness.mjs';

/* global ClipboardEvent, ClipboardItem, DataTransfer, document, getComputedStyle, NodeFilter */

const DARK = { colorScheme: 'dark', permissions: ['clipboard-read', 'clipboard-write'] };
const CHART = { name: 'chart.png', type: 'image/png', content: PNG, cid: 'chart@partner.test' };
/** What Chromium adds to each element that it copies. */
const COMPUTED = 'orphans: 2; widows: 2; -webkit-text-stroke-width: 0px';

const item = (level, marker, text) => `<p class=MsoListParagraph style='text-indent:-.25in;mso-list:l0 level${level} lfo1'><![if !supportLists]><span
  style='font-family:Symbol'><span style='mso-list:Ignore'>${marker}<span>&nbsp;&nbsp; </span></span></span><![endif]>${text}<o:p></o:p></p>\n`;
const shape = (id, inner) => `<!--[if gte vml 1]><v:shape id="${id}" style='width:15pt'>${inner}</v:shape><![endif]-->`;
const fallback = (id) => `<![if !vml]><img width=20 height=20 src="file:///C:/Temp/${id}.png" v:shapes="${id}"><![endif]>`;
const DATA = '<v:imagedata src="file:///C:/Temp/clip_image001.png"/>';
const WORD = `<html><head><style><!-- p.Warning {color:#C00000} --></style></head><body><p class=Warning>Deadline</p>
  ${item(1, '3.', 'Third')}${item(2, 'o', 'Detail')}${item(1, '4.', 'Fourth')}
  <p><span style='color:windowtext;background:yellow'>Marked</span> <a href="file://fs01/offer.xlsx">offer</a>
  ${shape('Box', '')}${fallback('Box')}${shape('Old', DATA)}${fallback('Old')}${shape('Photo', DATA)}${fallback('Photo')}${shape('Bare', DATA)}</p></body></html>`;
const picture = `{\\*\\shppict{\\pict\\picwgoal300\\pngblip{\\*\\blipuid 00ff}${PNG.toString('hex')}}}{\\nonshppict{\\pict\\wmetafile8 0100}}`;
const RTF = `{\\rtf1{\\pict\\emfblip 0100}${picture}${picture}}`;
const formats = Array.from({ length: 400 }, (_, at) => `.xl${at} {color:${at === 399 ? 'green' : 'black'}}`).join('\n');
const EXCEL = `<style>${formats}</style><table border=1><tr><td></td><td>Jan</td><td>Feb</td></tr><tr><td rowspan=2>Rent</td><td></td><td class=xl399>Paid</td></tr>
  <tr><td><table><tr><td>a</td><td>b</td></tr></table></td><td><p>one</p><p>two</p></td></tr></table>`;

/** Returns each text with its colour and its contrast. Runs in the page. */
function looksIn(root) {
  const parts = (color) => color.match(/[\d.]+/g).map(Number);
  const luminance = (color) => parts(color).slice(0, 3).map((part) => ((part / 255 + 0.055) / 1.055) ** 2.4).reduce((sum, part, at) => sum + part * [0.2126, 0.7152, 0.0722][at], 0.05);
  const groundOf = (element) => {
    if (!element) return 'rgb(255, 255, 255)';
    const { backgroundColor } = getComputedStyle(element);
    return parts(backgroundColor)[3] < 0.5 ? groundOf(element.parentElement) : backgroundColor;
  };
  const looks = [];
  for (const texts = document.createTreeWalker(root, NodeFilter.SHOW_TEXT); texts.nextNode();) {
    const { data, parentElement } = texts.currentNode;
    const { color, fontSize, textAlign, direction } = getComputedStyle(parentElement);
    const ground = groundOf(parentElement);
    const ratio = luminance(color) / luminance(ground);
    if (/[\p{L}\d]/u.test(data)) looks.push({ text: data, color, ground, fontSize, textAlign, direction, contrast: Math.max(ratio, 1 / ratio) });
  }
  return looks;
}

const assertReadable = (looks) => assert.deepEqual(looks.filter(({ contrast }) => contrast < 3.9), []);

/** Sends the draft. Returns the message, with how a text of it looks on a white page. */
async function send(user, subject) {
  const composer = composerOf(user);
  assertReadable(await composer.body.evaluate(looksIn));
  await composer.press('Send');
  await composer.closed();
  const mail = await received(carol, subject);
  const paper = await user.page.context().newPage();
  await paper.route('**', (route) => route.abort());
  await paper.setContent(mail.html);
  const looks = await paper.locator('body').evaluate(looksIn);
  await paper.close();
  assertReadable(looks);
  return { ...mail, look: (word) => looks.find(({ text }) => text.includes(word)) ?? assert.fail(`${word} is not in ${mail.html}`) };
}

async function openMessage(user, subject) {
  await user.open('#/mail/inbox');
  await user.press(user.page.locator('.mail-row', { hasText: subject }));
  await user.page.locator('.conversation', { hasText: subject }).locator('article.message.open').waitFor();
}

async function copy(user, locator) {
  await locator.click({ position: { x: 2, y: 2 } });
  await locator.evaluate((element) => document.getSelection().selectAllChildren(element));
  await user.page.keyboard.press('Control+c');
}

async function pasteCopied(user, word) {
  const { body } = composerOf(user);
  await body.press('Control+End');
  await user.page.keyboard.press('Control+v');
  await body.getByText(word).waitFor();
}

async function paste(user, html, word) {
  await user.page.evaluate((text) => navigator.clipboard.write([new ClipboardItem({ 'text/html': new Blob([text], { type: 'text/html' }) })]), html);
  await pasteCopied(user, word);
}

/** A page cannot put RTF on the clipboard. Office also adds a picture of the text. */
async function pasteFromOffice(user, html, rtf, word) {
  const { body } = composerOf(user);
  await body.press('Control+End');
  await body.evaluate((element, given) => {
    const clipboardData = new DataTransfer();
    for (const [type, text] of Object.entries(given.texts)) clipboardData.setData(type, text);
    clipboardData.items.add(new File([new Uint8Array(given.image)], 'image.png', { type: 'image/png' }));
    element.dispatchEvent(new ClipboardEvent('paste', { bubbles: true, cancelable: true, clipboardData }));
  }, { texts: { 'text/html': html, 'text/rtf': rtf, 'text/plain': word }, image: [...PNG] });
  await body.getByText(word).waitFor();
}

async function copyFromMessages(user) {
  const { page } = user;
  const html = '<style>.due { color: #c00000 }</style><p>Usual words, <span class="due">overdue</span> <a href="sip:desk@partner.test">call</a> <img width="20" src="cid:chart@partner.test"></p>';
  await deliver({ to: user.address, subject: 'Formatted', html, attachments: [CHART] });
  await deliver({ to: user.address, subject: 'Simple', text: 'Plain line\nhttps://partner.test/plan' });
  await openMessage(user, 'Formatted');
  const frame = page.frameLocator('.mail-frame');
  await frame.locator('img[src]').waitFor();
  await copy(user, frame.locator('p'));
  // The image's URL ends with its view.
  await openMessage(user, 'Simple');
  const composer = await begin(user, { to: carol, subject: 'Copied', text: 'See: ' });
  await pasteCopied(user, 'overdue');
  await page.keyboard.type(' typed');
  await composer.press('Minimise');
  await copy(user, page.locator('.plain-text'));
  await user.press(page.getByRole('button', { name: 'Show draft' }));
  await pasteCopied(user, 'Plain line');
  const mail = await send(user, 'Copied');
  assert.deepEqual(['Usual', 'overdue', 'typed', 'Plain'].map((word) => mail.look(word).color), ['rgb(0, 0, 0)', 'rgb(192, 0, 0)', 'rgb(0, 0, 0)', 'rgb(0, 0, 0)']);
  assert.doesNotMatch(mail.html, /background|important/);
  assert.match(mail.html, /href="sip:desk@partner.test".*href="https:\/\/partner.test\/plan"/s);
  assert.deepEqual(await Promise.all(mail.attachments.map((part) => contentOf(mail.owner, part))), [PNG]);

  await begin(user, { to: carol, subject: 'First draft', text: 'Moved ' });
  await paste(user, `<p>along <img width="20" src="data:image/png;base64,${PNG.toString('base64')}"></p>`, 'along');
  await composer.body.locator('img[src^="blob:"]').waitFor();
  await page.keyboard.press('Control+a');
  await page.keyboard.press('Control+x');
  await composer.press('Discard draft');
  await begin(user, { to: carol, subject: 'Second draft', text: 'Here: ' });
  await pasteCopied(user, 'Moved');
  assert.equal((await send(user, 'Second draft')).attachments.length, 1);
}

async function pasteFromPrograms(user) {
  const composer = await begin(user, { to: carol, subject: 'Programs', text: 'Start ' });
  await paste(user, '<b style="font-weight:normal" id="docs-internal-guid-1"><p dir="ltr"><font color="navy">Navy</font> <span style="color:#000000;background-color:transparent">Docs</span></p></b>', 'Docs');
  await paste(user, `<p style="color: rgb(230, 237, 243); background-color: rgb(13, 17, 23); ${COMPUTED}">Night <span style="color: rgb(126, 231, 135)">mint</span></p>`, 'Night');
  await paste(user, '<div style="color: #ccc; background-color: #1f1f1f; white-space: pre"><div><span style="color: #569cd6">const</span> first</div><div>    second</div></div>', 'second');
  await user.page.keyboard.type('After');
  await paste(user, '<pre><font color="#8AE234">ann@host</font> ls</pre>', 'ann@host');
  await pasteFromOffice(user, WORD, RTF, 'Deadline');
  await user.page.getByText('2 images could not be included.').waitFor();
  await user.page.keyboard.press('Enter');
  await pasteFromOffice(user, EXCEL, '', 'Rent');
  await composer.press('Enlarge');
  await shoot(user, 'editor-pastes');
  await user.page.emulateMedia({ colorScheme: 'dark' });
  const mail = await send(user, 'Programs');
  const colors = { Navy: 'rgb(0, 0, 128)', Night: 'rgb(0, 0, 0)', const: 'rgb(86, 156, 214)', After: 'rgb(0, 0, 0)', Deadline: 'rgb(192, 0, 0)', Paid: 'rgb(0, 128, 0)' };
  assert.deepEqual(Object.fromEntries(Object.keys(colors).map((word) => [word, mail.look(word).color])), colors);
  assert.deepEqual(['Night', 'Marked'].map((word) => mail.look(word).ground), ['rgb(255, 255, 255)', 'rgb(255, 255, 0)']);
  assert.match(mail.text, /\n {4}second\n.*3\. Third\n {3}- Detail\n4\. Fourth\n.*offer <file:\/\/fs01\/offer.xlsx>.*\n\tJan\tFeb\nRent\t\tPaid\n\ta \| b\tone \/ two/s);
  assert.equal(mail.html.match(/<img [^>]*src="cid:/g).length, 2);
  assert.deepEqual(await contentOf(mail.owner, mail.attachments[0]), PNG);
}

async function pasteHiddenAndMarked(user) {
  await begin(user, { to: carol, subject: 'Prices', text: 'Start ' });
  const hidden = ['display:none', 'visibility:hidden', 'opacity:0', 'font-size:0', 'color:transparent', 'max-height:0;overflow:hidden', 'height:0;overflow:hidden;padding-bottom:1%']
    .map((style) => `<div style="${style}">Secret</div>`);
  const boxes = ['top', 'bottom'].map((side) => `<div style="height:0;overflow:hidden;padding-${side}:56%"><img src="https://partner.test/${side}.png"></div>`);
  await pasteFromOffice(user, `<style>.gone{display:none}.old{text-decoration:line-through}</style>${boxes.join('')}${hidden.join('')}<p hidden>Secret</p><div style="font-size:0"><p style="font-size:14px">Kept</p></div>
    <table><tr><td class=old>5<td class=gone>Secret<td style="visibility:hidden">Secret<td>7<tr style="display:none"><td>Secret</table>
    <p>Price <s>100</s> 90, 10<sup>3</sup> H<sub>2</sub>O 2<span style="vertical-align:super">n</span> 1<sup>st</sup> <span style="font-family:Symbol">m</span>m</p>`, '', 'Price');
  const mail = await send(user, 'Prices');
  assert.match(mail.html, /top\.png[^]*bottom\.png/);
  assert.doesNotMatch(mail.html + mail.text, /Secret/);
  assert.match(mail.text, /Kept\s+~~5~~\t\t7\s+Price ~~100~~ 90, 10³ H₂O 2\^n 1st μm/);
}

async function forwardAndReopen(user) {
  const { page } = user;
  const html = String.raw`<html dir="rtl"><base href="https://partner.test/docs/"><style>.banner { background-image: url(banner.png) } .unused { background: url(x.png) }</style><p class="banner">Acme שלום</p><p><a href="\\fs01\plan.xlsx">share</a> <a href="webcal://partner.test/c">dates</a>
    <a href="terms">terms</a> <a href="javascript:void(0)">script</a><img src="cid:gone"><img src="file:///C:/logo.png"><video></video></p><center>Middle</center>`;
  await deliver({ to: user.address, subject: 'Links', html });
  await openMessage(user, 'Links');
  await user.press(page.getByRole('button', { name: 'Forward', exact: true }).last());
  await page.getByText('3 images could not be included. 1 video, formula or form field was left out.').waitFor();
  const composer = composerOf(user);
  await composer.field('To').fill(carol);
  await composer.press('Save and close');
  await waitFor('the saving', async () => (await localCopies(page)).length === 0);
  await user.open('#/mail/drafts');
  await user.press(page.locator('.mail-row', { hasText: 'Fwd: Links' }));
  await composer.body.getByText('share').waitFor();
  const mail = await send(user, 'Fwd: Links');
  const targets = [String.raw`\\fs01\plan.xlsx`, 'webcal://partner.test/c', 'https://partner.test/docs/terms'];
  assert.deepEqual(Array.from(mail.html.matchAll(/href="([^"]*)"/g), ([, target]) => target), targets);
  for (const target of targets) assert.ok(mail.text.includes(`<${target}>`), mail.text);
  assert.deepEqual([mail.look('Acme').direction, mail.look('Subject').direction], ['rtl', 'ltr']);
  assert.match(mail.look('Middle').textAlign, /center/);
}

async function replyToFlowed(user) {
  const text = 'Auftrags \r\nnummer https://partner.test/a \r\nb/c\r\n >5 items\r\n>> old \r\n>> er\r\n';
  await deliver({ to: user.address, raw: mime({ to: user.address, subject: 'Flowed', text, headers: [`Reply-To: ${carol}`] }).replace('charset=utf-8', '$&; format=flowed; delsp=yes') });
  await openMessage(user, 'Flowed');
  await user.press(user.page.getByRole('button', { name: 'Reply', exact: true }).last());
  await composerOf(user).body.getByText('items').waitFor();
  const mail = await send(user, 'Re: Flowed');
  assert.match(mail.text, /\n> Auftragsnummer https:\/\/partner.test\/ab\/c\n> {2}>5 items\n>>> older/);
}

/** The reader shows the plain text if the HTML is empty. The switch to plain text keeps images as files. */
async function switchToPlain(user) {
  const { page } = user;
  await deliver({ to: user.address, subject: 'Hollow', text: 'Only here', html: '<div> </div>' });
  await openMessage(user, 'Hollow');
  await user.press(page.getByRole('button', { name: 'Forward', exact: true }).last());
  const composer = composerOf(user);
  await composer.field('To').fill(carol);
  await composer.body.getByText('Only here').waitFor();
  const images = `<img width="20" src="data:image/png;base64,${PNG.toString('base64')}"><img src="https://partner.test/logo.png">`;
  await paste(user, `<p><a href="https://partner.test/plan">Plan</a> ${images}</p>`, 'Plan');
  await composer.press('More options');
  await user.press(page.getByRole('menuitemcheckbox', { name: 'Plain text' }));
  await page.getByText('1 image from the web is removed.').waitFor();
  await user.press(page.getByRole('button', { name: 'Switch', exact: true }));
  await composer.root.locator('textarea').waitFor();
  await composer.press('Send');
  await composer.closed();
  const mail = await received(carol, 'Fwd: Hollow');
  assert.match(mail.text, /Only here.*Plan <https:\/\/partner.test\/plan>/s);
  assert.deepEqual([mail.htmlBody[0].type, await contentOf(mail.owner, mail.attachments[0])], ['text/plain', PNG]);
}

/** Returns a file that is signed opaquely (RFC 5652 §5), by no signer. */
function signedData(entity) {
  const der = (tag, ...parts) => {
    const content = Buffer.concat(parts);
    return Buffer.concat([Buffer.of(tag, 0x82, content.length >> 8, content.length & 255), content]);
  };
  const type = (last) => Buffer.from(`06092a864886f70d01070${last}`, 'hex');
  return der(0x30, type(2), der(0xa0, der(0x30, Buffer.of(2, 1, 1), der(0x31), der(0x30, type(1), der(0xa0, der(4, Buffer.from(entity)))), der(0x31))));
}

/** Returns a winmail.dat with an HTML text, of a length that four divides, and one file. */
function winmail(html, name, content) {
  const words = (...values) => Buffer.from(Uint32Array.from(values).buffer);
  const attribute = (level, id, value) => [Buffer.of(level), words(id, Buffer.byteLength(value)), Buffer.from(value), Buffer.alloc(2)];
  const text = attribute(1, 0x9003, Buffer.concat([words(1, 0x10130102, 1, html.length), Buffer.from(html)]));
  return Buffer.concat([Buffer.from('789f3e220000', 'hex'), ...text, ...attribute(2, 0x9002, ''), ...attribute(2, 0x8010, name), ...attribute(2, 0x800f, content)]);
}

/** A forward has the text and the files that the reader shows. */
async function forwardPacked(user) {
  const html = '<p>Packed <b>words</b></p>  ';
  const signed = signedData(mime({ html, attachments: [{ name: 'plan.pdf', content: 'The plan' }] }));
  const messages = {
    Signed: { raw: `From: ${carol}\r\nSubject: Signed\r\nContent-Type: application/pkcs7-mime; smime-type=signed-data\r\nContent-Transfer-Encoding: base64\r\n\r\n${signed.toString('base64')}\r\n` },
    Winmail: { subject: 'Winmail', text: 'Packed words', attachments: [{ name: 'winmail.dat', type: 'application/ms-tnef', content: winmail(html, 'plan.pdf', 'The plan') }] },
  };
  for (const [subject, message] of Object.entries(messages)) {
    await user.store(message);
    await openMessage(user, subject);
    await user.page.frameLocator('.mail-frame').locator('b').waitFor();
    await user.press(user.page.getByRole('button', { name: 'Forward', exact: true }).last());
    await composerOf(user).field('To').fill(carol);
    const mail = await send(user, `Fwd: ${subject}`);
    assert.match(mail.html, /Packed <b>words<\/b>/);
    const files = await Promise.all(mail.attachments.map(async (part) => [part.name, String(await contentOf(mail.owner, part))]));
    assert.deepEqual(files, [['plan.pdf', 'The plan']], subject);
  }
}

async function useToolbar(user) {
  const { page } = user;
  const subject = `Styles of ${user.name}`;
  const composer = await begin(user, { to: carol, subject, text: 'Usual ' });
  const choose = async (menu, name) => {
    await composer.press(menu);
    await inspect(user, `editor-${menu}`);
    await user.press(page.getByRole('menuitemcheckbox', { name, exact: true }));
    await composer.body.and(page.locator(':focus')).waitFor();
  };
  await choose('Text colour', 'Blue');
  await page.keyboard.type('blue ');
  await choose('Highlight', 'Yellow');
  await choose('Text size', 'Large');
  await page.keyboard.type('marked');
  await choose('Alignment', 'Centre');
  await page.keyboard.press('Enter');
  await page.keyboard.type('cleared');
  await page.keyboard.press('Shift+Home');
  await composer.press('Clear formatting');
  await page.keyboard.press('End');
  for (const line of ['שלום עולם!', 'English again', 'Acme היא חברה']) {
    await page.keyboard.press('Enter');
    await page.keyboard.insertText(line);
  }
  await inspect(user, 'editor-styles');
  const offset = (word) => composer.body.getByText(word).evaluate((line) => {
    const range = document.createRange();
    range.selectNodeContents(line);
    return range.getBoundingClientRect().left - line.closest('.editor').getBoundingClientRect().left;
  });
  assert.deepEqual(await Promise.all(['עולם', 'English', 'Acme'].map(async (word) => await offset(word) > 100)), [true, false, true]);
  const mail = await send(user, subject);
  const style = (word) => ['color', 'ground', 'fontSize', 'textAlign'].map((name) => mail.look(word)[name]);
  assert.deepEqual(style('marked'), ['rgb(17, 85, 204)', 'rgb(255, 241, 118)', '18px', 'center']);
  for (const word of ['cleared', 'English']) assert.deepEqual(style(word), ['rgb(0, 0, 0)', 'rgb(255, 255, 255)', '16px', 'start'], word);
  assert.deepEqual(['עולם', 'English', 'Acme'].map((word) => mail.look(word).direction), ['rtl', 'ltr', 'rtl']);
  assert.doesNotMatch(mail.html, /dir="auto"/);
}

// Chromium reports a `base` element already when the sanitizer parses it.
await asOne(async (user) => {
  await setUndo(user, 'Off');
  await copyFromMessages(user);
  await pasteFromPrograms(user);
  await pasteHiddenAndMarked(user);
  await forwardAndReopen(user);
  await replyToFlowed(user);
  await switchToPlain(user);
  await forwardPacked(user);
}, { context: DARK, allow: /base URI/ });

await mainlyOn('phone', async (user) => {
  await setUndo(user, 'Off');
  await useToolbar(user);
});
