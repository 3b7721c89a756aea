// The page Contacts: creating, editing, groups, deleting, and the company's book.

import assert from 'node:assert/strict';

import { url as serverUrl } from '../console/server.mjs';
import { MARKUP, carol, inspect, mainlyOn, password, waitFor } from './harness.mjs';

const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const row = (page, name) => page.locator('.contact-scroller').getByRole('link', { name });
const field = (page, name) => page.getByRole('dialog').getByLabel(name, { exact: true });
const heading = (page, name) => page.locator('.contact-card').getByRole('heading', { name, level: 2 });

async function cardNamed({ call }, name) {
  const { ids } = await call('ContactCard/query', { filter: { name } });
  return (await call('ContactCard/get', { ids })).list[0];
}

function dav({ address }, method, body) {
  const headers = { Authorization: `Basic ${btoa(`${address}:${password}`)}`, 'Content-Type': 'text/vcard' };
  return fetch(`${serverUrl}dav/contacts/${address}/contacts/phone.vcf`, { method, headers, body });
}

async function choose(user, menu, item) {
  await user.press(button(user.page, menu));
  await user.press(user.page.getByRole('menu').getByText(item, { exact: true }));
}

async function save(user) {
  await user.press(button(user.page.getByRole('dialog'), 'Save'));
  await user.page.getByRole('dialog').waitFor({ state: 'detached' });
}

/** On a phone, an open card covers the list. */
async function openRow(user, name) {
  if (user.isPhone && await user.page.locator('.contacts.has-open').count()) await user.press(button(user.page, 'Back'));
  await user.press(row(user.page, name));
  await heading(user.page, name).waitFor();
}

async function create(user) {
  const { page } = user;
  await page.getByText('No contacts yet').waitFor();
  await inspect(user, 'contacts-empty');
  const photo = { name: 'photo.png', mimeType: 'image/png', buffer: await page.screenshot({ clip: { x: 0, y: 0, width: 60, height: 50 } }) };
  await user.press(button(page, 'New contact'));
  await page.locator('.contact-editor [type=file]').setInputFiles(photo);
  await button(page, 'Remove photo').waitFor();
  await user.press(button(page, 'Add postal address'));
  const values = { 'First name': 'Zoë', 'Last name': 'Quinn', Organization: 'Quinn & Co', Email: 'zoe@', Phone: '+1 555 0100', Street: '1 Mill Lane', City: 'Leeds', Notes: MARKUP };
  for (const [name, value] of Object.entries(values)) await field(page, name).fill(value);
  await page.getByRole('combobox', { name: 'Birthday' }).selectOption({ label: 'May' });
  await field(page, 'Day').selectOption({ label: '6' });
  await field(page, 'City').press('Enter');
  await page.getByRole('alert').getByText('not a valid address').waitFor();
  await inspect(user, 'contacts-editor');
  await field(page, 'Email').fill('zoe@club.test');
  await save(user);
  await heading(page, 'Zoë Quinn').waitFor();
  assert.match(await page.locator('.contact-facts').innerText(), /zoe@club\.test.*555 0100.*Mobile.*1 Mill Lane\nLeeds.*May 6\n.*<img src=x/s);
  assert.match(await page.locator('.contact-card img').getAttribute('src'), /^data:image\/jpeg/);
  await inspect(user, 'contacts-card');
}

/** A card that a phone stores appears by push. An edit keeps its other lines, and what the phone changes meanwhile. */
async function editCardOfPhone(user) {
  const { page } = user;
  const kept = ['X-OWN;A=b:c', 'item1.TEL:+44 1', 'item1.X-ABLABEL:Boat'];
  const vcard = (...more) => ['BEGIN:VCARD', 'VERSION:3.0', 'UID:phone', 'FN:Yuri Berg', 'N:Berg;Yuri;;;', 'EMAIL:yuri@club.test', ...kept, ...more, 'END:VCARD', ''].join('\r\n');
  assert.equal((await dav(user, 'PUT', vcard())).status, 201);
  await openRow(user, /Yuri Berg/);
  await user.press(button(page, 'Edit'));
  await field(page, 'Email').fill('berg@club.test');
  assert.ok((await dav(user, 'PUT', vcard('TITLE:Captain'))).ok);
  await save(user);
  await page.locator('.contact-facts').getByText('berg@club.test').waitFor();
  const stored = await (await dav(user, 'GET')).text();
  for (const line of [...kept, 'TITLE:Captain', ':berg@club.test']) assert.ok(stored.includes(line), stored);
  assert.ok(!stored.includes('yuri@'), stored);
}

/** The response to Save is lost, and the user changes the form before saving again. */
async function saveAfterLostResponse(user) {
  const { page } = user;
  await user.open('#/contacts');
  await user.press(button(page, 'New contact'));
  await field(page, 'First name').fill('Ida');
  let isLost = false;
  await page.route('**/jmap/api', async (route) => {
    if (isLost || !route.request().postData().includes('ContactCard/set')) return route.fallback();
    isLost = true;
    await route.fetch();
    // After this status the page does not try again by itself.
    return route.fulfill({ status: 400 });
  });
  await user.press(button(page.getByRole('dialog'), 'Save'));
  await page.locator('.contact-problem').waitFor();
  await field(page, 'Last name').fill('Late');
  await save(user);
  const { ids } = await user.call('ContactCard/query', { filter: { 'name/given': 'Ida' } });
  assert.deepEqual((await user.call('ContactCard/get', { ids })).list.map(({ name }) => name.full), ['Ida Late']);
  await heading(page, 'Ida Late').waitFor();
}

async function keepGroup(user) {
  const { page } = user;
  if (user.isPhone) await user.press(button(page, 'Back'));
  await choose(user, 'List actions', 'New group');
  await field(page, 'Name').fill('Chess club');
  await page.getByRole('combobox', { name: 'Members' }).fill('zo');
  await user.press(page.getByRole('option', { name: /Zoë Quinn/ }));
  await page.keyboard.type(`${carol},guest@far.test,`);
  await inspect(user, 'contacts-group-editor');
  await save(user);
  await page.getByText('3 members').waitFor();
  await inspect(user, 'contacts-group');
  const uids = await Promise.all(['Quinn', 'Carol'].map(async (name) => (await cardNamed(user, name)).uid));
  assert.deepEqual(Object.keys((await cardNamed(user, 'Chess')).members).sort(), [...uids, 'mailto:guest@far.test'].sort());

  await user.press(button(page, 'Edit'));
  await field(page, 'Name').fill('Chess club B');
  await user.press(page.getByRole('dialog').getByTitle('guest@far.test').getByRole('button', { name: /^Remove/ }));
  await save(user);
  await page.getByText('2 members').waitFor();
  assert.deepEqual(Object.keys((await cardNamed(user, 'Chess')).members).sort(), uids.sort());

  // Once the list has the group, the menu has it too.
  await page.locator('.contact-scroller').getByText('Chess club B').waitFor({ state: 'attached' });
  await openRow(user, /Yuri Berg/);
  await choose(user, 'More actions', 'Chess club B');
  await page.locator('.contact-facts').getByText('Chess club').waitFor();
}

async function deleteAndUndo(user) {
  const { page } = user;
  await choose(user, 'More actions', 'Delete');
  await row(page, /Yuri Berg/).waitFor({ state: 'detached' });
  await waitFor('the deletion', async () => !await cardNamed(user, 'Yuri'));
  // Unlike the button, the key does not go away after some seconds.
  await waitFor('the undo', () => page.keyboard.press('z').then(() => cardNamed(user, 'Yuri')));
  await openRow(user, /Yuri Berg/);
  await page.locator('.contact-facts').getByText('Chess club').waitFor();
}

async function findColleague(user) {
  const { page } = user;
  await user.open('#/contacts');
  await page.getByLabel('Search contacts').fill('clark');
  await row(page, /Yuri Berg/).waitFor({ state: 'detached' });
  await openRow(user, /Carol Clark/);
  assert.equal(await button(page, 'Edit').count(), 0);
  await inspect(user, 'contacts-colleague');
  await user.store({ from: carol, subject: 'Minutes' });
  await user.press(page.getByRole('link', { name: 'Find mail' }));
  await page.locator('.mail-row', { hasText: 'Minutes' }).waitFor();
  await page.goBack();
  await user.press(button(page, 'Write'));
  await page.locator('[data-field=to]').getByTitle(carol).waitFor();
  await user.press(button(page, 'Save and close'));
  await user.press(button(page, 'Invite'));
  await page.locator('[data-field=guests]').getByTitle(carol).waitFor();
}

await mainlyOn('phone', async (user) => {
  await user.open('#/contacts');
  for (const step of [create, editCardOfPhone, keepGroup, deleteAndUndo, saveAfterLostResponse, findColleague]) await step(user);
});
