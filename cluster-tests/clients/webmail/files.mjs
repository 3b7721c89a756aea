// The files of a message: embedded pictures, PDFs, the archive of all files, and contact cards.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { buffer } from 'node:stream/consumers';

import { pdf, png } from './file_samples.mjs';
import { inspect, mainlyOn, url } from './harness.mjs';
import { button, closeDialog, read } from './reading_steps.mjs';

const file = (message, name) => message.locator('.attachment-open', { hasText: name });

async function downloaded(user, locator) {
  const [download] = await Promise.all([user.page.waitForEvent('download'), user.press(locator)]);
  return download;
}

async function openPicture(user) {
  const screenshot = png(2400, 900);
  const attachments = [
    { name: 'screen.png', type: 'image/png', content: screenshot, cid: 'screen@test' },
    { name: 'logo.png', type: 'image/png', content: png(120, 40), cid: 'logo@test' },
  ];
  const message = await read(user, await user.store({ html: '<p>Look:</p><img src="cid:screen@test"><img src="cid:logo@test">', attachments }));
  await file(message, 'screen.png').waitFor();
  assert.equal(await message.locator('.attachment').count(), 1);
  await user.press(message.frameLocator('iframe').locator('img').first());
  await user.page.waitForFunction((image) => image.width === 2400, await user.page.locator('.file-preview img').elementHandle());
  await user.press(button(user.page, 'Fit to the window'));
  await inspect(user, 'files-picture');
  assert.deepEqual(await buffer(await (await downloaded(user, button(user.page, 'Download'))).createReadStream()), screenshot);
  await closeDialog(user);
}

async function openPdfs(user) {
  const { page } = user;
  const attachments = [
    { name: 'long.pdf', type: 'application/pdf', content: pdf(500) },
    { name: 'locked.pdf', content: pdf(1, 'sesame') },
    { name: 'damaged.pdf', type: 'application/pdf', content: 'no PDF' },
  ];
  await user.press(file(await read(user, await user.store({ attachments })), 'long.pdf'));
  const sheet = page.locator('.pdf-sheet').first();
  await sheet.getByText('你好').waitFor();
  const middle = (canvas) => [...canvas.getContext('2d').getImageData(canvas.width / 2, canvas.height / 2, 1, 1).data];
  assert.deepEqual(await sheet.locator('canvas').evaluate(middle), [255, 0, 0, 255]);
  await page.getByText('Page 500 of 500').scrollIntoViewIfNeeded();
  await page.getByText('Sheet 500').waitFor();
  await sheet.locator('canvas').waitFor({ state: 'detached' });
  const policy = (await page.request.get(`${url}mail/pdf.js`)).headers()['content-security-policy'];
  assert.match(policy, /^default-src 'none'; script-src data: 'wasm-unsafe-eval'; worker-src data:;/);

  await user.press(button(page, 'Next file'));
  const password = page.getByLabel('Password of this PDF');
  await password.fill('wrong');
  await password.press('Enter');
  await page.getByText('This password does not open the file.').waitFor();
  await inspect(user, 'files-password');
  assert.ok((await page.locator('.pdf-password button').last().boundingBox()).height < 60, 'the button is stretched');
  await password.fill('sesame');
  await password.press('Enter');
  await page.getByText('Sheet 1', { exact: true }).waitFor();
  await inspect(user, 'files-pdf');
  await user.press(button(page, 'Next file'));
  await page.getByText('This PDF cannot be shown here.').waitFor();
  await closeDialog(user);
}

async function saveAll(user) {
  const attachments = [{ name: '报告.txt', content: 'one' }, { name: '报告.TXT', content: 'two' }, { name: '../up.bin', content: '' }];
  const message = await read(user, await user.store({ subject: 'Q3: plan', attachments }));
  await inspect(user, 'files-list');
  const download = await downloaded(user, button(message, 'Download all'));
  assert.equal(download.suggestedFilename(), 'Q3_ plan.zip');
  const list = 'import json, sys, zipfile; z = zipfile.ZipFile(sys.argv[1]); print(json.dumps({n: z.read(n).decode() for n in z.namelist()}))';
  const found = JSON.parse(execFileSync('python3', ['-c', list, await download.path()]));
  assert.deepEqual(found, { '报告.txt': 'one', '报告 (2).TXT': 'two', '_up.bin': '' });
}

async function addCards(user) {
  const { page } = user;
  const content = Buffer.from([
    'BEGIN:VCARD', 'VERSION:2.1', 'N:Müller;Jörg', 'FN:Jörg Müller', 'TEL;CELL:+49 170 1234', 'END:VCARD',
    'BEGIN:VCARD', 'VERSION:4.0', 'FN:Zoé Blanc', 'ORG:Partner', 'EMAIL:zoe@partner.test', 'END:VCARD', '',
  ].join('\r\n'), 'latin1');
  const message = await read(user, await user.store({ attachments: [{ name: 'team.vcf', type: 'text/x-vcard; charset=iso-8859-1', content }] }));
  await user.press(file(message, 'team.vcf'));
  await user.press(button(page.getByRole('group', { name: 'Jörg Müller' }), 'Add to contacts'));
  await button(page, 'Added to contacts').waitFor();
  await inspect(user, 'files-cards');
  await closeDialog(user);
  await user.press(file(message, 'team.vcf'));
  await user.press(button(page, 'Add all to contacts'));
  await button(page, 'Already in contacts').waitFor();
  await button(page, 'Added to contacts').waitFor();
  const { list } = await user.call('ContactCard/get', { properties: ['name'] });
  assert.deepEqual(list.map(({ name }) => name.full).filter((name) => /Jörg|Zoé/.test(name)).sort(), ['Jörg Müller', 'Zoé Blanc']);
  await closeDialog(user);
}

await mainlyOn('desktop', async (user) => {
  for (const step of [openPicture, openPdfs, saveAll, addCards]) await step(user);
});
