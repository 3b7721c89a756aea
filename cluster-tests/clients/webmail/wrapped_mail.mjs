// Signed and encrypted mail, and winmail.dat: what the reader shows, and what a forward contains.

import assert from 'node:assert/strict';

import { PNG, composerOf, contentOf, received, setUndo } from './composer.mjs';
import { cms, winmail } from './file_samples.mjs';
import { carol, inspect, mainlyOn, mime } from './harness.mjs';
import { button, read } from './reading_steps.mjs';

const SIGN = '-sign -signer cert -inkey key';
const HTML = '<p>Twelve chairs</p><img src="cid:chart@test">';
const FILES = [{ name: 'chart.png', type: 'image/png', content: PNG, cid: 'chart@test' }, { name: 'offer.docx', content: 'The offer' }];
const RTF = String.raw`{\rtf1\ansi\fromhtml1{\*\htmltag64 <p>}Twelve chairs{\*\htmltag72 </p>}\htmlrtf\par\htmlrtf0{\*\htmltag84 <img src="cid:chart@test">}}`;

const names = (message) => message.locator('.attachment-name').allTextContents();
const withWinmail = (subject, rtf, files) => ({ subject, text: 'Twelve chairs', attachments: [{ name: 'winmail.dat', type: 'application/ms-tnef', content: winmail(rtf, files) }] });

/** Opens a message with the text and the files above. */
async function readWhole(user, given) {
  const message = await read(user, await user.store(given));
  const frame = message.frameLocator('iframe');
  await frame.getByText('Twelve chairs').waitFor();
  await frame.locator('img[src^="blob:"]').waitFor();
  assert.deepEqual(await names(message), ['offer.docx']);
  assert.equal(await message.locator('.message-body').getByText('Twelve chairs').count(), 0);
  return message;
}

async function forward(user, subject) {
  await user.press(button(user.page, 'Forward').last());
  const composer = composerOf(user);
  await composer.body.getByText('Twelve chairs').waitFor();
  await composer.field('To').fill(carol);
  await composer.press('Send');
  await composer.closed();
  const mail = await received(carol, `Fwd: ${subject}`);
  assert.match(mail.html, /Twelve chairs.*cid:/s);
  assert.deepEqual(await Promise.all(mail.attachments.map((part) => contentOf(mail.owner, part))), [PNG, Buffer.from('The offer')]);
}

await mainlyOn('desktop', async (user) => {
  await setUndo(user, 'Off');
  const entity = mime({ html: HTML, attachments: FILES });
  const encrypted = await read(user, await user.store(cms('Secret', entity, '-encrypt -aes128 cert')));
  await encrypted.getByText('This message is encrypted.').waitFor();
  for (const [kind, words] of Object.entries({ Clear: SIGN, Der: `${SIGN} -nodetach`, Ber: `${SIGN} -nodetach -stream` })) {
    const message = await readWhole(user, cms(`${kind}-${user.address}`, entity, words));
    await message.getByText('signed, not verified').waitFor();
    await inspect(user, 'files-signed');
  }
  await forward(user, `Ber-${user.address}`);

  await readWhole(user, withWinmail(`Outlook-${user.address}`, RTF, FILES));
  await forward(user, `Outlook-${user.address}`);
  const rich = await read(user, await user.store(withWinmail('Rich', String.raw`{\rtf1\ansi Twelve {\b chairs} for M\'fcller\par}`, [])));
  await rich.frameLocator('iframe').getByText('Twelve chairs for Müller').waitFor();
  assert.deepEqual(await names(rich), []);
});
