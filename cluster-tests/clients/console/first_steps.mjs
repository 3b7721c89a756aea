// The overview of a new server has a checklist, until a message has come in and one has gone out.

import assert from 'node:assert/strict';

import { inspect, logIn, visit, withBrowser } from './browser.mjs';
import { DOMAIN, ann, dan } from './company.mjs';
import { api, password, send, waitFor } from './server.mjs';

const LAST_STEPS = ['Filter junk', 'Scan for viruses'];
const open = (page) => page.locator('.first-steps li', { hasText: 'To do' }).locator('a').allInnerTexts();

/** Sends a message, and waits until the trace has a step of this kind. */
async function traced(message, step) {
  await send({ ...message, subject: 'Hello' });
  await waitFor(`the step ${step}`, async () => {
    const { items } = await api('GET', `/trace?sender=${message.from}&recipient=${message.to}`);
    return items.some(({ steps }) => steps.some((one) => one.step === step));
  });
}

for (const [address, role] of [[ann, { server: true }], [dan, { domains: [DOMAIN] }]]) {
  await api('POST', '/accounts', { address, password });
  await api('PUT', `/accounts/${address}/role`, { ...role, mail_access: true });
}
await waitFor('the first backup', async () => (await api('GET', '/backups')).last.at);
await withBrowser(async (page) => {
  await logIn(page, dan);
  assert.equal(await page.locator('.first-steps').count(), 0);

  // A message to oneself proves neither direction.
  await traced({ from: ann, to: ann, isSubmitted: true }, 'filed');
  await logIn(page, ann);
  assert.equal(await page.locator('.first-steps li').count(), 9);
  assert.deepEqual(await open(page), ['Publish the DNS records', 'Receive a message', 'Send a message', ...LAST_STEPS]);
  await inspect(page, 'first-steps');

  await page.getByRole('button', { name: 'Hide' }).click();
  await visit(page, '#/overview');
  assert.equal(await page.locator('.first-steps').count(), 0);
  await page.getByRole('link', { name: 'Give the backups a second place' }).waitFor();
  await page.evaluate(() => globalThis.localStorage.clear());

  await traced({ from: 'eve@far.test', to: dan }, 'filed');
  await visit(page, '#/overview');
  assert.deepEqual(await open(page), ['Publish the DNS records', 'Send a message', ...LAST_STEPS]);

  await traced({ from: ann, to: 'eve@far.test', isSubmitted: true }, 'delivered');
  await visit(page, '#/overview');
  assert.equal(await page.locator('.first-steps').count(), 0);

  // The checklist reads no subjects.
  const { items } = await api('GET', `/audit?actor=${ann}`);
  assert.deepEqual(items.filter(({ action }) => action === 'GET /trace'), []);
});
