// Out of office, rules, forwarding and senders as pages of the webmail, and the ways to them from a message.

import assert from 'node:assert/strict';

import { codeOf } from './authenticator.mjs';
import { MARKUP, OUTSIDER, accountIdOf, api, asOne, bob, carol, deliver, inspect, mainlyOn, password, support, url, waitFor } from './harness.mjs';

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const own = ({ address }, part) => api('GET', `/accounts/${address}/${part}`);
const notice = ({ page }, text) => page.locator('.toast', { hasText: text }).last();

/** Goes to a page by the links of the settings, and checks that it is inside the webmail. */
async function visit(user, title) {
  const { page } = user;
  await user.open('#/settings');
  await user.press(page.getByRole('main').getByRole('link', { name: new RegExp(`^${title}`) }));
  await page.getByRole('heading', { level: 1, name: title }).waitFor();
  assert.ok(page.url().startsWith(`${url}mail/#/settings/`), page.url());
  await page.getByRole('navigation', { name: 'Sections' }).getByRole('link', { name: 'Calendar' }).waitFor();
}

async function chooseFromMessage(user, name) {
  await user.press(button(user.page, 'Message actions'));
  await inspect(user, 'message-menu-with-tools');
  await user.press(user.page.getByRole('menuitem', { name }));
}

async function read(user, subject) {
  await user.open('#/');
  await user.press(user.page.getByText(subject, { exact: true }).first());
  await button(user.page, 'Message actions').waitFor();
}

async function folderOf(user, id) {
  const [mailbox] = Object.keys((await user.call('Email/get', { ids: [id], properties: ['mailboxIds'] })).list[0].mailboxIds);
  return (await user.call('Mailbox/get', { ids: [mailbox] })).list[0].name;
}

async function absence(user) {
  const { page } = user;
  await visit(user, 'Out of office');
  await page.getByLabel('Subject').fill('Away');
  await page.getByLabel('Last day').fill('7/14/2099');
  await user.press(button(page, 'Save'));
  await page.locator('.field:has([aria-invalid])').getByText('The reply needs a text.').waitFor();
  await page.getByLabel('Text', { exact: true }).fill('Back soon.');
  await user.press(button(page, 'Save'));
  await page.locator('.badge', { hasText: 'On' }).waitFor();
  await inspect(user, 'settings-absence');
  assert.equal((await own(user, 'filter')).note.until, Date.parse('2099-07-15T00:00+09:00'));

  await user.open('#/');
  await user.press(page.getByRole('link', { name: 'The out-of-office reply is on' }));
  await page.getByLabel('Last day').fill('');
  await page.getByLabel('Send automatic replies').uncheck();
  await user.press(button(page, 'Save'));
  await page.locator('.badge', { hasText: 'Off' }).waitFor();
  assert.equal((await own(user, 'filter')).note.until, null);

  await api('PATCH', `/accounts/${user.address}/filter`, { note: { active: false, subject: 'Elsewhere', text: '' } });
  await user.press(button(page, 'Save'));
  await page.getByText('changed elsewhere').waitFor();
  assert.equal((await own(user, 'filter')).note.subject, 'Elsewhere');
}

async function forwarding(user) {
  const { page } = user;
  const question = page.getByRole('dialog', { name: 'Confirm that it is you' });
  const save = async (to) => {
    await page.getByLabel('Forward all mail to').fill(to);
    await user.press(button(page, 'Save'));
  };
  await visit(user, 'Forwarding');
  await save(user.address);
  await page.locator('.field-error', { hasText: 'leads back to this account' }).waitFor();
  await save(carol);
  await user.press(button(question, 'Cancel'));
  await page.getByText('The change was not saved.').waitFor();
  await inspect(user, 'settings-forwarding');
  await save(carol);
  await question.getByLabel('Your password').fill('wrong');
  await page.keyboard.press('Enter');
  await question.getByText('The password is wrong.').waitFor();
  await inspect(user, 'settings-password');
  assert.deepEqual((await own(user, 'filter')).forwarding.to, []);
  await question.getByLabel('Your password').fill(password);
  await page.keyboard.press('Enter');
  await question.waitFor({ state: 'detached' });
  assert.deepEqual((await own(user, 'filter')).forwarding.to, [carol]);
  await save('');
  await notice(user, 'No address is entered.').waitFor();
}

async function ruleFromMessage(user) {
  const { page } = user;
  const dialog = page.getByRole('dialog', { name: 'Add a rule' });
  const text = dialog.getByLabel('Text', { exact: true });
  const post = (subject) => deliver({ to: user.address, subject, headers: ['List-Id: Offers <offers.partner.test>'] });
  await post('Re: Spring sale');
  await read(user, 'Re: Spring sale');
  await chooseFromMessage(user, 'Rule from this message');
  for (const [label, value] of [['Subject', 'Spring sale'], ['To', user.address], ['Address of the sender', OUTSIDER], ['Mailing list', '<offers.partner.test>']]) {
    await dialog.getByLabel('Field', { exact: true }).selectOption({ label });
    assert.equal(await text.inputValue(), value);
  }
  await dialog.getByLabel('Name').fill(MARKUP);
  await dialog.getByLabel('Folder', { exact: true }).fill('Offers');
  await inspect(user, 'rule-from-message');
  await user.press(button(dialog, 'Save'));
  await dialog.waitFor({ state: 'detached' });
  assert.equal(await folderOf(user, await post('Summer sale')), 'Offers');

  await visit(user, 'Rules');
  await page.getByLabel(`Use the rule: ${MARKUP}`).uncheck();
  await page.locator('.rules .off').waitFor();
  await user.press(button(page, 'Add a rule'));
  await user.press(button(dialog, 'Remove').first());
  await dialog.getByLabel('Action').first().selectOption({ label: 'Forward a copy to' });
  await dialog.getByLabel('Address', { exact: true }).fill(carol);
  await user.press(button(dialog, 'Save'));
  await page.getByLabel('Your password').fill(password);
  await page.keyboard.press('Enter');
  await dialog.waitFor({ state: 'detached' });
  await inspect(user, 'settings-rules');
  await user.press(button(page, 'Delete').last());
  await user.press(button(page.getByRole('dialog'), 'Delete'));
  await waitFor('the deletion', async () => (await own(user, 'filter')).rules.length === 1);
}

async function blocking(user) {
  const { page } = user;
  await api('PATCH', `/accounts/${user.address}/senders`, { allow: [OUTSIDER] });
  const first = await deliver({ to: user.address, subject: 'Buy now' });
  await read(user, 'Buy now');
  await chooseFromMessage(user, 'Block this sender');
  await user.press(button(notice(user, 'goes to Junk, unless one of your rules'), 'Undo'));
  await notice(user, 'is no longer blocked').waitFor();
  assert.deepEqual(await own(user, 'senders'), { allowed: [OUTSIDER], blocked: [] });

  await chooseFromMessage(user, /^Block all of .partner\.test/);
  // A toast stays while it has the focus, however long the inspection takes.
  await button(notice(user, 'except from the senders that you have allowed'), 'Move to Junk').focus();
  await inspect(user, 'sender-blocked');
  await user.press(button(notice(user, 'except from'), 'Move to Junk'));
  await waitFor('the move', async () => await folderOf(user, first) === 'Junk');
  assert.equal(await folderOf(user, await deliver({ from: 'other@partner.test', to: user.address })), 'Junk');

  await visit(user, 'Senders');
  await user.press(button(page, 'Block senders'));
  await page.getByLabel('Addresses or domains').fill('pest.test');
  await user.press(button(page, 'Add'));
  await page.getByRole('listitem').filter({ hasText: 'pest.test' }).waitFor();
  await inspect(user, 'settings-senders');
  await user.press(button(page.getByRole('listitem').filter({ hasText: /^partner\.test/ }), 'Remove'));
  await waitFor('the removal', async () => (await own(user, 'senders')).blocked.join() === 'pest.test');
}

async function withoutBlocking(user) {
  const { page } = user;
  const items = async () => {
    await user.press(button(page, 'Message actions'));
    await page.getByRole('menuitem', { name: 'Show source' }).waitFor();
    const all = await page.getByRole('menuitem', { name: /^(Block this|Block all|Rule from)/ }).allInnerTexts();
    await page.keyboard.press('Escape');
    return all;
  };
  for (const [from, expected] of [[user.address, []], [carol, ['Block this sender']]]) {
    await user.store({ from, subject: `From ${from}` });
    await read(user, `From ${from}`);
    assert.deepEqual(await items(), [...expected, 'Rule from this message']);
  }
  const accountId = await accountIdOf(support);
  await user.store({ subject: 'For support' }, { accountId });
  await user.open(`#/mail/${accountId}~${await user.mailbox('inbox', accountId)}`);
  await user.press(page.getByText('For support', { exact: true }).first());
  await page.getByRole('heading', { name: 'For support' }).waitFor();
  assert.deepEqual(await items(), []);
}

async function wayBack(user) {
  const { page } = user;
  for (const name of ['Calendar', 'Contacts', 'Mail']) {
    await user.open('#/settings');
    await user.press(page.getByRole('main').getByRole('link', { name: /^Security/ }));
    await page.locator('.tabs [aria-current]', { hasText: 'Security' }).waitFor();
    await user.press(page.getByRole('banner').getByRole('link', { name, exact: true }));
    await page.getByRole('navigation', { name: 'Sections' }).locator('[aria-current]', { hasText: name }).waitFor();
  }
}

async function withSecondFactor(user) {
  const { page } = user;
  const { csrfToken } = await (await page.request.get(`${url}mail/session`)).json();
  const setUp = async (method, data) =>
    (await page.request.fetch(`${url}v1/accounts/${user.address}/second-factor`, { method, data, headers: { 'X-CSRF-Token': csrfToken }, failOnStatusCode: true })).json();
  const { secret } = await setUp('POST', { password });
  const { recovery_codes: [code] } = await setUp('PUT', { code: codeOf(secret) });
  await visit(user, 'Forwarding');
  await page.getByLabel('Forward all mail to').fill(carol);
  await user.press(button(page, 'Save'));
  const question = page.getByRole('dialog', { name: 'Confirm that it is you' });
  await question.getByLabel('Your password').fill(password);
  await page.keyboard.press('Enter');
  await question.getByLabel('Code').fill('wrong');
  await page.keyboard.press('Enter');
  await question.getByText('The code is wrong').waitFor();
  await inspect(user, 'settings-code');
  assert.deepEqual((await own(user, 'filter')).forwarding.to, []);
  await question.getByLabel('Code').fill(code);
  await page.keyboard.press('Enter');
  await question.waitFor({ state: 'detached' });
  assert.deepEqual((await own(user, 'filter')).forwarding.to, [carol]);
}

await mainlyOn('desktop', async (user) => {
  for (const step of [absence, forwarding, ruleFromMessage, blocking, withoutBlocking, wayBack]) await step(user);
}, { context: { timezoneId: 'Asia/Tokyo' } });

await asOne(async (user) => {
  await visit(user, 'Rules');
  await user.press(button(user.page, 'Add a rule'));
  await inspect(user, 'rule-editor');
  await user.press(button(user.page, 'Cancel'));
  await user.press(user.page.getByRole('main').getByRole('link', { name: 'Settings' }));
  await user.page.getByRole('heading', { level: 1, name: 'Settings' }).waitFor();
  await withSecondFactor(user);
}, { address: bob, isPhone: true });
