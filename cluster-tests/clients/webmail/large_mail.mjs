// A very long conversation, a very large message, very many recipients and broken charsets each open, or say why not.

import assert from 'node:assert/strict';

import { asOne, inspect, waitFor } from './harness.mjs';
import { button, choose, closeDialog, openWithOneRequest, read } from './reading_steps.mjs';

/** More than one Email/get may name. A longer thread takes the same way, and only longer to create. */
const THREAD_MESSAGES = Number(process.env.STERNA_THREAD_MESSAGES ?? 1100);
const CREATED_AT_ONCE = 100;

async function createThread(user) {
  const mailboxIds = { [await user.mailbox('inbox')]: true };
  const start = Date.now() - THREAD_MESSAGES * 1000;
  const email = (n) => ({
    mailboxIds,
    keywords: n < THREAD_MESSAGES - 1 ? { $seen: true } : {},
    receivedAt: new Date(start + n * 1000).toISOString().replace(/\.\d+/, ''),
    from: [{ email: 'robot@partner.test' }],
    subject: 'Nightly report',
    references: ['report@partner.test'],
    textBody: [{ partId: 'text', type: 'text/plain' }],
    bodyValues: { text: { value: `Report ${n + 1}.` } },
  });
  for (let first = 0; first < THREAD_MESSAGES; first += CREATED_AT_ONCE) {
    await user.call('Email/set', { create: Object.fromEntries(Array.from({ length: CREATED_AT_ONCE }, (_, n) => [`m${n}`, email(first + n)])) });
  }
}

async function readLongThread(user) {
  const { page } = user;
  await createThread(user);
  await openWithOneRequest(user, 'Nightly report', page.locator('.plain-text', { hasText: `Report ${THREAD_MESSAGES}.` }));
  for (const shown of [3, 101]) await user.press(button(page, `${(THREAD_MESSAGES - shown).toLocaleString('en')} earlier messages`));
  await waitFor('two pages', async () => await page.locator('.message').count() === 201);
}

async function readLargeMessage(user) {
  const { page } = user;
  const line = 'All work and no play makes a long message. All work and no play makes a long one.\r\n';
  const raw = `From: a@partner.test\r\nSubject: Large\r\n\r\n${line.repeat(50_000_000 / line.length)}`;
  const message = await read(user, await user.store(raw));
  await message.locator('.notice', { hasText: 'only its beginning is shown' }).waitFor();
  await choose(user, message, 'Show source');
  await page.getByText('so only its header is shown').waitFor();
  await closeDialog(user);
}

async function readManyRecipients(user) {
  const cc = Array.from({ length: 499 }, (_, n) => `Guest ${n} <guest${n}@partner.test>`);
  const message = await read(user, await user.store({ subject: 'To everybody', cc }));
  await user.press(message.getByText(/and 497 others/));
  await inspect(user, 'reader-recipients');
  await user.press(button(message, 'Show 469 more addresses'));
  await message.getByText('guest498@partner.test').waitFor();
}

async function readBrokenCharsets(user) {
  for (const charset of ['utf-8', 'no-such-charset']) {
    const raw = Buffer.from(`From: a@partner.test\r\nSubject: ${charset}\r\nContent-Type: text/plain; charset=${charset}\r\n\r\nGr\xfc\xdfe from Bonn`, 'latin1');
    const message = await read(user, await user.store(raw));
    assert.match(await message.locator('.plain-text').textContent(), /^Gr.+e from Bonn$/);
    await message.locator('.notice', { hasText: 'some characters may be wrong' }).waitFor();
  }
}

await asOne(async (user) => {
  await readLongThread(user);
  await readManyRecipients(user);
  await readBrokenCharsets(user);
  await readLargeMessage(user);
}, { isPhone: true });
