// The webmail in Chromium, as its users see it, and the checks that every view must pass.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

import { DESKTOP, PHONE, faultsOf, isThorough, launch } from '../console/browser.mjs';
import { PATIENCE, password } from '../console/server.mjs';
import { NAMES, ann, bob } from './company.mjs';
import { account } from './jmap.mjs';
import { url } from './network.mjs';

/* global document, requestAnimationFrame */

/** The folder for screenshots, and the only device to test: `phone` or `desktop`. */
const { STERNA_SCREENSHOTS: screenshots, STERNA_DEVICE: onlyDevice } = process.env;
export const VIOLATION = /Content Security Policy|Trusted ?(Type|HTML|Script)/;
/** axe-core pauses between its rules, and misjudges what push or a timer removes meanwhile. A real fault stays. */
const INSPECTIONS = 3;
const DEVICES = {
  desktop: { viewport: DESKTOP, colorScheme: 'light' },
  phone: { viewport: PHONE, colorScheme: 'dark', hasTouch: true, isMobile: true },
};
const ON_PHONE = { address: bob, isPhone: true };
const skipsRepeats = !isThorough && !onlyDevice;

let launched;
/** The views that have passed, by device. */
const inspected = new Set();

// The import of the test's own module resolves when the test has ended. Node.js itself reports a failure.
import(pathToFileURL(process.argv[1])).then(async () => {
  await (await launched)?.close();
  process.exit();
}, () => {});

const deviceOf = ({ isPhone }) => (isPhone ? 'phone' : 'desktop');

/** Returns a browser profile without cookies or cache. All share one Chromium. */
export async function newContext(options) {
  launched ??= launch();
  const defaults = { viewport: DESKTOP, locale: 'en-US', timezoneId: 'UTC', reducedMotion: 'reduce', serviceWorkers: 'block' };
  const context = await (await launched).newContext({ ...defaults, ...options });
  context.setDefaultTimeout(PATIENCE);
  return context;
}

/** Waits until the webmail shows a view, and nothing in it is loading. */
export async function settled(page) {
  await page.locator('#app > *').first().waitFor({ state: 'attached' });
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
  await page.locator('[aria-busy=true]').first().waitFor({ state: 'detached' });
}

/** Fills in the login page, and submits it. */
export async function submitLogin(page, address) {
  await page.locator('[name=login]').fill(address);
  await page.locator('[name=password]').fill(password);
  await page.keyboard.press('Enter');
}

async function open(page, address, fragment) {
  if (page.url().startsWith(`${url}mail/`)) {
    await page.evaluate((hash) => { document.location.hash = hash; }, fragment);
  } else {
    const hasSession = (await page.context().cookies()).some(({ name }) => name.endsWith('sterna_mail'));
    await page.goto(`${url}mail/${fragment}`, { waitUntil: 'commit' });
    if (!hasSession) await submitLogin(page, address);
    await page.waitForURL(`${url}mail/**`, { waitUntil: 'commit' });
  }
  await settled(page);
}

/**
 * Runs a task as one user: Ann at a desktop, unless the options say otherwise. Fails if a script has thrown or has
 * violated the page's policy, unless the message matches `allow`.
 */
export async function asOne(task, { address = ann, isPhone = false, context: options, allow } = {}) {
  const context = await newContext({ ...DEVICES[deviceOf({ isPhone })], ...options });
  const errors = [];
  context.on('weberror', (thrown) => errors.push(thrown.error().stack || thrown.error().message));
  context.on('console', (entry) => VIOLATION.test(entry.text()) && errors.push(entry.text()));
  const page = await context.newPage();
  const user = {
    ...await account(address),
    page,
    isPhone,
    name: NAMES[address],
    other: address === ann ? bob : ann,
    open: (fragment = '#/') => open(page, address, fragment),
    press: (locator, how) => (isPhone ? locator.tap(how) : locator.click(how)),
  };
  try {
    await task(user);
    assert.deepEqual(errors.filter((error) => !allow?.test(error)), []);
  } catch (error) {
    const shown = await page.locator('body').innerText({ timeout: 5000 }).catch(() => '');
    console.error(`${address}, ${deviceOf(user)}: ${page.url()} shows:\n${shown.slice(0, 2000)}\n`, errors);
    if (screenshots) await page.screenshot({ path: join(screenshots, 'failure.png') }).catch(() => {});
    throw error;
  } finally {
    await context.close();
  }
}

/**
 * Runs a task as Ann at a desktop in the light scheme, and then as Bob on a phone in the dark one. If Bob has
 * `skipsRepeats`, the task may leave out the steps that are the same on both.
 */
export async function asBoth(task, options = {}) {
  if (onlyDevice !== 'phone') await asOne(task, options);
  if (onlyDevice !== 'desktop') await asOne((user) => task({ ...user, skipsRepeats }), { ...options, ...ON_PHONE });
}

/** Runs a task that one device covers: `phone` or `desktop`. A thorough run repeats it on the other. */
export function mainlyOn(device, task, options = {}) {
  return skipsRepeats ? asOne(task, { ...options, ...(device === 'phone' && ON_PHONE) }) : asBoth(task, options);
}

/** With `STERNA_SCREENSHOTS`, stores the view in both schemes in that folder. */
export async function shoot(user, name) {
  if (!screenshots) return;
  for (const colorScheme of user.isPhone ? ['light', 'dark'] : ['dark', 'light']) {
    await user.page.emulateMedia({ colorScheme });
    await user.page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done))));
    await user.page.screenshot({ path: join(screenshots, `${name}-${deviceOf(user)}-${colorScheme}.png`) });
  }
}

/** Checks a view with axe-core, once for each name and device. What the frames show is the sender's, and left out. */
export async function inspect(user, name) {
  const view = `${name}, ${deviceOf(user)}`;
  if (inspected.has(view)) return;
  inspected.add(view);
  await settled(user.page);
  await shoot(user, name);
  let found;
  for (let attempt = 0; attempt < INSPECTIONS && found?.length !== 0; attempt++) {
    found = await faultsOf(user.page, { iframes: false, preload: false });
  }
  assert.deepEqual(found, [], `${view}: ${found.join('\n')}`);
}
