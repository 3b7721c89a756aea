// The recipient field: completion from each source, pasted lists, invalid addresses, input methods, 500 recipients.

import assert from 'node:assert/strict';

import { MARKUP, account, carol, inspect, mainlyOn, team, waitFor } from './harness.mjs';

/* global ClipboardEvent, DataTransfer */

async function addCard({ call }, card, bookId) {
  const book = bookId ?? (await call('AddressBook/get')).list.find(({ isDefault }) => isDefault).id;
  const { created } = await call('ContactCard/set', { create: { card: { ...card, addressBookIds: { [book]: true } } } });
  return created.card.uid;
}

const person = (full, address) => ({ name: { full }, emails: { e: { address } } });

async function arrange(user) {
  const members = [await addCard(user, person('Zoë Quinn', 'zoe@club.test')), await addCard(user, person(`张三 ${MARKUP}`, 'san@club.test'))];
  await addCard(user, { kind: 'group', name: { full: 'Chess club' }, members: Object.fromEntries(members.map((uid) => [uid, true])) });
  await user.store({ from: user.address, to: 'Hugo Past <hugo@far.test>' }, { mailbox: 'sent' });
  const owner = await account(carol);
  const shareWith = { [user.accountId]: { mayRead: true } };
  const { created } = await owner.call('AddressBook/set', { create: { book: { name: 'Suppliers', shareWith } } });
  await addCard(owner, person('Sue Supplier', 'sue@partner.test'), created.book.id);
}

function paste(input, text) {
  return input.evaluate((element, data) => {
    const clipboardData = new DataTransfer();
    clipboardData.setData('text/plain', data);
    element.dispatchEvent(new ClipboardEvent('paste', { clipboardData, bubbles: true, cancelable: true }));
  }, text);
}

async function complete(user, { input, expect }) {
  const { page } = user;
  const offer = async (typed, name) => {
    await input.fill(typed);
    await page.getByRole('option', { name, selected: true }).waitFor();
  };
  await offer('car', /Carol Clark/);
  await inspect(user, 'recipients-suggestions');
  await input.press('Enter');
  await offer('qui zoe', /Zoë Quinn/);
  await user.press(page.getByRole('option', { name: /Zoë Quinn/ }));
  for (const [typed, name] of [['hug', /Hugo Past/], ['suppl', /Sue Supplier/], ['team', team], ['chess', /Chess club/]]) {
    await offer(typed, name);
    await input.press('Enter');
  }
  await expect([carol, 'zoe@club.test', 'hugo@far.test', 'sue@partner.test', team, 'san@club.test']);
}

async function correct(user, { input, chips, expect }) {
  const { page } = user;
  const before = await chips.evaluateAll((all) => all.map(({ title }) => title));
  await paste(input, '"Doe, John" <john@far.test>；李四＜li@far.test＞、wrong@\nAnn\tLee\tlee@far.test');
  await expect([...before, 'john@far.test', 'li@far.test', 'wrong@', 'lee@far.test']);
  assert.deepEqual(await page.locator('.recipient.is-invalid bdi').allInnerTexts(), ['wrong@']);
  await inspect(user, 'recipients-pasted');
  for (const key of ['Backspace', 'Backspace']) await page.keyboard.press(key);
  await expect([...before, 'john@far.test', 'li@far.test', 'wrong@']);
  for (const key of ['ArrowLeft', 'F2', 'End']) await page.keyboard.press(key);
  await page.keyboard.type('far.test,');
  await expect([...before, 'john@far.test', 'li@far.test', 'wrong@far.test']);
}

/** An Enter that belongs to an input method adds no recipient. */
async function typeChinese({ page }, { input, chips }) {
  const count = await chips.count();
  const session = await page.context().newCDPSession(page);
  await session.send('Input.imeSetComposition', { text: 'wang,', selectionStart: 5, selectionEnd: 5 });
  await session.send('Input.dispatchKeyEvent', { type: 'rawKeyDown', key: 'Enter', windowsVirtualKeyCode: 229 });
  await session.send('Input.insertText', { text: '王' });
  assert.deepEqual([await input.inputValue(), await chips.count()], ['王', count]);
  await input.clear();
}

async function addToContacts(user, { chips }) {
  const { page } = user;
  await user.press(chips.getByRole('button', { name: /Doe, John/ }));
  await user.press(page.getByRole('menuitem', { name: 'Add to contacts' }));
  await page.getByLabel('Last name').press('Enter');
  await page.locator('.contact-editor').waitFor({ state: 'detached' });
  const { ids } = await user.call('ContactCard/query', { filter: { 'name/surname': 'Doe', 'name/given': 'John', email: 'john@far.test' } });
  assert.equal(ids.length, 1);
}

async function writeToMany(user, { input, chips }) {
  const count = await chips.count() + 500;
  await paste(input, Array.from({ length: 500 }, (_, n) => `Guest ${n}\tguest${n}@far.test`).join('\r\n'));
  await user.page.getByText(`${count} recipients`, { exact: true }).waitFor();
  await waitFor('the draft with all recipients', async () => {
    const { ids } = await user.call('Email/query', { filter: { hasKeyword: '$draft' } });
    const { list } = await user.call('Email/get', { ids, properties: ['to'] });
    return list.some(({ to }) => to?.length === count && to[0].name === 'Carol Clark' && to.at(-1).name === 'Guest 499');
  });
}

await mainlyOn('phone', async (user) => {
  await arrange(user);
  await user.open('#/compose');
  const input = user.page.getByRole('combobox', { name: 'To', exact: true });
  const chips = user.page.locator('[data-field=to] .recipient');
  const expect = (addresses) => waitFor(addresses.join(), async () => await chips.evaluateAll((all) => all.map(({ title }) => title).join()) === addresses.join());
  for (const step of [complete, correct, typeChinese, addToContacts, writeToMany]) await step(user, { input, chips, expect });
});
