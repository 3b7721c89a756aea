// A draft opens and leaves at once, while the server is silent or out of reach, and stands in the reading pane.

import assert from 'node:assert/strict';

import { PNG, SUBMITTING, begin, composerOf, messages, received, setUndo, submissions } from './composer.mjs';
import { asOne, carol, inspect, waitFor } from './harness.mjs';

const HTML = '<p>Our prices</p><img src="cid:chart@partner.test" alt="Chart">';
const FILES = [{ name: 'chart.png', type: 'image/png', content: PNG, cid: 'chart@partner.test' }, { name: 'offer.pdf', content: 'the offer' }];

/** Holds back the JMAP requests that match. Returns the function that lets them pass. */
async function hold({ page }, pattern = /./) {
  let release;
  const released = new Promise((resolve) => { release = resolve; });
  await page.route('**/jmap/api', (route) => (pattern.test(route.request().postData()) ? released.then(() => route.fallback()) : route.fallback()));
  return release;
}

const row = (user, subject) => user.page.locator('.mail-row', { hasText: subject });

async function read(user, subject) {
  const id = await user.store({ from: carol, cc: `${user.address.replace('@', '+shop@')}`, subject, html: HTML, attachments: FILES });
  await user.open('#/mail/inbox');
  await row(user, subject).click();
  await user.page.locator('article.message.open iframe').waitFor();
  return id;
}

/** Types, and lets the original arrive in the middle of a composition and of the line. */
async function typeAround(user, release) {
  const { page } = user;
  await page.keyboard.type('Hello!');
  await page.keyboard.press('ArrowLeft');
  const input = await page.context().newCDPSession(page);
  await input.send('Input.imeSetComposition', { text: 'ni', selectionStart: 2, selectionEnd: 2 });
  const answered = page.waitForResponse((response) => response.request().postData()?.includes('X-Sterna-Answers'));
  release();
  await (await answered).finished();
  await input.send('Input.imeSetComposition', { text: 'nihao', selectionStart: 5, selectionEnd: 5 });
  await input.send('Input.insertText', { text: '你好' });
  await page.locator('.composer-loading').waitFor({ state: 'detached' });
  await page.keyboard.type('?');
}

async function replyAtOnce(user) {
  const { page } = user;
  const composer = composerOf(user);
  await read(user, 'Offer');
  const release = await hold(user);
  await page.keyboard.press('a');
  assert.deepEqual([await composer.chips('to'), await composer.chips('cc')].map((list) => list.map((title) => title.includes(carol))), [[true], []]);
  await typeAround(user, release);
  await composer.body.locator('img[src^="blob:"]').waitFor();
  assert.match(await composer.body.innerText(), /^Hello你好\?!\n.*Our prices/s);
  await page.keyboard.press('Control+z');
  assert.match(await composer.body.innerText(), /^\s*On .*Our prices/s);
  await page.keyboard.type('Agreed.');
  await inspect(user, 'reply-in-pane');

  // The reply steps aside for another conversation, and returns with its own.
  await user.store({ from: carol, subject: 'Other' });
  await row(user, 'Other').click();
  await page.locator('.composer.is-minimised').waitFor();
  await page.keyboard.press('c');
  await composer.field('To').and(page.locator(':focus')).waitFor();
  const [draft, conversation] = await Promise.all([composer.root, page.locator('.conversation')].map((one) => one.boundingBox()));
  assert.ok(draft.x === conversation.x && draft.y >= conversation.y + conversation.height - 1, 'the draft is not below the conversation');
  await inspect(user, 'compose-in-pane');
  await page.keyboard.press('Escape');
  await row(user, 'Offer').click();
  await composer.press('Send');
  assert.match((await received(carol, 'Re: Offer')).text, /^Agreed\.\n\nOn .*Our prices/s);
  assert.equal((await messages(user, 'inbox', 'Offer')).length, 1);
}

/** The keys come before the conversation, and Send before the original. */
async function answerUnloaded(user) {
  const { page } = user;
  await user.store({ from: carol, subject: 'Quick', text: 'Ready?' });
  await user.open('#/mail/inbox');
  await row(user, 'Quick').waitFor();
  let release = await hold(user);
  await row(user, 'Quick').click();
  await page.keyboard.type('rYes, there');
  await page.keyboard.press('Control+Enter');
  await page.locator('.composer').waitFor({ state: 'detached' });
  release();
  assert.match((await received(carol, 'Re: Quick')).text, /^Yes, there\n\nOn .*\n> Ready\?/s);

  await read(user, 'Files');
  release = await hold(user);
  await page.keyboard.type(`f${carol}`);
  await page.keyboard.press('Control+Enter');
  await page.locator('.composer').waitFor({ state: 'detached' });
  release();
  assert.deepEqual((await received(carol, 'Fwd: Files')).attachments.map(({ name }) => name), ['chart.png', 'offer.pdf']);
}

async function openDraft(user) {
  const { page } = user;
  const composer = composerOf(user);
  await user.store({ from: user.address, to: carol, subject: 'Begun', text: 'Earlier words' }, { mailbox: 'drafts', keywords: { $draft: true } });
  await user.open('#/mail/drafts');
  const open = async () => {
    const [{ id }] = await messages(user, 'drafts', 'Begun');
    const release = await hold(user, /X-Sterna-Answers:asText"[,\]]/);
    await row(user, 'Begun').click();
    return { id, release };
  };
  // Without typing, it becomes the plain draft that it is, and keeps the focus.
  (await open()).release();
  await composer.root.locator('textarea:focus').waitFor();
  await inspect(user, 'compose-alone');
  await page.keyboard.press('Escape');
  await waitFor('the end of the lock', () => page.evaluate(async () => (await navigator.locks.query()).held.every(({ name }) => !name.includes('draft'))));
  const { id, release } = await open();
  await page.keyboard.type('Hello');
  await page.keyboard.press('Escape');
  release();
  await page.getByText('Draft saved').waitFor();
  assert.deepEqual((await messages(user, 'drafts', 'Begun')).map((one) => [one.id === id, one.to[0].email, one.html.trim()]), [[false, carol, 'Hello\nEarlier words']]);

  // It also stays plain if the user goes on typing.
  await user.store({ from: user.address, to: carol, subject: 'Half', text: 'Later words' }, { mailbox: 'drafts', keywords: { $draft: true } });
  const arrive = await hold(user, /X-Sterna-Answers:asText"[,\]]/);
  await row(user, 'Half').click();
  await typeAround(user, arrive);
  assert.equal((await composer.body.inputValue()).trim(), 'Hello你好?!\nLater words');
  await composer.press('Discard draft');
}

async function writeOffline(user) {
  const { page } = user;
  const composer = composerOf(user);
  await read(user, 'Tunnel');
  await page.context().setOffline(true);
  await page.keyboard.type('rHello');
  await composer.root.getByText('The original is added when the connection is back.').waitFor();
  await inspect(user, 'reply-offline');
  await composer.press('Send');
  await page.locator('.toast', { hasText: 'when the connection is back' }).getByRole('button', { name: 'Undo' }).click();
  await composer.body.getByText('Hello').waitFor();
  await composer.press('Send');
  await page.context().setOffline(false);
  assert.match((await received(carol, 'Re: Tunnel')).text, /^Hello\n\nOn .*Our prices/s);
  await composer.closed();
  assert.equal((await messages(user, 'sent', 'Re: Tunnel')).length, 1);
}

async function loseOriginal(user) {
  const { page } = user;
  const composer = composerOf(user);
  const id = await read(user, 'Gone');
  const before = (await submissions(user)).length;
  const release = await hold(user);
  await page.keyboard.type('rHello');
  await composer.press('Send');
  await user.call('Email/set', { destroy: [id] });
  release();
  await composer.root.getByText(/The message no longer exists/).waitFor();
  await inspect(user, 'reply-without-original');
  assert.equal((await submissions(user)).length, before);
  await composer.press('Send');
  await page.getByRole('dialog', { name: 'Send without the original?' }).getByRole('button', { name: 'Send anyway' }).click();
  assert.equal((await received(carol, 'Re: Gone')).text.trim(), 'Hello');
}

/** A refusal that comes while the user writes the next message takes no key from that. */
async function refuseLate(user) {
  const { page } = user;
  const composer = await begin(user, { to: user.address.replace(/^/, 'no.'), subject: 'Refused', text: 'First' });
  const release = await hold(user, SUBMITTING);
  await composer.press('Send');
  await begin(user, { to: carol, subject: 'Next', text: 'Sec' });
  release();
  await page.locator('.toast', { hasText: 'There is no mailbox' }).waitFor();
  await page.keyboard.type('ond');
  assert.equal((await composer.body.innerText()).trim(), 'Second');
  await composer.press('Discard draft');
  await page.locator('.toast').getByRole('button', { name: 'Show draft' }).click();
  await composer.body.getByText('First').waitFor();
  await composer.press('Discard draft');
}

/** In plain text, and with the identities still on their way. */
async function startCold(user) {
  const { page } = user;
  const composer = composerOf(user);
  await user.call('Identity/set', { update: { [(await user.call('Identity/get')).list[0].id]: { textSignature: 'Yours' } } });
  await user.open('#/settings');
  await Promise.all([page.waitForResponse('**/mail/preferences'), page.getByLabel(/plain text/i).check()]);
  await read(user, 'Cold');
  const release = await hold(user, /Identity\/get|X-Sterna-Answers/);
  await page.reload();
  await page.locator('article.message.open iframe').waitFor();
  await page.keyboard.press('r');
  await typeAround(user, release);
  assert.match(await composer.body.inputValue(), /^Hello你好\?!\n\n-- \nYours\n\nOn .*\n> Our prices/s);
}

await asOne(async (user) => {
  await setUndo(user, 'Off');
  for (const step of [replyAtOnce, answerUnloaded, openDraft, writeOffline, loseOriginal, refuseLate, startCold]) await step(user);
});
