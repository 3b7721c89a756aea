// A domain's name and logo, and what an employee sees first in My account.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { MARKUP, PHONE, inspect, logIn, noticeAfter, settled, visit, withBrowser } from './browser.mjs';
import { DOMAIN, OTHER_DOMAIN, bob, createPeople, dan } from './company.mjs';
import { api, sterna } from './server.mjs';

/* global document, getComputedStyle */

const LOGO = fileURLToPath(new URL('../../../node/src/demo/company/logo.png', import.meta.url));
const PATH = `/domains/${DOMAIN}/logo`;

/** Returns an image of noise in base64. It runs in the browser. */
function noise([type, side]) {
  const canvas = Object.assign(document.createElement('canvas'), { width: side, height: side });
  const context = canvas.getContext('2d');
  const image = context.createImageData(side, side);
  for (let at = 0; at < image.data.length; at += 1) image.data[at] = Math.random() * 256;
  context.putImageData(image, 0, 0);
  return canvas.toDataURL(type).split(',')[1];
}

async function apiChecksContent(page) {
  for (const type of ['image/png', 'image/jpeg', 'image/webp']) {
    const image = await page.evaluate(noise, [type, 40]);
    await api('PUT', PATH, { image_base64: image });
    assert.equal((await api('GET', PATH)).logo, `data:${type};base64,${image}`);
  }
  await assert.rejects(api('PUT', PATH, { image_base64: btoa('<svg onload="alert(1)"/>') }), { status: 400, message: /PNG, JPEG or WebP/ });
  await assert.rejects(api('PUT', PATH, { image_base64: await page.evaluate(noise, ['image/png', 150]) }), { status: 413 });
  await sterna(['domain', 'delete-logo', '--yes', DOMAIN]);
  assert.equal((await api('GET', PATH)).logo, null);
}

async function administratorSetsThem(page) {
  const press = (name) => noticeAfter(page, () => page.getByRole('button', { name, exact: true }).click());
  const choose = (buffer) => page.getByLabel('New logo').setInputFiles({ name: 'logo.png', mimeType: 'image/png', buffer });
  await visit(page, `#/domains/${DOMAIN}?tab=appearance`);
  await page.getByLabel('Display name').fill(MARKUP);
  await press('Save');
  await page.locator('.top .brand', { hasText: MARKUP }).waitFor();
  await settled(page);
  await choose(Buffer.from('no image'));
  await page.getByRole('button', { name: 'Upload' }).click();
  await page.getByText('A logo must be a PNG, JPEG or WebP image.').waitFor();
  // The page makes a large image smaller.
  await choose(Buffer.from(await page.evaluate(noise, ['image/png', 300]), 'base64'));
  assert.equal(await press('Upload'), 'The logo is saved.');
  await page.locator('.top .brand img[src^="data:image/png"]').waitFor();
  await inspect(page, 'domain-appearance');
  await press('Remove');
  assert.equal((await api('GET', PATH)).logo, null);
}

async function employeeOnPhone(page) {
  await sterna(['domain', 'set-logo', DOMAIN, LOGO]);
  await sterna(['domain', 'set', DOMAIN, '--display-name', 'Example & Sons']);
  await sterna(['domain', 'set', OTHER_DOMAIN, '--display-name', 'Another firm']);
  await logIn(page, bob, '#/mine');
  await inspect(page, 'mine-tasks');
  await page.setViewportSize(PHONE);
  assert.equal(await page.locator('.top .brand').innerText(), 'Example & Sons');
  assert.equal(await page.locator('.top .brand img').getAttribute('src'), `data:image/png;base64,${readFileSync(LOGO, 'base64')}`);
  assert.deepEqual(await page.locator('.task h2').allInnerTexts(), ['Read mail', 'Set up a phone', 'Take time off']);
  const link = (name) => page.getByRole('link', { name, exact: true });
  for (const [name, target] of [['Mail', 'mail/'], ['Open the webmail', 'mail/'], ['Calendar', 'mail/#/calendar']]) {
    assert.equal(await link(name).last().getAttribute('href'), target);
  }
  const shownTabs = page.locator('.tabs a:visible');
  assert.deepEqual(await shownTabs.allInnerTexts(), ['Overview']);
  await link('Write a reply').click();
  await page.locator('.tabs [aria-current]', { hasText: 'Out of office' }).waitFor();
  await page.getByRole('button', { name: 'All sections' }).click();
  await inspect(page, 'mine-sections');
  await page.setViewportSize(PHONE);
  await link('Mail programs').click();
  await page.getByText('Incoming (IMAP)').waitFor();
  assert.deepEqual(await shownTabs.allInnerTexts(), ['Mail programs']);
}

async function schemeOfWebmailWins(page) {
  for (const [system, chosen, expected] of [['light', 'dark', 'dark'], ['dark', 'light', 'light'], ['dark', '', 'dark']]) {
    await page.emulateMedia({ colorScheme: system });
    await page.evaluate((value) => (value ? localStorage.setItem('sterna-scheme', value) : localStorage.removeItem('sterna-scheme')), chosen);
    await page.reload();
    await settled(page);
    assert.equal(await page.evaluate(() => getComputedStyle(document.documentElement).colorScheme), expected);
  }
}

await createPeople({ staff: 0 });
await withBrowser(async (page) => {
  await logIn(page, dan);
  for (const step of [apiChecksContent, administratorSetsThem, employeeOnPhone, schemeOfWebmailWins]) await step(page);
});
