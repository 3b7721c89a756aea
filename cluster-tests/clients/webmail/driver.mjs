// Drives the webmail alike in the engine that `STERNA_BROWSER` names: `chromium`, which is the default, `firefox` or
// `webkit`. Keys and clicks are the browser's own.
//
// A place is a CSS selector, in which ` >> ` enters a frame, and optionally a text that the element contains.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';

import { DESKTOP, PHONE } from '../console/browser.mjs';
import { password, waitFor } from '../console/server.mjs';
import { VIOLATION, newContext } from './browser.mjs';
import { account } from './jmap.mjs';
import { proxy } from './network.mjs';
import { startByWebDriver } from './webdriver.mjs';

/* global ClipboardItem, document, window, findAll, requestAnimationFrame */

const { STERNA_BROWSER: engineName = 'chromium', STERNA_SCREENSHOTS: screenshots } = process.env;
assert.match(engineName, /^(chromium|firefox|webkit)$/);
export { engineName };

const reported = new Set();

/** Prints what this engine's driver cannot do, and what the test does in its place. */
export function cannot(what, instead) {
  if (!reported.has(what)) console.log(`${engineName} cannot ${what}: ${instead}`);
  reported.add(what);
}

async function startChromium({ isDark, isPhone }) {
  const context = await newContext({ colorScheme: isDark ? 'dark' : 'light', hasTouch: isPhone, isMobile: isPhone, permissions: ['clipboard-read', 'clipboard-write'] });
  // Only the console also has the violations within frames.
  const violations = [];
  context.on('console', (entry) => VIOLATION.test(entry.text()) && violations.push(entry.text()));
  const page = await context.newPage();
  return {
    page,
    violations,
    version: context.browser().version(),
    goto: (url) => page.goto(url),
    evaluate: (expression) => page.evaluate(expression),
    click: (x, y) => (isPhone ? page.touchscreen.tap(x, y) : page.mouse.click(x, y)),
    // Playwright's own drag waits for a timer in each frame, and a frame without scripts runs none.
    async drag(from, to) {
      const session = await context.newCDPSession(page);
      for (const [type, [x, y]] of [['mousePressed', from], ['mouseMoved', [to[0] - 1, to[1]]], ['mouseMoved', to], ['mouseReleased', to]]) {
        await session.send('Input.dispatchMouseEvent', { type, x, y, button: 'left', buttons: type === 'mouseReleased' ? 0 : 1, clickCount: 1 });
      }
    },
    press: (keys) => page.keyboard.press(keys),
    type: (text) => page.keyboard.type(text),
    resize: (width) => page.setViewportSize({ width, height: DESKTOP.height }),
    countWindows: () => context.pages().length,
    screenshot: () => page.screenshot(),
    offerHtml: (html) => page.evaluate((text) => navigator.clipboard.write([new ClipboardItem({ 'text/html': new Blob([text], { type: 'text/html' }) })]), html),
    download: (cause) => Promise.all([page.waitForEvent('download'), cause()]),
    pdf: () => page.pdf({ format: 'A4' }),
    close: () => context.close(),
  };
}

/** Notes errors, and hides service workers. It runs in the page before the webmail does. */
function watchPage() {
  const faults = (window.faults = []);
  window.addEventListener('error', ({ error, message }) => faults.push(`${message} ${error?.stack ?? ''}`));
  window.addEventListener('unhandledrejection', ({ reason }) => faults.push(`${reason} ${reason?.stack ?? ''}`));
  window.addEventListener('securitypolicyviolation', (event) => faults.push(`Content Security Policy: ${event.effectiveDirective} ${event.blockedURI}`));
  delete Navigator.prototype.serviceWorker;
}

/** Returns the elements at a place, also those in shadow trees. Each function that runs in the page has it as `findAll`. */
function elementsAt(selector, text = '') {
  const within = (root, part) => [...root.querySelectorAll(part), ...[...root.querySelectorAll('section, .print-sheet')].flatMap((one) => (one.shadowRoot ? within(one.shadowRoot, part) : []))];
  const found = selector.split(' >> ').reduce((roots, part) => roots.flatMap((root) => within(root.contentDocument ?? root, part)), [document]);
  return found.filter((one) => one.textContent.includes(text));
}

/** Returns the point at which the last visible element of a place takes a click, if it rests there. It runs in the page. */
async function pointAt(selector, text) {
  const element = findAll(selector, text).findLast((one) => one.checkVisibility() && !one.disabled);
  if (!element) return null;
  element.scrollIntoView({ block: 'nearest' });
  const frame = element.ownerDocument.defaultView.frameElement;
  const measure = () => {
    const { x, y, width, height } = element.getClientRects()[0] ?? {};
    const origin = frame?.getBoundingClientRect() ?? { x: 0, y: 0 };
    return [origin.x + x + width / 2, origin.y + y + height / 2].map(Math.round);
  };
  const point = measure();
  await new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)));
  return String(point) === String(measure()) && (frame ?? element).contains(document.elementFromPoint(...point)) ? point : null;
}

function controlsOf(engine) {
  /** Calls a function in the page. Its arguments and its result are JSON. */
  const run = (work, ...args) => engine.evaluate(`(async (findAll) => (${work})(...${JSON.stringify(args)}))(${elementsAt})`);
  const count = (...place) => run((...given) => findAll(...given).length, ...place);
  const click = async (...place) => engine.click(...await waitFor(`a point to click in ${place}`, () => run(pointAt, ...place)));
  return {
    run,
    count,
    click,
    /** Waits until a place has an element. */
    see: (...place) => waitFor(String(place), () => count(...place)),
    gone: (...place) => waitFor(`the end of ${place}`, async () => await count(...place) === 0),
    dismissNotices: () => run(() => findAll('.toast [aria-label=Dismiss]').forEach((one) => one.click())),
    /** With `STERNA_SCREENSHOTS`, stores the view in that folder. */
    async shoot(name) {
      if (screenshots) writeFileSync(join(screenshots, `${name}-${engineName}.png`), await engine.screenshot());
    },
  };
}

async function logIn(user) {
  await user.goto(`${user.link.url}mail/`);
  await user.click('[name=login]');
  await user.type(user.address);
  await user.click('[name=password]');
  await user.type(password);
  await user.press('Enter');
  // A script fails if its page is replaced meanwhile.
  await waitFor('the webmail', () => user.count('html:has(#start) #app > *').catch(() => false));
}

/** Opens the conversation of a message in the inbox by its URL. */
async function read(user, id) {
  const { list } = await user.call('Email/get', { ids: [id], properties: ['threadId'] });
  await user.run((hash) => { document.location.hash = hash; }, `#/mail/inbox/${list[0].threadId}`);
  await user.see(`.message.open[data-email="${id}"] .message-body`);
  await user.gone('[aria-busy=true]');
}

/**
 * Runs a task as a user that has logged in with a new profile. `prepare` runs first in the page, and the further options
 * are those of `proxy`. Fails if a script has thrown or has violated the page's policy, unless the message matches `allow`.
 */
export async function drive(task, { address, isDark = false, isPhone = false, prepare = () => {}, allow, ...conditions }) {
  const link = await proxy({ ...conditions, script: `(${watchPage})();(${prepare})()` });
  const engine = await (engineName === 'chromium' ? startChromium({ isDark, isPhone }) : startByWebDriver(engineName, { isDark }));
  const user = { ...await account(address), ...engine, ...controlsOf(engine), link, isDark, isPhone, read: (id) => read(user, id) };
  if (!reported.has(engine.version)) console.log(`${engineName} ${engine.version}`);
  reported.add(engine.version);
  const faults = async () => [...await user.run(() => window.faults ?? []), ...engine.violations ?? []];
  try {
    await engine.resize((isPhone ? PHONE : DESKTOP).width);
    await logIn(user);
    assert.equal(await user.run(() => document.documentElement.dataset.scheme), isDark ? 'dark' : 'light');
    await task(user);
    assert.deepEqual((await faults()).filter((fault) => !allow?.test(fault)), []);
  } catch (error) {
    const shown = await user.run(() => document.body.innerText).catch(() => '');
    console.error(`${engineName}, ${address}: the page shows:\n${shown.slice(0, 2000).replaceAll(/\n+/g, ' | ')}\n`, await faults().catch(() => []));
    await user.shoot('failure').catch(() => {});
    throw error;
  } finally {
    await engine.close();
  }
}
