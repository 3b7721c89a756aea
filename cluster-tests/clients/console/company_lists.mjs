// Gives the lists of the console rows, beyond the people and the mail of `company.mjs`.

import assert from 'node:assert/strict';

import { DOMAIN, ann, bob, carol, person, sendReports } from './company.mjs';
import { api, imap, ports, send, url, waitFor } from './server.mjs';

const SENDER = 'orders@partner.test';

function rule(name, [field, comparison, value], ...actions) {
  const conditions = [{ field, comparison, value }];
  return { name, enabled: true, any: false, conditions, actions: actions.map(([kind, target]) => ({ kind, value: target })) };
}

/** Sets up what a user can change, and deletes one of the user's messages. */
async function fillAccount(address) {
  const path = `/accounts/${address}`;
  await api('PUT', `${path}/scripts/Newsletters`, { text: 'require "fileinto";\nif exists "List-Id" { fileinto "Archive"; }\n' });
  await api('PATCH', `${path}/filter`, {
    note: { active: false, subject: 'Away until Monday', text: 'I will answer when I am back.' },
    forwarding: { to: [person(2).address], keep_copy: true },
    rules: [rule('Invoices', ['subject', 'contains', 'Invoice'], ['move', 'Accounting'], ['flag']), rule('From Carol', ['from', 'is', carol], ['mark_read'])],
  });
  await api('PATCH', `${path}/senders`, { allow: ['partner.test'], block: ['offers@casino.test', 'lottery.test'] });
  await api('PUT', `${path}/shares`, { mailbox: 'INBOX', with: carol, rights: 'lrs' });
  await api('PUT', `/accounts/support@${DOMAIN}/shares`, { with: address, rights: 'lrswite' });
  await api('POST', `${path}/personal-aliases`, { name: 'shop', days: 30 });
  await api('POST', `${path}/app-passwords`, { name: 'Phone' });
  await imap(address, async (client) => {
    await client.mailboxOpen('INBOX');
    await client.messageDelete('1');
  });
}

/** Lets an identity provider create an account. */
async function provision() {
  const { token } = await api('POST', `/accounts/${ann}/tokens`, { name: 'Entra ID', days: 90, mail_access: true });
  const user = { schemas: ['urn:ietf:params:scim:schemas:core:2.0:User'], userName: `yuki.sato@${DOMAIN}`, externalId: '1', displayName: 'Yuki Sato' };
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/scim+json' };
  assert.equal((await fetch(`${url}scim/v2/${DOMAIN}/Users`, { method: 'POST', headers, body: JSON.stringify(user) })).status, 201);
}

/** Puts one message into quarantine, and recalls another. */
async function withholdMail() {
  await send({ from: 'offers@partner.test', to: carol, subject: 'Your casino bonus' });
  await send({ from: 'boss@partner.test', to: [bob, carol], subject: 'Urgent transfer' });
  const recall = { sender: 'boss@partner.test', reason: 'Phishing' };
  // The recall finds the copies in the trace, which is written in batches.
  await waitFor('both copies', () => api('POST', '/recalls', { ...recall, dry_run: true }).then(({ copies }) => copies >= 2, () => false));
  await api('POST', '/recalls', recall);
}

/** Fills the lists, after `createPeople` and `sendMail`. Returns the addresses of the pages of single objects. */
export async function fillLists() {
  const domain = `/domains/${DOMAIN}`;
  await api('PATCH', domain, { personal_aliases: 5, rules: ['quarantine header Subject: casino'], age_limits: ['Lists/*=90'] });
  await api('PUT', `${domain}/scripts/Large attachments`, { text: 'if size :over 20M { discard; }\n' });
  await api('PATCH', `${domain}/active-scripts`, { before: 'Large attachments' });
  await api('POST', '/accounts', { address: `support@${DOMAIN}`, name: 'Support', shared: true });
  await api('POST', '/groups', { address: `news@${DOMAIN}`, list: true, owners: [ann] });
  await api('PATCH', `/groups/news@${DOMAIN}/members`, { add: [bob, SENDER] });
  await api('DELETE', `/accounts/${person(3).address}`);
  await Promise.all([fillAccount(ann), fillAccount(bob), provision(), withholdMail(), sendReports()]);
  // The receiver is the server's own port, which has no TLS, so the webhook shows a failure.
  const webhook = await api('POST', '/webhooks', { url: `https://far.test:${ports.http}/mail-events`, description: 'Help desk', events: ['audit'] });
  const [{ id }] = (await api('GET', '/queue')).items;
  return [`#/webhooks/${webhook.id}`, `#/queue/${id}`, `#/trace/${id}`, `#/directory/scim:${DOMAIN}`];
}
