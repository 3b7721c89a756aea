// Installation and notifications. Chromium's push service is out of reach, so this script takes its place: it gives the
// service worker a subscription at a listener, decrypts what the server posts there, and delivers that by DevTools.

import assert from 'node:assert/strict';
import { createDecipheriv, createECDH, hkdfSync, randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { launchOptions } from '../console/browser.mjs';
import { PATIENCE } from '../console/server.mjs';
import { settled, submitLogin } from './browser.mjs';
import { account, ann, deliver, listener, require, url, waitFor } from './harness.mjs';

/* global PushManager, registration */

const receiver = createECDH('prime256v1');
const keys = { p256dh: receiver.generateKeys(), auth: randomBytes(16) };

/** Decrypts a push message (RFC 8291). */
function decrypt(body) {
  const derive = (secret, salt, info, octets) => Buffer.from(hkdfSync('sha256', secret, salt, info, octets));
  const salt = body.subarray(0, 16);
  const sender = body.subarray(21, 86);
  const secret = derive(receiver.computeSecret(sender), keys.auth, Buffer.concat([Buffer.from('WebPush: info\0'), keys.p256dh, sender]), 32);
  const key = derive(secret, salt, 'Content-Encoding: aes128gcm\0', 16);
  const decipher = createDecipheriv('aes-128-gcm', key, derive(secret, salt, 'Content-Encoding: nonce\0', 12)).setAuthTag(body.subarray(-16));
  const padded = Buffer.concat([decipher.update(body.subarray(86, -16)), decipher.final()]);
  return padded.subarray(0, padded.lastIndexOf(2)).toString();
}

/** Replaces the push service in the worker. Without an endpoint it refuses, as in a browser that has none. */
function replacePushService({ endpoint, keys }) {
  const state = (globalThis.pushService = { attempts: 0, subscription: null });
  PushManager.prototype.getSubscription = async () => state.subscription;
  PushManager.prototype.subscribe = async ({ applicationServerKey }) => {
    state.attempts++;
    if (!endpoint) throw new Error('no push service');
    const octets = Uint8Array.from(atob(applicationServerKey.replace(/-/g, '+').replace(/_/g, '/')), (one) => one.charCodeAt(0));
    const unsubscribe = async () => { state.subscription = null; };
    state.subscription = { endpoint, options: { applicationServerKey: octets.buffer }, toJSON: () => ({ endpoint, keys }), unsubscribe };
    return state.subscription;
  };
}

/** Notes each notification that the browser has shown, because the browser removes it after a while. */
function noteNotifications() {
  const show = registration.showNotification.bind(registration);
  globalThis.shown = [];
  registration.showNotification = (title, options) => show(title, options).then(() => globalThis.shown.push({ title, ...options }));
}

// Neither the headless shell nor a private window installs apps or shows notifications.
const profile = mkdtempSync(join(tmpdir(), 'sterna-profile-'));
const options = { ...launchOptions(['chromium']), locale: 'en-US', permissions: ['notifications'] };
const context = await require('playwright-core').chromium.launchPersistentContext(profile, options);
context.setDefaultTimeout(PATIENCE);
try {
  const [page] = context.pages();
  const devTools = await context.newCDPSession(page);
  let registrationId;
  devTools.on('ServiceWorker.workerRegistrationUpdated', ({ registrations }) => { registrationId ??= registrations[0]?.registrationId; });
  await devTools.send('ServiceWorker.enable');
  const service = await listener((request, response) => {
    response.writeHead(201).end();
    devTools.send('ServiceWorker.deliverPushMessage', { origin: new URL(url).origin, registrationId, data: decrypt(request.octets) }).catch(console.error);
  }, { isSecure: true });

  await page.goto(`${url}mail/#/settings`);
  await submitLogin(page, ann);
  const toggle = page.getByRole('switch', { name: /^Notify me/ });
  await toggle.waitFor();
  const worker = await waitFor('the service worker', () => registrationId && context.serviceWorkers()[0]);
  assert.deepEqual((await devTools.send('Page.getInstallabilityErrors')).installabilityErrors, []);

  await worker.evaluate(noteNotifications);
  const shown = () => worker.evaluate(() => globalThis.shown.filter(({ silent }) => !silent).map(({ title, body }) => `${title}: ${body}`));
  const notified = (text) => waitFor(text, async () => (await shown()).includes(text));
  const from = 'Pat Partner <orders@partner.test>';

  // Without Web Push, the open tab notifies.
  await worker.evaluate(replacePushService, {});
  await toggle.click();
  await waitFor('the attempt to subscribe', () => worker.evaluate(() => globalThis.pushService.attempts));
  await deliver({ from, to: ann, subject: 'While open' });
  await notified('Pat Partner: While open');

  // With Web Push, a closed app does.
  const encoded = { p256dh: keys.p256dh.toString('base64url'), auth: keys.auth.toString('base64url') };
  await worker.evaluate(replacePushService, { endpoint: `${service.url}/push`, keys: encoded });
  await page.reload();
  await page.getByText('even while the app is closed').waitFor();
  assert.match(service.requests[0].headers.authorization, /^vapid t=/);
  await page.goto('about:blank');
  await deliver({ from, to: ann, subject: 'While closed' });
  await notified('Pat Partner: While closed');

  await page.goto(`${url}mail/#/settings`);
  await settled(page);
  await page.getByText('even while the app is closed').waitFor();
  await worker.evaluate(() => {
    const notification = { ...globalThis.shown.find(({ body }) => body === 'While closed'), close() {} };
    // Only a real click may keep the worker running and focus a window.
    globalThis.dispatchEvent(Object.assign(new Event('notificationclick'), { notification, waitUntil: (work) => work.catch(() => {}) }));
  });
  await page.locator('.conversation h2', { hasText: 'While closed' }).waitFor();
  assert.deepEqual(await worker.evaluate(() => globalThis.caches.keys()), []);

  // Mail that returns from a snooze is not new, and is notified all the same.
  const user = await account(ann);
  const { ids: [returned] } = await user.call('Email/query', { filter: { subject: 'While open' } });
  await page.getByRole('link', { name: 'Contacts' }).first().click();
  await user.call('Email/set', { update: { [returned]: { 'keywords/$new': true } } });
  await waitFor('a third notification', async () => (await shown()).length > 2);
  assert.deepEqual(await shown(), ['Pat Partner: While open', 'Pat Partner: While closed', 'Pat Partner: While open']);

  // WebKit needs a notification for each push: also with the focus, without news, and for a verification.
  await worker.evaluate(() => {
    globalThis.shown = [];
    Object.defineProperty(globalThis.navigator, 'userAgent', { value: 'Mozilla/5.0 (iPhone) AppleWebKit/605.1.15 Version/18.0 Safari/604.1' });
  });
  for (const [at, type] of ['StateChange', 'PushVerification'].entries()) {
    const data = JSON.stringify({ '@type': type, pushSubscriptionId: 'P0', verificationCode: '0' });
    await devTools.send('ServiceWorker.deliverPushMessage', { origin: new URL(url).origin, registrationId, data });
    await waitFor(`a notification for ${type}`, async () => (await shown()).length > at);
  }
  await notified('Notifications are on: undefined');

  await page.getByRole('button', { name: 'Account', exact: true }).click();
  await page.getByRole('menuitem', { name: 'Log out' }).click();
  await waitFor('the end of the subscription', () => worker.evaluate(() => !globalThis.pushService.subscription));
  await waitFor('the removal of the database', () => worker.evaluate(async () => (await globalThis.indexedDB.databases()).every(({ name }) => name !== 'sterna-notifications')));
} finally {
  await context.close();
  rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
}
