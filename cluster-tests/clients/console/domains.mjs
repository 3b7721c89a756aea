// The pages Domains, Domain and Doctor.

import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';

import { inspect, logIn, noticeAfter, settled, visit, withBrowser } from './browser.mjs';
import { DOMAIN, OTHER_DOMAIN, ann, bob, createPeople, dan, hal } from './company.mjs';
import { checkDefaults, editRules } from './domain_rules.mjs';
import { startResolver } from './resolver.mjs';
import { enrol } from './second_factor.mjs';
import { api, imap, send, waitFor } from './server.mjs';

const resolver = await startResolver();
await createPeople({ staff: 3 });
await send({ from: 'orders@partner.test', to: hal, subject: 'Large', text: `${'x'.repeat(70)}\r\n`.repeat(300) });
await api('POST', '/domains', { name: 'outage.test' });
resolver.failing = /outage/i;
await api('POST', '/checks/runs');
await api('POST', '/domains', { name: 'bücher.test' });

await withBrowser(async (page) => {
  const dialog = page.locator('dialog');
  const press = (name, within = page.locator('#content')) => within.getByRole('button', { name, exact: true }).click();
  const row = (text) => page.locator('#content tbody tr', { hasText: text });
  const tab = (name, domain = DOMAIN) => visit(page, `#/domains/${domain}?tab=${name}`);
  const stored = (domain = DOMAIN) => api('GET', `/domains/${domain}`);
  /** Presses a button that saves, and waits until the page is shown anew. */
  const save = async (name, within) => {
    const heading = await page.locator('h1').elementHandle();
    await press(name, within);
    await heading.waitForElementState('hidden');
    await settled(page);
  };

  await logIn(page, ann);
  await visit(page, '#/domains');
  await row('outage.test').getByText('Unknown').waitFor();
  await inspect(page, 'domains-unknown');
  resolver.failing = undefined;
  await visit(page, '#/domains');
  await row('outage.test').getByText(/Problems: \d/).waitFor();
  await row('bücher.test').getByText(/Problems: \d/).waitFor();
  assert.match(await row(DOMAIN).innerText(), /\b9\b[^]*Problems: \d/);
  await press('Storage');
  await page.locator('tbody tr:first-child', { hasText: OTHER_DOMAIN }).waitFor();
  await page.locator('#content [name=search]').fill('büch');
  await page.locator('.count', { hasText: /^1$/ }).waitFor();

  // Unlike a link, the password leaves the session unconfirmed.
  await enrol(ann);
  await logIn(page, ann, '#/domains');
  await press('Create a domain');
  await dialog.getByLabel('Name').fill('new.test');
  await dialog.getByLabel('First administrator').fill('a@b');
  await press('Create', dialog);
  await dialog.locator('.error').waitFor();
  await assert.rejects(stored('new.test'), { status: 404 });
  // Neither a question that is cancelled nor an address that the server refuses leaves anything behind.
  await dialog.getByLabel('First administrator').fill('boss');
  await page.evaluate(() => { globalThis.confirmsByHand = true; });
  await press('Create', dialog);
  await press('Cancel', page.locator('dialog[data-confirms]'));
  await dialog.locator('.message.bad').waitFor();
  await assert.rejects(api('GET', '/accounts/boss@new.test'), { status: 404 }, 'an account without its role is left');
  await assert.rejects(stored('new.test'), { status: 404 });
  await dialog.getByText('Nothing is changed').waitFor();
  await dialog.getByLabel('First administrator').fill('the boss');
  await page.evaluate(() => { globalThis.confirmsByHand = false; });
  await press('Create', dialog);
  await dialog.locator('.error', { hasText: 'is not an address' }).waitFor();
  await assert.rejects(stored('new.test'), { status: 404 });
  await dialog.getByLabel('First administrator').fill('boss');
  await press('Create', dialog);
  await imap('boss@new.test', () => {}, await page.locator('dialog output').innerText());
  assert.deepEqual(await api('GET', '/accounts/boss@new.test/role'), { server: false, domains: ['new.test'], mail_access: false });
  await press('Done', dialog);
  await page.locator('h1', { hasText: 'new.test' }).waitFor();

  await tab('dns');
  assert.match(await row('Priority 10').innerText(), /OK/);
  assert.match(await row('rsa1._domainkey').innerText(), /Problem[^]*your signatures cannot be verified/);
  await tab('names');
  await page.getByRole('link', { name: 'example-mail.test' }).click();
  await row('_dmarc.example-mail.test').getByText('Problem').waitFor();
  await tab('names');
  await press('Delete', row('example-mail.test'));
  await dialog.waitFor();
  await stored('example-mail.test');
  await press('Delete', dialog);
  await row('example-mail.test').waitFor({ state: 'detached' });
  await assert.rejects(stored('example-mail.test'), { status: 404 });

  await tab('keys');
  const { privateKey } = generateKeyPairSync('ed25519');
  await press('Import a key');
  await dialog.getByLabel('Selector').fill('former');
  await dialog.getByLabel('Private key').fill('v=DKIM1; p=AAAA');
  await press('Add', dialog);
  await dialog.locator('.error', { hasText: 'public key' }).waitFor();
  const buffer = Buffer.from(privateKey.export({ type: 'pkcs8', format: 'pem' }));
  await dialog.getByLabel('Key file').setInputFiles({ name: 'former.private', mimeType: 'text/plain', buffer });
  await waitFor('the key file', async () => (await dialog.getByLabel('Private key').inputValue()).includes('PRIVATE'));
  assert.match(await noticeAfter(page, () => save('Add', dialog)), /^Saved, but off/);
  await press('Activate', row('former'));
  await save('Activate', dialog);
  await press('Rotate');
  await save('Rotate', dialog);
  const next = (await api('GET', `/domains/${DOMAIN}/dkim`)).keys.find((key) => key.replaces.includes('former'));
  await page.getByText(next.record_value).waitFor();
  await inspect(page, 'domain-rotation');
  await send({ from: bob, to: bob, subject: 'Signed', isSubmitted: true });
  const { source } = await waitFor('the message', () => imap(bob, async (client) => (await client.mailboxOpen('INBOX')).exists && client.fetchOne('*', { source: true })));
  assert.deepEqual(source.toString().match(/\bs=[\w-]+/g).sort(), ['s=ed1', 's=former', 's=rsa1']);

  await tab('settings');
  await page.getByLabel('Catch-all address').fill(bob);
  await page.getByLabel('Quota', { exact: true }).fill('5');
  await page.getByLabel('Default quota', { exact: true }).fill('2');
  await page.getByLabel('Footer of outgoing mail').fill('One\nTwo');
  await page.getByLabel('Logins only from these networks').fill('no network');
  await press('Save');
  await page.locator('[name=login_networks][aria-invalid]').waitFor();
  await page.getByLabel('Logins only from these networks').fill('127.0.0.0/8\n::1/128');
  await save('Save');
  await tab('retention');
  await page.getByLabel('Days in Junk and Trash').fill('');
  await page.getByLabel('Journal address').fill(ann);
  await save('Save');
  await tab('spam');
  assert.equal(await page.locator('[name=digest_language]').count(), 0, 'the domain has one language');
  await checkDefaults(page);
  await editRules(page);
  await save('Learn from the mailboxes');
  const { catch_all, quota_octets, footer, login_networks, trash_days, journal, rules } = await stored();
  assert.deepEqual([catch_all, quota_octets, footer, login_networks.length, trash_days, journal, rules.length], [bob, 5e9, 'One\nTwo', 2, null, ann, 1]);
  assert.equal((await stored()).default_quota_octets, 2e9);

  await tab('scripts');
  await press('Create a script');
  await dialog.getByLabel('Name').fill('first');
  await dialog.getByLabel('Sieve script').fill('keep;');
  assert.match(await noticeAfter(page, () => save('Save', dialog)), /^Saved, but off/);
  await press('Change', row('first'));
  await dialog.getByLabel('Before the scripts of accounts').check();
  await save('Save', dialog);
  assert.equal((await api('GET', `/domains/${DOMAIN}/scripts`))[0].active, true);
  await press('Delete', row('first'));
  await save('Delete', dialog);
  assert.deepEqual(await api('GET', `/domains/${DOMAIN}/scripts`), []);

  await api('POST', '/accounts', { address: 'chef@bücher.test' });
  await visit(page, '#/accounts/chef@xn--bcher-kva.test');
  await press('Delete', page.locator('.head'));
  await dialog.getByLabel('Type chef@bücher.test to confirm').fill('chef@bücher.test');
  await dialog.locator('button.danger').click();
  await waitFor('the deletion', () => api('GET', '/accounts/chef@bücher.test').then(() => false, ({ status }) => status === 404));

  await api('PATCH', '/domains/bücher.test', { enabled: false });
  await tab('settings', 'bücher.test');
  await page.getByLabel('Footer of outgoing mail').fill('Unseen');
  assert.equal(await noticeAfter(page, () => save('Save')), 'Saved, but off. The domain is disabled.');
  await tab('relay', 'new.test');
  await page.getByLabel('Relay the mail to').fill('mail.elsewhere.test');
  await save('Save');
  await press('Add recipients');
  await dialog.getByLabel('Addresses').fill('eve\nfay@new.test');
  await press('Add', dialog);
  await row('fay@new.test').waitFor();
  assert.deepEqual((await api('GET', '/domains/new.test/recipients')).items, ['eve@new.test', 'fay@new.test']);
  await press('Delete', page.locator('.head'));
  await dialog.getByRole('textbox').fill('new.test');
  await save('Delete the domain', dialog);
  await assert.rejects(stored('new.test'), { status: 404 });
  await press('Restore', row('new.test'));
  await page.waitForURL(/domains\/new\.test/);
  await stored('new.test');
  await api('DELETE', '/domains/new.test?accounts=true');
  await visit(page, '#/domains');
  await press('Delete permanently', row('new.test'));
  await dialog.getByRole('textbox').fill('new.test');
  await press('Delete permanently', dialog);
  await page.getByText('No domain was deleted in the last 14 days.').waitFor();
  assert.deepEqual((await api('GET', '/deleted-domains')).items, []);

  await page.route('**/pages/doctor.js', (route) => route.abort(), { times: 1 });
  await visit(page, '#/doctor');
  await page.getByText('The server is not responding.').waitFor();
  await press('Try again');
  await page.getByRole('button', { name: 'Accept finding' }).first().click();
  await dialog.getByLabel('Reason').fill('known');
  await save('Save', dialog);
  assert.equal((await api('GET', '/checks/accepted')).items[0].note, 'known');
  await save('Reopen');
  assert.deepEqual((await api('GET', '/checks/accepted')).items, []);
  await page.evaluate(() => localStorage.setItem('sterna-language', 'zh'));
  await page.reload();
  await page.getByText('密钥未发布：您的签名无法验证').first().waitFor();
  await page.evaluate(() => localStorage.clear());

  await logIn(page, dan);
  await visit(page, '#/domains');
  assert.equal(await page.locator('#content tbody tr').count(), 1);
  await tab('settings');
  assert.ok(await page.getByLabel('Quota', { exact: true }).isDisabled());
  await page.getByLabel('Aliases that each user may create').fill('2');
  await save('Save');
  assert.equal((await stored()).personal_aliases, 2);
});
