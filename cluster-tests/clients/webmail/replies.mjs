// Replies and forwards: their sender, recipients, quotes and files, also in a shared mailbox and on behalf of a person.

import assert from 'node:assert/strict';

import { PNG, begin, composerOf, contentOf, localCopies, messages, received, setUndo } from './composer.mjs';
import { account, accountIdOf, asBoth, carol, deliver, inspect, listener, sterna, support, waitFor } from './harness.mjs';

const web = await listener();
const FILES = [{ name: 'chart.png', type: 'image/png', content: PNG, cid: 'chart@partner.test' }, { name: 'offer.pdf', type: 'application/pdf', content: 'the offer' }];
const HTML = `<p style="color: #222">Our prices:</p><table border="1"><tr><th>Item</th><th>Price</th></tr><tr><td>Desk</td><td>120</td></tr></table>
  <img src="cid:chart@partner.test" alt="Chart"><img src="${web.url}/pixel" alt="" width="40" height="20">`;

async function openMessage(user, folder, subject) {
  await user.open(`#/mail/${folder}`);
  await user.press(user.page.locator('.mail-row', { hasText: subject }));
  await user.page.locator('article.message.open').waitFor();
}

async function choose(user, action) {
  await user.press(user.page.getByRole('button', { name: 'Message actions' }).last());
  await user.press(user.page.getByRole('menuitem', { name: action, exact: true }));
}

async function send(user, to) {
  const composer = composerOf(user);
  if (to) await composer.field('To').fill(to);
  await composer.press('Send');
  await composer.closed();
}

async function hasKeyword(user, id, keyword, accountId = user.accountId) {
  await waitFor(keyword, async () => (await user.call('Email/get', { accountId, ids: [id], properties: ['keywords'] })).list[0].keywords[keyword]);
}

async function replyToAll(user) {
  const alias = `sales.${user.address}`;
  const subject = `Offer for ${user.name}`;
  const messageId = `offer.${user.address}`;
  await sterna(['alias', 'add', alias, user.address]);
  const id = await deliver({ to: alias, cc: 'colleague@far.test', subject, messageId, html: HTML, attachments: FILES, headers: [`Reply-To: ${carol}`] });
  await openMessage(user, 'inbox', subject);
  await user.press(user.page.getByRole('button', { name: 'Reply all', exact: true }).last());
  const composer = composerOf(user);
  await composer.body.locator('img[src^="blob:"]').waitFor();
  await user.page.keyboard.insertText('Agreed.');
  await inspect(user, 'reply');
  if (!user.isPhone) {
    const [reply, conversation] = await Promise.all([composer.root, user.page.locator('.conversation')].map((one) => one.boundingBox()));
    assert.ok(reply.x === conversation.x && reply.y >= conversation.y + conversation.height - 1, 'the reply is not below the conversation');
  }

  // The reply is finished later, from Drafts.
  await composer.press('Save and close');
  await waitFor('the saving', async () => (await localCopies(user.page)).length === 0);
  await user.open('#/mail/drafts');
  await user.press(user.page.locator('.mail-row', { hasText: subject }));
  await send(user);
  const mail = await received(carol, `Re: ${subject}`);
  assert.deepEqual([mail.from, mail.to, mail.cc].map((list) => list.map(({ email }) => email)), [[alias], [carol], ['colleague@far.test']]);
  assert.deepEqual([mail.inReplyTo, mail.references], [[messageId], [messageId]]);
  assert.match(mail.html, /Agreed\..*<blockquote.*<table.*<td>(<div>)?Desk/s);
  assert.match(mail.text, /^Agreed\.\n\nOn .* wrote:\n> Our prices:/);
  assert.deepEqual(mail.attachments.map(({ name, cid }) => [name, mail.html.includes(`cid:${cid}`)]), [['chart.png', true]]);
  assert.ok(!mail.headers.some(({ name }) => name === 'X-Sterna-Answers'));
  await hasKeyword(user, id, '$answered');
}

async function forwardAsTeam(user) {
  const subject = `Question for ${user.name}`;
  const accountId = await accountIdOf(support);
  const id = await deliver({ to: support, subject, html: HTML, attachments: FILES });
  await openMessage(user, `${accountId}~${await user.mailbox('inbox', accountId)}`, subject);
  await user.press(user.page.getByRole('button', { name: 'Forward', exact: true }).last());
  await send(user, carol);
  const mail = await received(carol, `Fwd: ${subject}`);
  assert.equal(mail.from[0].email, support);
  assert.deepEqual(await Promise.all(mail.attachments.map((part) => contentOf(mail.owner, part))), [PNG, Buffer.from('the offer')]);
  assert.ok(mail.html.includes(`cid:${mail.attachments[0].cid}`), mail.html);
  await hasKeyword(user, id, '$forwarded', accountId);
}

/** Opens a draft that a colleague has left in the shared mailbox. Returns its id. */
async function openSharedDraft(user, subject, accountId) {
  const id = await user.store({ from: 'colleague@far.test', to: carol, subject, text: 'Prepared', attachments: FILES.slice(1) }, { mailbox: 'drafts', accountId, keywords: { $draft: true } });
  await user.open(`#/mail/${accountId}~${await user.mailbox('drafts', accountId)}`);
  await user.press(user.page.locator('.mail-row', { hasText: subject }));
  await user.press(user.page.locator(`article[data-email="${id}"]`).getByRole('button').first());
  await composerOf(user).body.waitFor();
  return id;
}

/** On the phone, a colleague removes the draft first. */
async function sendSharedDraft(user) {
  const subject = `Prepared for ${user.name}`;
  const accountId = await accountIdOf(support);
  const id = await openSharedDraft(user, subject, accountId);
  const composer = composerOf(user);
  if (user.isPhone) {
    await user.page.keyboard.insertText('Checked. ');
    await composer.saved();
    await user.call('Email/set', { accountId, destroy: [id] });
    await composer.press('Send');
    await composer.root.getByText(/sent, changed or deleted this shared draft/).waitFor();
  }
  await send(user);
  const mail = await received(carol, subject);
  assert.deepEqual([mail.from[0].email, String(await contentOf(mail.owner, mail.attachments[0]))], [support, 'the offer']);
  await waitFor('the end of the shared draft', async () => (await messages(user, 'drafts', subject, accountId)).length === 0);
}

async function reuseSent(user) {
  const subject = `Sent by ${user.name}`;
  const hidden = 'hidden@far.test';
  await user.store({ from: user.address, to: carol, subject, text: 'Old words', headers: [`Bcc: ${hidden}`] }, { mailbox: 'sent' });
  await openMessage(user, 'sent', subject);
  await choose(user, 'Forward as attachment');
  await send(user, carol);
  const mail = await received(carol, `Fwd: ${subject}`);
  const attached = String(await contentOf(mail.owner, mail.attachments[0]));
  assert.ok(attached.includes(`Subject: ${subject}`) && !attached.includes(hidden), attached);

  await user.store({ from: user.address, to: carol, subject: `Again ${user.name}`, text: 'Old words' }, { mailbox: 'sent' });
  await openMessage(user, 'sent', `Again ${user.name}`);
  await choose(user, 'Edit as new message');
  await send(user);
  assert.equal((await received(carol, `Again ${user.name}`)).text.trim(), 'Old words');
  assert.equal((await messages(user, 'sent', `Again ${user.name}`)).length, 2);
}

async function sendOnBehalf(user) {
  const subject = `For Carol, by ${user.name}`;
  await user.open('#/');
  const composer = await begin(user, { to: user.other, subject, text: 'She agrees.' });
  await composer.field('From').selectOption({ label: `Carol Clark <${carol}>` });
  await send(user);
  const mail = await received(user.other, subject);
  assert.deepEqual([mail.from[0].email, mail.sender[0].email], [carol, user.address]);
  await waitFor("Carol's copy", async () => (await messages(await account(carol), 'sent', subject)).length === 1);
}

await asBoth(async (user) => {
  await sterna(['account', 'share', carol, '--with', user.address, '--rights', 'p']);
  await setUndo(user, 'Off');
  if (user.skipsRepeats) return sendSharedDraft(user);
  await replyToAll(user);
  await forwardAsTeam(user);
  await sendSharedDraft(user);
  await reuseSent(user);
  await sendOnBehalf(user);
  assert.equal(web.connections, 0);
});
