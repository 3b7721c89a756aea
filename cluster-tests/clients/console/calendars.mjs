// The tab "Calendars", and the entries of accounts and groups in the company's address book.

import assert from 'node:assert/strict';

import { MARKUP, PHONE, inspect, logIn, noticeAfter, settled, visit, withBrowser } from './browser.mjs';
import { DOMAIN, ann, bob, carol, createPeople } from './company.mjs';
import { api, password, url } from './server.mjs';

const TAB = '#/mine?tab=calendars';
const button = (scope, name) => scope.getByRole('button', { name, exact: true });
const row = (page, table, name) => page.getByRole('table', { name: table, exact: true }).getByRole('row', { name });
const work = (page) => row(page, 'Calendars and contacts', /^Work/);

/** Sends a request for a path in a user's calendars. */
function dav(user, method, path, body, type = 'application/xml') {
  const headers = { Authorization: `Basic ${btoa(`${user}:${password}`)}`, 'Content-Type': type, Depth: '1' };
  return fetch(`${url}dav/calendars/${user}/${path}`, { method, headers, body });
}

function event(uid, title) {
  return ['BEGIN:VCALENDAR', 'VERSION:2.0', 'PRODID:test', 'BEGIN:VEVENT', `UID:${uid}`, 'DTSTAMP:20270101T000000Z',
    'DTSTART:20270104T090000Z', `SUMMARY:${title}`, 'END:VEVENT', 'END:VCALENDAR', ''].join('\r\n');
}

/** Clicks a button of the open dialog, and waits until that has closed. */
async function finish(page, name) {
  const dialog = await page.getByRole('dialog').elementHandle();
  await button(page.getByRole('dialog'), name).click();
  await dialog.waitForElementState('hidden');
  await settled(page);
}

async function share(page) {
  const carolSeesIt = async () => (await (await dav(carol, 'PROPFIND', '')).text()).includes('Work');
  await button(work(page), 'Share').click();
  await page.getByRole('dialog').getByLabel('Shared with').fill(carol);
  await page.getByRole('dialog').getByLabel('Rights').selectOption({ label: 'Read and write' });
  await inspect(page, 'calendars-share');
  await finish(page, 'Share');
  assert.equal(await carolSeesIt(), true);
  await inspect(page, 'calendars-shared');
  const known = button(work(page), `${carol}: Read and write`);
  await page.setViewportSize(PHONE);
  const { x, width } = await known.boundingBox();
  assert.ok(x + width < PHONE.width, 'the share is cut off');
  await known.click();
  await page.getByRole('dialog').getByLabel('Rights').selectOption({ label: 'Stop sharing' });
  await finish(page, 'Save');
  assert.equal(await carolSeesIt(), false);
}

async function importAndDownload(page) {
  await button(work(page), 'Import').click();
  await page.getByRole('dialog').getByLabel('File').setInputFiles({ name: 'a.ics', mimeType: 'text/calendar', buffer: Buffer.from(event('b', 'Audit')) });
  await button(page.getByRole('dialog'), 'Import').click();
  await page.getByText('New: 1; updated: 0').waitFor();
  await inspect(page, 'calendars-imported');
  await page.keyboard.press('Escape');
  const [download] = await Promise.all([page.waitForEvent('download'), work(page).getByRole('link', { name: 'Download' }).click()]);
  assert.match((await (await download.createReadStream()).toArray()).join(''), /SUMMARY:Audit/);
}

async function restore(page) {
  for (const [path, table, name] of [['work/a.ics', 'Deleted and changed entries', MARKUP], ['work/', 'Deleted calendars and address books', 'Work']]) {
    assert.equal((await dav(bob, 'DELETE', path)).status, 204);
    await visit(page, TAB);
    await inspect(page, `calendars-${table.split(' ', 2).join('-').toLowerCase()}`);
    assert.match(await noticeAfter(page, () => button(row(page, table, name), 'Restore').click()), /Work/);
    assert.equal(await (await dav(bob, 'GET', 'work/a.ics')).text(), event('a', MARKUP));
  }
}

async function addressBook(page) {
  const save = async (fragment, path, fill) => {
    await visit(page, fragment);
    await fill();
    await noticeAfter(page, () => button(page, 'Save').click());
    return api('GET', path);
  };
  const hide = () => page.getByLabel('Hide from the address book').check();
  const details = { 'Job title': 'Engineer', Department: 'Sales', 'Work phone': '+1 555 0100', 'Mobile phone': '+1 555 0101' };
  const [hall, team] = [`hall@${DOMAIN}`, `team@${DOMAIN}`];
  await api('POST', '/accounts', { address: hall, shared: true });
  await logIn(page, ann);
  const { title, department, phone, mobile, hidden } = await save(`#/accounts/${bob}`, `/accounts/${bob}`, async () => {
    for (const [label, value] of Object.entries(details)) await page.getByLabel(label).fill(value);
    await hide();
  });
  assert.deepEqual([title, department, phone, mobile, hidden], [...Object.values(details), true]);
  assert.ok(!(await save(`#/accounts/${bob}`, `/accounts/${bob}`, () => page.getByLabel('Job title').clear())).title);
  assert.equal((await save(`#/accounts/${hall}?tab=settings`, `/accounts/${hall}`, () => page.getByLabel('A room').check())).room, true);
  await inspect(page, 'account-room');
  assert.equal((await save(`#/groups/${team}?tab=settings`, `/groups/${team}`, hide)).hidden, true);
  await visit(page, `#/accounts/${hall}?tab=calendars`);
  await button(row(page, 'Calendars and contacts', /^Calendar/), 'Share').waitFor();
  assert.equal(await page.getByRole('link', { name: 'Download' }).count(), 0);
}

await createPeople({ staff: 2 });
const named = '<c:mkcalendar xmlns="DAV:" xmlns:c="urn:ietf:params:xml:ns:caldav"><set><prop><displayname>Work</displayname></prop></set></c:mkcalendar>';
assert.equal((await dav(bob, 'MKCALENDAR', 'work/', named)).status, 201);
assert.equal((await dav(bob, 'PUT', 'work/a.ics', event('a', MARKUP), 'text/calendar')).status, 201);
await withBrowser(async (page) => {
  await logIn(page, bob);
  await visit(page, TAB);
  for (const step of [share, importAndDownload, restore, addressBook]) await step(page);
});
