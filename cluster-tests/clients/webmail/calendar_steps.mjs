// What the tests of the calendar share.

import { settled } from './harness.mjs';

export const ZONE = 'Europe/Berlin';
export const IN_ZONE = { context: { timezoneId: ZONE } };

/** The last day of March, two years from now. */
const END_OF_MARCH = new Date(Date.UTC(new Date().getUTCFullYear() + 2, 2, 31));

/** Returns the day that is `days` after a Monday. The clocks in `ZONE` change six days after that Monday. */
export function day(days) {
  return new Date(END_OF_MARCH.getTime() + (days - 6 - END_OF_MARCH.getUTCDay()) * 86_400_000).toISOString().slice(0, 10);
}

export async function defaultCalendar(client) {
  return (await client.call('Calendar/get')).list.find(({ isDefault }) => isDefault).id;
}

/** Creates an event of one hour, and invites its participants. Returns its id. */
export async function addEvent(client, properties) {
  const event = { calendarIds: { [await defaultCalendar(client)]: true }, timeZone: ZONE, duration: 'PT1H', ...properties };
  return (await client.call('CalendarEvent/set', { create: { event }, sendSchedulingMessages: true })).created.event.id;
}

/** Returns participants that have not answered. */
export function inviting(...addresses) {
  return Object.fromEntries(addresses.map((address) => [address.split('@')[0], { calendarAddress: `mailto:${address}`, expectReply: true }]));
}

async function query(client, args, properties) {
  const { ids } = await client.call('CalendarEvent/query', { sort: [{ property: 'start' }], timeZone: ZONE, ...args });
  return (await client.call('CalendarEvent/get', { ids, properties })).list;
}

export async function eventNamed(client, title) {
  return (await query(client, { filter: { title } }))[0];
}

/** Returns the occurrences in ten weeks that have a word in their title. */
export function occurrences(client, title) {
  return query(client, { filter: { title, after: `${day(0)}T00:00:00`, before: `${day(70)}T00:00:00` }, expandRecurrences: true });
}

export function statusOf(event, address) {
  return Object.values(event?.participants ?? {}).find(({ calendarAddress }) => calendarAddress === `mailto:${address}`)?.participationStatus;
}

export const button = (scope, name) => scope.getByRole('button', { name, exact: true });
export const field = (scope, name) => scope.getByLabel(name, { exact: true });
export const editor = (page) => page.locator('.event-editor');
export const entry = (page, title) => page.getByRole('main').locator('.ec-event, .agenda-entry').filter({ hasText: title });

/** Opens the editor for a new event on the shown day. */
export async function beginEvent(user, title) {
  await user.press(button(user.page, 'New event').locator('visible=true'));
  await field(editor(user.page), 'Title').fill(title);
  return editor(user.page);
}

/** Opens the details of an event, and returns them. */
export async function openDetails(user, title) {
  await user.press(entry(user.page, title).first());
  const details = user.page.locator('.event-details');
  await details.waitFor();
  await settled(user.page);
  return details;
}

/** Saves the editor, and chooses the scope if there is one. */
export async function save(user, scope) {
  await user.press(editor(user.page).getByRole('button', { name: /^Save/ }));
  if (scope) await user.press(button(user.page, scope));
  await editor(user.page).waitFor({ state: 'detached' });
  await settled(user.page);
}
