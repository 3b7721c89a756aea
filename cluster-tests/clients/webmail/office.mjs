// Office content is read, printed, answered, forwarded and pasted, in both schemes and over a slow link. Its reader, its
// writer and its recipient must find each word, cell, picture and link target, unless the writer gets a notice.

import assert from 'node:assert/strict';

import { PHONE } from '../console/browser.mjs';
import { contentOf, received } from './composer.mjs';
import { cannot, drive, engineName } from './driver.mjs';
import { ann, bob, carol, waitFor } from './harness.mjs';
import { FROM_DOCS, FROM_WORD, FROM_WORD_WITH_RTF, LONG_MESSAGE, MESSAGE } from './office_content.mjs';
import { sightOf, sightOfMessage, sightOfPaper } from './sight.mjs';

/* global document, window, findAll */

const DELAY_MS = 300;
/** WCAG 2's least contrast for any text. */
const CONTRAST = 3;
/** Browsers round the colours of a picture that they encode anew. */
const COLOR_TOLERANCE = 6;
const FRAME = '.mail-frame >> body';
const EDITOR = '.composer [role=textbox][aria-label=Message]';

const lacksPictures = (sight, { pictures }) => pictures.filter((color) => !sight.pictures.some((one) => one.every((part, at) => Math.abs(part - color[at]) <= COLOR_TOLERANCE)));
const lacksLinks = (sight, { links }) => Object.entries(links).filter(([text, target]) => !sight.words.some((word) => word.text === text && word.target === target)).map(([, target]) => target);
const isOnWeb = (target) => target.startsWith('https:');

/** Returns what a sight lacks of some content. */
function faultsIn(sight, content) {
  const { words, rows, leftward, links } = content;
  const found = new Map(sight.words.map((word) => [word.text, word]));
  const missing = words.filter((text) => !found.has(text));
  if (missing.length > 0) return [`missing: ${missing.join(' ')}`, ...lacksPictures(sight, content).map((color) => `no picture in ${color}`)];
  const overlap = (one, other, from, to) => found.get(one)[from] < found.get(other)[to] && found.get(other)[from] < found.get(one)[to];
  const [headings, ...body] = rows;
  const isPlaced = (row, cell, at) => String(headings.filter((heading) => overlap(cell, heading, 'left', 'right'))) === headings[at] && overlap(cell, row[0], 'top', 'bottom');
  return [
    ...words.filter((text) => !(found.get(text).contrast >= CONTRAST)).map((text) => `${text} has a contrast of ${found.get(text).contrast.toFixed(1)}`),
    ...body.flatMap((row) => row.flatMap((cell, at) => (cell && !isPlaced(row, cell, at) ? `${cell} is not under ${headings[at]}, beside ${row[0]}` : []))),
    ...leftward.slice(1).filter((text, at) => found.get(text).left >= found.get(leftward[at]).left).map((text) => `${text} does not continue to the left`),
    ...words.filter((text) => found.get(text).target && !(text in links)).map((text) => `${text} has become a link`),
    ...lacksPictures(sight, content).map((color) => `no picture in ${color}`),
  ];
}

/** Each way is judged, also after one has failed. */
const faults = [];

function note(user, way, found) {
  if (found.length === 0) return;
  faults.push(way);
  console.error(`${engineName}, ${way}, ${user.isDark ? 'dark' : 'light'}: ${found.slice(0, 6).join('; ')}`);
}

/** Judges a place of the page, once its images have loaded, and returns its sight. */
async function judge(user, way, selector, content) {
  await user.see(`${selector} *`, 'Regards');
  await waitFor(`the images of ${way}`, () => user.run((place) => findAll(`${place} img`).every((one) => one.complete && one.naturalWidth > 0), selector));
  await user.shoot(`office-${way.replaceAll(/\W+/g, '-')}-${user.isDark ? 'dark' : 'light'}`);
  const sight = await user.run(sightOf, selector, selector.startsWith('.print'));
  note(user, way, faultsIn(sight, content));
  return sight;
}

async function receive(user, subject, { html, attachments }) {
  await user.read(await user.store({ from: carol, subject, html, attachments }));
}

/** Sends the open draft, which begins with "Hello", and judges it in the editor and at the recipient. */
async function send(user, way, subject, given) {
  const content = { ...given, words: [...given.words, 'Hello'] };
  await judge(user, `${way}, in the editor`, EDITOR, content);
  const notices = await user.run(() => findAll('.toast').map((one) => one.textContent).join());
  const reportedPictures = Number(/(\d+) images? could not be included/.exec(notices)?.[1] ?? 0);
  if (reportedPictures !== (content.lostPictures ?? 0)) note(user, way, [`${reportedPictures} pictures are reported as lost`]);
  await user.click('.composer button', 'Send');
  await user.gone('.composer');
  const { owner, id } = await received(carol, subject);
  const [email] = (await owner.call('Email/get', { ids: [id], properties: ['blobId'] })).list;
  const sight = await sightOfMessage(await contentOf(owner, email));
  const reportedLinks = Number(/(\d+) links? \w+ pasted without/.exec(notices)?.[1] ?? 0);
  if (reportedLinks > 0) cannot(`keep all links when ${way}`, `the writer gets a notice of ${reportedLinks}`);
  const lost = lacksLinks(sight, content);
  // No engine takes a link to the web out of a paste, so a notice does not excuse its loss.
  const isExcused = lost.length === reportedLinks && !lost.some(isOnWeb);
  const linked = Object.values(content.links).filter((target) => !lost.includes(target));
  note(user, `${way}, at the recipient`, [
    ...faultsIn(sight, content),
    ...(isExcused ? [] : [`the lost links are [${lost}], and ${reportedLinks} are reported as lost`]),
    ...[...content.words, ...linked].filter((text) => !sight.text.includes(text)).map((text) => `the plain text lacks ${text}`),
  ]);
  await user.dismissNotices();
}

async function readMessage(user, subject) {
  await receive(user, subject, MESSAGE);
  const sight = await judge(user, 'reading', FRAME, MESSAGE);
  note(user, 'reading', lacksLinks(sight, MESSAGE).filter(isOnWeb).map((target) => `no link to ${target}`));
  for (const [text, target] of Object.entries(MESSAGE.links).filter((link) => !isOnWeb(link[1]))) {
    await user.click('.mail-frame >> a', text);
    await user.see('dialog[open]', target);
    await closeDialog(user);
  }
}

async function closeDialog(user) {
  await user.press('Escape');
  await user.gone('dialog[open]');
}

async function readNarrow(user) {
  await user.resize(PHONE.width);
  // Firefox and WebKitGTK keep their windows wider than a phone.
  await waitFor('a narrow window', () => user.run(() => window.innerWidth <= 520));
  await receive(user, 'Narrow', MESSAGE);
  await judge(user, 'reading in a narrow window', FRAME, MESSAGE);
}

async function reply(user, subject) {
  await user.click('.conversation h2');
  // The keys come before the server can answer.
  await user.type('rHello');
  await send(user, 'replying', `Re: ${subject}`, MESSAGE);
}

async function forward(user, subject) {
  await receive(user, subject, MESSAGE);
  await user.click('.conversation-answers button', 'Forward');
  await user.see('.composer [data-field=to] input:focus');
  await user.type(`${carol},`);
  await user.see(EDITOR, 'Regards');
  await user.click(`${EDITOR} > :first-child`);
  await user.type('Hello');
  await send(user, 'forwarding', `Fwd: ${subject}`, MESSAGE);
}

/** Sends the event of a paste on Windows or macOS. It runs in the page. */
function pasteWithRtf(html, rtf) {
  const value = new window.DataTransfer();
  value.setData('text/html', html);
  value.setData('text/rtf', rtf);
  const event = new window.ClipboardEvent('paste', { bubbles: true, cancelable: true });
  document.activeElement.dispatchEvent(Object.defineProperty(event, 'clipboardData', { value }));
}

async function paste(user, way, content) {
  const subject = `${way} by ${user.address}`;
  await user.click('button', 'Compose');
  await user.see('.composer [data-field=to] input:focus');
  await user.type(`${carol},`);
  await user.click('.composer input[name=subject]');
  await user.type(subject);
  await user.click(EDITOR);
  await user.type('Hello');
  await user.press('Enter');
  if (content.rtf) {
    cannot('take RTF from the clipboard of the test', 'the test sends the event of that paste itself');
    await user.run(pasteWithRtf, content.html, content.rtf);
  } else {
    await user.press('Control+v');
  }
  await user.see(EDITOR, 'Regards');
  await user.type(' Typed');
  await send(user, way, subject, { ...content, words: [...content.words, 'Typed'] });
}

async function pasteFromMessage(user) {
  await receive(user, 'Source', MESSAGE);
  const { words } = await judge(user, 'reading before a copy', FRAME, MESSAGE);
  const origin = await user.run(() => document.querySelector('.mail-frame').getBoundingClientRect().toJSON());
  const pointIn = ({ top, bottom }, x) => [origin.x + x, origin.y + (top + bottom) / 2].map(Math.round);
  await user.drag(pointIn(words[0], words[0].left + 1), pointIn(words.at(-1), words.at(-1).right + 4));
  // In WebKit, the page takes its own controls out of the selected links.
  await user.gone('.mail-frame >> details');
  await user.press('Control+c');
  await paste(user, 'pasting from a message', MESSAGE);
}

async function print(user) {
  await receive(user, 'Contract', LONG_MESSAGE);
  await judge(user, 'reading several pages', FRAME, LONG_MESSAGE);
  if (user.pdf) {
    note(user, 'printing by the browser', faultsIn(sightOfPaper(await user.pdf()), LONG_MESSAGE));
  } else {
    cannot('print the page to PDF', 'the test sends `beforeprint`, and judges the frame that would be printed');
    await user.run(() => window.dispatchEvent(new Event('beforeprint')));
    await judge(user, 'printing by the browser', '.print-sheet >> body', LONG_MESSAGE);
    await user.run(() => window.dispatchEvent(new Event('afterprint')));
  }
  await user.click('.conversation-head button[aria-label^=Print]');
  if (user.printed) {
    note(user, 'printing by the button', faultsIn(sightOfPaper(await user.printed()), LONG_MESSAGE));
  } else {
    cannot('print a frame to PDF', 'the test judges the frame that the button prints');
    await judge(user, 'printing by the button', '.print-frame >> body', LONG_MESSAGE);
  }
}

/** WebKit runs no listeners in a frame without scripts. */
async function useKeysAndLinks(user) {
  const html = `<p><span>Contents</span> <a href="mailto:help@partner.test">write</a> <a href="#end">down</a></p>${'<p>More</p>'.repeat(80)}<p id="end">End</p>`;
  await receive(user, 'Links', { html });
  await user.click('.mail-frame >> span', 'Contents');
  // WebKit gives the focus back to the page with its next picture.
  await user.run(() => new Promise((done) => window.requestAnimationFrame(() => window.requestAnimationFrame(done))));
  await user.type('?');
  await user.see('dialog[open]', 'Keyboard shortcuts');
  await closeDialog(user);
  const showsEnd = () => user.run(() => document.querySelector('.mail-frame').getBoundingClientRect().top + findAll('.mail-frame >> #end')[0].getBoundingClientRect().top < window.innerHeight);
  assert.equal(await showsEnd(), false);
  await user.click('.mail-frame >> a', 'down');
  await waitFor('the anchor', showsEnd);
  await user.click('.mail-frame >> a', 'write');
  await user.see('.composer .recipient[title*="help@partner.test"]');
  await user.click('.composer button[aria-label^="Discard draft"]');
  await user.gone('.composer');
}

/** Turns off the time to undo sending, as the settings do. */
async function sendAtOnce(user) {
  await user.run(async () => {
    const headers = { 'X-CSRF-Token': JSON.parse(document.querySelector('#start').textContent).csrfToken, 'Content-Type': 'application/json' };
    await fetch('/mail/preferences', { method: 'PATCH', headers, body: '{"undoSeconds":0}' });
  });
  await user.goto(`${user.link.url}mail/`);
  await user.see('#app > *');
}

async function pasteFrom(user, program, content) {
  await user.offerHtml(content.html);
  await paste(user, `pasting from ${program}`, content);
}

const WAYS = {
  reading: (user) => readMessage(user, `Figures for ${user.address}`),
  // It is the first draft since the page has loaded.
  replying: (user) => reply(user, `Figures for ${user.address}`),
  'pasting from a message': pasteFromMessage,
  forwarding: (user) => forward(user, `Order for ${user.address}`),
  'pasting from Word': (user) => pasteFrom(user, 'Word', FROM_WORD),
  'pasting from Word with RTF': (user) => paste(user, 'pasting from Word with RTF', FROM_WORD_WITH_RTF),
  'pasting from Docs': (user) => pasteFrom(user, 'Docs', FROM_DOCS),
  'keys and links': useKeysAndLinks,
  printing: print,
  'reading in a narrow window': readNarrow,
};

async function takeEachWay(user) {
  await sendAtOnce(user);
  for (const [way, take] of Object.entries(WAYS)) {
    try {
      await take(user);
    } catch (error) {
      note(user, way, [error.message]);
      await user.shoot(`failure-${way.replaceAll(' ', '-')}`);
      await user.run(() => findAll('dialog[open]').forEach((one) => one.close()));
      await user.run(() => findAll('.composer button[aria-label^="Discard draft"]').forEach((one) => one.click()));
    }
  }
}

await drive(takeEachWay, { address: ann, delayMs: DELAY_MS });
await drive(takeEachWay, { address: bob, delayMs: DELAY_MS, isDark: true });
assert.deepEqual(faults, []);
