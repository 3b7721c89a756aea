// The console in Chromium, and the checks that every page must pass.

import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';

import { isEnrolled, loginLink, nextCode } from './second_factor.mjs';
import { PATIENCE, api, password, require, url } from './server.mjs';

/* global axe, document, innerWidth, MutationObserver, requestAnimationFrame */

const { chromium } = require('playwright-core');

/** A name that would run a script if the console treated it as markup. */
export const MARKUP = '<img src=x onerror=alert(1)>';

export const DESKTOP = { width: 1280, height: 860 };
export const PHONE = { width: 390, height: 844 };
const VIEWS = [['phone', PHONE, 'dark'], ['desktop', DESKTOP, 'light']];
const FURTHER_VIEWS = [['phone', PHONE, 'light'], ['desktop', DESKTOP, 'dark']];

/** The folder for screenshots, and the folder whose files replace those in the binary. */
const { STERNA_SCREENSHOTS: screenshots, STERNA_CONSOLE_FOLDER: sources } = process.env;

/** Whether to repeat on the second device what the first has passed. */
export const isThorough = process.env.STERNA_THOROUGH === '1' || Boolean(screenshots);

/** The account that has last entered its password. */
let lastLogin;

/** Enters the password and a code whenever the console asks for a confirmation, unless `confirmsByHand` is set. It runs in the browser. */
function answerConfirmations(secret) {
  new MutationObserver(async () => {
    const input = document.querySelector('dialog[data-confirms] [name=password]');
    if (!input || input.value || globalThis.confirmsByHand) return;
    input.value = secret;
    const { code } = input.form.elements;
    if (code) code.value = await globalThis.nextCode();
    input.form.requestSubmit();
  }).observe(document, { childList: true, subtree: true });
}

/** Returns the options of a Chromium that reaches only loopback. It is the first of `programs` that is installed. */
export function launchOptions(programs) {
  const folders = process.env.PATH.split(delimiter);
  const executablePath = programs.flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync);
  const args = ['--disable-gpu', '--no-proxy-server', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost'];
  return { executablePath, args };
}

/** Starts a Chromium that reaches only loopback. */
export function launch() {
  // The headless shell has no user interface of its own, and takes a third less processor time.
  return chromium.launch(launchOptions(['chromium-headless-shell', 'chromium']));
}

/** Runs `work` with a Playwright page. Fails if a script has thrown, or was stopped by the content security policy. */
export async function withBrowser(work, options = {}) {
  const browser = await launch();
  const page = await browser.newPage({ viewport: DESKTOP, locale: 'en-US', timezoneId: 'UTC', reducedMotion: 'reduce', ...options });
  const errors = [];
  page.setDefaultTimeout(PATIENCE);
  await page.context().exposeFunction('nextCode', () => nextCode(lastLogin));
  await page.context().addInitScript(answerConfirmations, password);
  page.on('pageerror', (error) => errors.push(error.stack));
  page.on('console', (entry) => entry.text().includes('Content Security Policy') && errors.push(entry.text()));
  if (sources) {
    await page.context().route(`${url}console/**`, (route) => route.fulfill({ path: join(sources, route.request().url().split('/console/')[1]) }).catch(() => route.fulfill({ status: 404 })));
    await page.context().route((asked) => asked.origin + asked.pathname === url, async (route) => route.fulfill({ response: await route.fetch(), body: readFileSync(join(sources, 'index.html')) }));
  }
  try {
    await work(page);
    assert.deepEqual(errors, []);
  } catch (error) {
    console.error(`${page.url()} shows:\n${(await page.locator('body').innerText()).slice(0, 3000)}\n`, errors);
    throw error;
  } finally {
    await browser.close();
  }
}

/** Fills in the login page, with a code if the account is enrolled. */
export async function submitLogin(page, address) {
  lastLogin = address;
  await page.locator('[name=login]').fill(address);
  await page.locator('[name=password]').fill(password);
  await page.keyboard.press('Enter');
  if (!isEnrolled(address)) return;
  await page.locator('[name=code]').fill(nextCode(address));
  await page.keyboard.press('Enter');
}

/**
 * Logs in, after ending the present session of this browser. `fragment` is the page to open. An account with a role logs
 * in by a link, which confirms the session, unless it is enrolled.
 */
export async function logIn(page, address, fragment = '') {
  await page.context().clearCookies();
  await page.goto('about:blank');
  const role = await api('GET', `/accounts/${address}/role`);
  const isByLink = (role.server || role.domains.length || role.limited) && !isEnrolled(address);
  if (isByLink) assert.ok((await page.request.post(`${url}v1/login/link`, { data: await loginLink(address) })).ok());
  await page.goto(url + fragment);
  if (!isByLink) await submitLogin(page, address);
  await page.locator('#content h1').waitFor();
  await settled(page);
}

/** Opens a page, such as `#/accounts`. */
export async function visit(page, fragment) {
  await page.evaluate((hash) => new Promise((done) => {
    globalThis.addEventListener('hashchange', () => done(), { once: true });
    if (globalThis.location.hash === hash) globalThis.dispatchEvent(new Event('hashchange'));
    else globalThis.location.hash = hash;
  }), fragment);
  await settled(page);
}

/** Waits until the page and its lists have loaded. */
export function settled(page) {
  return page.waitForFunction(() => document.querySelector('h1') && !document.querySelector('[aria-busy]'));
}

/** Does what saves a change, and returns the notice that follows. */
export async function noticeAfter(page, act) {
  await page.locator('#notices').evaluate((notices) => notices.replaceChildren());
  await act();
  const text = await page.locator('#notices > div').innerText();
  await settled(page);
  return text;
}

/** Lists what is wrong with the page. It runs in the browser. */
async function faults(axeOptions) {
  await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
  const { violations } = await axe.run({ resultTypes: ['violations'], ...axeOptions });
  // The values and descriptions of settings may say "false".
  const settings = document.location.hash.startsWith('#/configuration') ? [...document.querySelectorAll('main :is(code, .sub)')] : [];
  const text = settings.reduce((rest, { innerText }) => rest.replace(innerText, innerText.replaceAll('false', '')), document.body.innerText);
  return [
    ...violations.flatMap(({ id, nodes }) => nodes.slice(0, 3).map((node) => `${id}: ${node.html.slice(0, 200)} ${node.failureSummary}`)),
    document.querySelectorAll('h1').length !== 1 && 'not one main heading',
    /\b(undefined|null|NaN|false)\b|\[object /.exec(text.replaceAll(/[[{].*[\]}]/g, ''))?.[0],
    document.querySelector('img[src=x]') && 'a name became markup',
    document.documentElement.scrollWidth > innerWidth && 'wider than the screen',
  ].filter(Boolean);
}

/** Returns what is wrong with the page as it is now. */
export async function faultsOf(page, axeOptions = {}) {
  if (!await page.evaluate(() => 'axe' in globalThis)) await page.evaluate(readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8'));
  return page.evaluate(faults, axeOptions);
}

/** Returns whether the page is no wider than the screen. It runs in the browser. */
async function fitsScreen() {
  await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
  return document.documentElement.scrollWidth <= innerWidth;
}

let hasInspected = false;

/**
 * Checks the page with axe-core, on a phone in the dark scheme and on a desktop in the light one. Unless the run is
 * thorough, only a script's first page gets more than a check of its width on the phone. With `STERNA_SCREENSHOTS` it
 * checks both devices in both schemes, and stores their screenshots in that folder.
 */
export async function inspect(page, name) {
  await settled(page);
  await page.mouse.move(0, 0);
  for (const [device, size, colorScheme] of screenshots ? [...FURTHER_VIEWS, ...VIEWS] : VIEWS) {
    await page.setViewportSize(size);
    if (device === 'phone' && hasInspected && !isThorough) {
      assert.ok(await page.evaluate(fitsScreen), `${name}, phone: wider than the screen`);
      continue;
    }
    await page.emulateMedia({ colorScheme });
    const found = await faultsOf(page);
    const fullPage = !await page.locator('dialog').count();
    if (screenshots) await page.screenshot({ path: join(screenshots, `${name}-${device}-${colorScheme}.png`), fullPage });
    assert.deepEqual(found, [], `${name}, ${device}, ${colorScheme}: ${found.join('\n')}`);
  }
  hasInspected = true;
}

/**
 * Runs a task, beginning at the first page after the login, and fails if it takes more than five clicks. The task does
 * each through the function that it gets: `click(locator)`, or `click(locator, label)` to choose from a list.
 */
export async function inFiveClicks(page, name, task) {
  await visit(page, '#/overview');
  let clicks = 0;
  await task((locator, label) => {
    // A drop-down list takes one click to open, and one to choose.
    clicks += label ? 2 : 1;
    return label ? locator.selectOption({ label }) : locator.click();
  });
  assert.ok(clicks <= 5, `${name}: ${clicks} clicks`);
  console.log(`${name}: ${clicks} clicks`);
}
