// Views, calendars, single events and series.

import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';

import * as steps from './calendar_steps.mjs';
import { IN_ZONE, ZONE, addEvent, beginEvent, button, day, editor, entry, eventNamed, field, openDetails, save } from './calendar_steps.mjs';
import { MARKUP, account, asBoth, carol, inspect, settled, waitFor } from './harness.mjs';

const becomes = (what, read, expected) => waitFor(what, async () => isDeepStrictEqual(await read(), expected));

async function createAndEdit(user) {
  const { page } = user;
  const form = await beginEvent(user, 'Dentist');
  await field(form, 'Start time').fill('14:00');
  await field(form, 'Place').fill(MARKUP);
  await field(form, 'Description').fill('Bring https://partner.test/form');
  await field(form, 'Private').check();
  await inspect(user, 'event-editor');
  await save(user);
  const created = await eventNamed(user, 'Dentist');
  const { start, duration, timeZone, privacy } = created;
  assert.deepEqual([start, duration, timeZone, privacy], [`${day(0)}T14:00:00`, 'PT1H', ZONE, 'private']);

  const details = await openDetails(user, 'Dentist');
  await details.getByRole('link', { name: 'https://partner.test/form' }).waitFor();
  await details.getByText(MARKUP).waitFor();
  await inspect(user, 'event-details');
  await user.press(button(details, 'Edit'));
  await field(form, 'All day').check();
  await field(form, 'End date').fill(day(1));
  await save(user);
  const edited = await eventNamed(user, 'Dentist');
  assert.deepEqual([edited.start, edited.duration, edited.showWithoutTime], [`${day(0)}T00:00:00`, 'P2D', true]);
  assert.deepEqual(edited.locations, created.locations);

  await user.press(button(await openDetails(user, 'Dentist'), 'Delete'));
  await entry(page, 'Dentist').first().waitFor({ state: 'detached' });
  await settled(page);
  await page.keyboard.press('z');
  await entry(page, 'Dentist').first().waitFor();
}

async function moveByKeys(user) {
  const { page } = user;
  // It arrives by push, and is in another zone.
  await addEvent(user, { title: 'Tokyo call', start: `${day(1)}T18:00:00`, timeZone: 'Asia/Tokyo' });
  const times = async () => eventNamed(user, 'Tokyo').then(({ start, duration, timeZone }) => [start, duration, timeZone]);
  await entry(page, 'Tokyo call').getByText(/^10:00/).waitFor();
  await entry(page, 'Tokyo call').focus();
  await page.keyboard.press('Shift+ArrowDown');
  await entry(page, 'Tokyo call').getByText(/^10:15/).waitFor();
  await page.keyboard.press('+');
  await becomes('the longer event', times, [`${day(1)}T18:15:00`, 'PT1H15M', 'Asia/Tokyo']);
}

/** Returns the point of a time in the week, which begins on Sunday. */
async function pointAt(page, days, hours) {
  const box = await page.locator('.ec-body .ec-day').nth(days + 1).boundingBox();
  return [box.x + box.width / 2, box.y + (box.height * hours) / 24];
}

async function drag(page, from, to) {
  await page.mouse.move(...from);
  await page.mouse.down();
  await page.mouse.move(...to, { steps: 3 });
  await page.mouse.up();
}

async function moveByMouse(user) {
  const { page } = user;
  const times = async () => eventNamed(user, 'Workshop').then(({ start, duration }) => [start, duration]);
  await settled(page);
  await drag(page, await pointAt(page, 3, 11.1), await pointAt(page, 3, 12.9));
  await field(editor(page), 'Title').fill('Workshop');
  await page.keyboard.press('Enter');
  await editor(page).waitFor({ state: 'detached' });
  assert.deepEqual(await times(), [`${day(3)}T11:00:00`, 'PT2H']);
  await entry(page, 'Workshop').getByText(/^11:00/).waitFor();
  await drag(page, await pointAt(page, 3, 11.6), await pointAt(page, 4, 13.6));
  await entry(page, 'Workshop').getByText(/^1:00/).waitFor();
  await drag(page, await pointAt(page, 4, 14.93), await pointAt(page, 4, 15.93));
  await becomes('the resized event', times, [`${day(4)}T13:00:00`, 'PT3H']);
  await settled(page);
  await page.keyboard.press('z');
  await becomes('the undo', times, [`${day(4)}T13:00:00`, 'PT2H']);
}

async function editSeries(user) {
  const listed = async () => (await steps.occurrences(user, 'Standup')).map(({ start, title }) => `${start.slice(0, 16)} ${title}`);
  const form = await beginEvent(user, 'Standup');
  await field(form, 'Repeat').selectOption('Weekly');
  await field(form, 'Ends').selectOption('After … times');
  await field(form, 'Times').fill('5');
  await inspect(user, 'event-repeat');
  await save(user);
  const details = async (days) => {
    await user.open(`#/calendar/day/${day(days)}`);
    return openDetails(user, 'Standup');
  };
  const edit = async (days, name, value, scope) => {
    await user.press(button(await details(days), 'Edit'));
    await field(form, name).fill(value);
    await save(user, scope);
  };
  await edit(7, 'Title', 'Standup outside', 'This event');
  await user.press(button(await details(14), 'Delete'));
  await user.press(button(user.page, 'This event'));
  await entry(user.page, 'Standup').waitFor({ state: 'detached' });
  await edit(21, 'Start time', '10:00', 'All events');
  await edit(21, 'Start date', day(22), 'This and following');
  const expected = [[0, 'Standup'], [7, 'Standup outside'], [22, 'Standup'], [29, 'Standup']];
  assert.deepEqual(await listed(), expected.map(([days, title]) => `${day(days)}T10:00 ${title}`));
}

async function splitDays(user) {
  const listed = async () => (await steps.occurrences(user, 'Duty')).map(({ start, duration, showWithoutTime }) => [start, duration, showWithoutTime]);
  const recurrenceRule = { frequency: 'weekly', until: `${day(55)}T00:00:00` };
  await addEvent(user, { title: 'Duty', start: `${day(34)}T00:00:00`, duration: 'P1D', timeZone: null, showWithoutTime: true, recurrenceRule });
  await user.open(`#/calendar/day/${day(48)}`);
  await user.press(button(await openDetails(user, 'Duty'), 'Edit'));
  await field(editor(user.page), 'Start date').fill(day(49));
  await save(user, 'This and following');
  assert.deepEqual(await listed(), [34, 41, 49, 56].map((days) => [`${day(days)}T00:00:00`, 'P1D', true]));
}

async function keepCalendars(user) {
  const { page } = user;
  const inSidebar = async (act) => {
    if (user.isPhone) await user.press(button(page, 'Open menu'));
    await act();
    if (user.isPhone) await user.press(button(page.locator('.drawer-head'), 'Close'));
  };
  const names = async () => (await user.call('Calendar/get')).list.map(({ name }) => name);
  await user.open(`#/calendar/day/${day(2)}`);
  await inSidebar(async () => {
    await user.press(button(page, 'New calendar'));
    await field(page, 'Name').fill('Sport');
    await user.press(button(page, 'Save'));
    await user.press(button(page, 'Options for Sport'));
    await user.press(page.getByRole('menuitem', { name: 'Name and colour' }));
    await field(page, 'Name').fill('Rowing');
    await user.press(button(page, 'Save'));
    await field(page, 'Name').waitFor({ state: 'detached' });
    assert.ok((await names()).includes('Rowing'));
    await user.press(button(page, 'Options for Rowing'));
    await user.press(page.getByRole('menuitem', { name: 'Delete' }));
    await user.press(button(page, 'Delete'));
    await button(page, 'Options for Rowing').waitFor({ state: 'detached' });
    await inspect(user, 'calendar-sidebar');
  });

  const details = await openDetails(user, 'Private event');
  assert.equal(await button(details, 'Edit').count(), 0);
  await user.press(button(details, 'Close'));
  await inSidebar(() => page.getByRole('checkbox', { name: /Carol Clark.*Read only/ }).uncheck());
  await entry(page, 'Private event').waitFor({ state: 'detached' });
}

async function lookAndSearch(user) {
  const { page } = user;
  await user.open(`#/calendar/day/${day(0)}`);
  for (const view of ['Week', 'Month', 'Agenda']) {
    await user.press(page.getByRole('radiogroup', { name: 'View' }).getByText(view));
    await page.waitForURL(`**/${view.toLowerCase()}/${day(0)}`);
    await entry(page, 'Tokyo call').waitFor();
    await inspect(user, `calendar-${view.toLowerCase()}`);
  }
  await field(page, 'Search events').fill('tokyo');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: /Events with/ }).waitFor();
  await settled(page);
  assert.deepEqual(await page.locator('.agenda-title').allInnerTexts(), ['Tokyo call']);
}

async function beReminded(user) {
  const when = new Date().toISOString().replace(/\.\d+/, '');
  const tomorrow = new Date(Date.now() + 86_400_000).toISOString().slice(0, 19);
  await addEvent(user, { title: 'Tea', start: tomorrow, alerts: { a: { trigger: { '@type': 'AbsoluteTrigger', when } } } });
  await user.page.locator('.toast').filter({ hasText: /Reminder: .?Tea/ }).waitFor();
}

const owner = await account(carol);
await addEvent(owner, { title: 'Lawyer', start: `${day(2)}T09:00:00`, privacy: 'private' });

await asBoth(async (user) => {
  const share = { [`shareWith/${user.accountId}`]: { mayReadItems: true } };
  await owner.call('Calendar/set', { update: { [await steps.defaultCalendar(owner)]: share } });
  await user.open(`#/calendar/${user.isPhone ? 'agenda' : 'week'}/${day(0)}`);
  await createAndEdit(user);
  await moveByKeys(user);
  if (!user.isPhone) await moveByMouse(user);
  await editSeries(user);
  await splitDays(user);
  await lookAndSearch(user);
  await keepCalendars(user);
  await beReminded(user);
}, IN_ZONE);
