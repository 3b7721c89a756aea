// The code that loads on demand: what works without it, keys while it loads, a failure, and a node of another version.

import assert from 'node:assert/strict';

import { asOne, inspect, mainlyOn } from './harness.mjs';

const EXTRAS = '**/mail/extras.js*';
const button = (page, name) => page.getByRole('button', { name, exact: true });

async function readAndReply(user) {
  const { page } = user;
  const requested = [];
  page.on('request', (request) => requested.push(...(/(extras|grid)\.js/.exec(request.url()) ?? [])));
  await user.store({ subject: 'Without extras', html: '<p>Hello</p>' });
  await user.open();
  await user.press(page.locator('.mail-row', { hasText: 'Without extras' }));
  await page.frameLocator('.mail-frame').getByText('Hello').waitFor();
  await page.keyboard.press('r');
  await page.locator('.composer').waitFor();
  assert.deepEqual(requested, []);
}

async function typeWhileLoading(user) {
  const { page } = user;
  await user.open();
  for (const [keys, dialog, label] of [['gc', '.event-editor', 'Title'], ['gp', '.contact-editor', 'First name']]) {
    await page.reload();
    await page.locator('.mail-row').first().waitFor();
    let release;
    const released = new Promise((resolve) => { release = resolve; });
    await page.route(EXTRAS, (route) => released.then(() => route.fallback()), { times: 1 });
    await page.keyboard.type(keys);
    await page.locator('main > [aria-busy=true]').waitFor();
    await page.keyboard.type('cBig mx');
    await page.keyboard.press('Backspace');
    release();
    await page.locator(dialog).waitFor();
    await page.keyboard.type('ap');
    const field = page.locator(dialog).getByLabel(label, { exact: true });
    await page.waitForFunction((input) => input.value === 'Big map', await field.elementHandle());
    await page.keyboard.press('Enter');
    await page.locator(dialog).waitFor({ state: 'detached' });
    await user.open('#/mail');
  }
}

async function failAndRetry(user) {
  const { page } = user;
  await user.open();
  await page.route(EXTRAS, (route) => route.abort(), { times: 1 });
  await user.open('#/contacts');
  await page.getByText('The server cannot be reached.').waitFor();
  await inspect(user, 'extras-failed');

  const otherVersion = async (route) => {
    const response = await route.fetch();
    await route.fulfill({ response, body: (await response.text()).replace(/version="\w+"/, 'version="other"') });
  };
  await page.route(EXTRAS, otherVersion, { times: 1 });
  await user.press(button(page, 'Try again'));
  await page.getByText('The webmail has been updated.').waitFor();
  await button(page, 'Reload').waitFor();
  assert.equal(await page.locator('head style').count(), 0);

  await user.press(button(page, 'Try again'));
  await page.locator('.contacts').waitFor();
  await user.open('#/calendar/week');
  await page.locator('.ec').waitFor();
  await inspect(user, 'extras-calendar');
}

for (const task of [readAndReply, typeWhileLoading]) await asOne(task);
await mainlyOn('desktop', failAndRetry);
