// Formats and the time zone, the links and files of invitations, optional guests, reminders, and keys on a slow link.

import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';

import { IN_ZONE, addEvent, beginEvent, button, day, editor, entry, eventNamed, field, openDetails, save } from './calendar_steps.mjs';
import { begin, composerOf, submissions } from './composer.mjs';
import { OUTSIDER, account, asOne, bob, carol, inspect, settled, waitFor } from './harness.mjs';
import { becomes, row } from './mail_page.mjs';
import { read } from './reading_steps.mjs';

/* global document, Range */

const TOKYO = 'Asia/Tokyo';

async function choose(user, label, value) {
  await user.open('#/settings');
  const stored = user.page.waitForResponse((response) => response.request().method() === 'PATCH' || /"Calendar\/set"/.test(response.request().postData() ?? ''));
  await field(user.page, label).selectOption(value);
  await stored;
}

async function followRegion(user) {
  await user.store({ subject: 'Evening', date: '2020-03-04T18:13:00Z' });
  await user.open('#/mail/inbox');
  await row(user, 'Evening').getByText('04.03.2020').waitFor();
  await addEvent(user, { title: 'Supper', start: `${day(0)}T19:00:00` });
  await user.open(`#/calendar/week/${day(0)}`);
  await entry(user.page, 'Supper').locator('.grid-time').getByText('19:00', { exact: true }).waitFor();
  assert.match(await user.page.locator('.grid-day').first().innerText(), /^Mon/);
}

/** Returns the hour at which the grid draws the present time. */
async function hourOfLine(page) {
  const [line, column] = await Promise.all(['.ec-now-indicator', '.ec-body .ec-day'].map((name) => page.locator(name).first().boundingBox()));
  return (24 * (line.y - column.y)) / column.height;
}

async function dragByHour(page, event) {
  await event.evaluate((element) => element.scrollIntoView({ block: 'center' }));
  const box = await event.boundingBox();
  const column = await page.locator('.ec-body .ec-day').first().boundingBox();
  await page.mouse.move(box.x + 20, box.y + 8);
  await page.mouse.down();
  await page.mouse.move(box.x + 20, box.y + 8 + column.height / 24, { steps: 3 });
  await page.mouse.up();
}

async function followZone(user) {
  const { page } = user;
  for (const [zone, hours] of [['Etc/UTC', 0], [TOKYO, 9]]) {
    await choose(user, 'Time zone', zone);
    await user.open('#/calendar/day');
    const isRight = async () => Math.abs(await hourOfLine(page) - ((Date.now() / 3_600_000 + hours) % 24)) < 0.3;
    await waitFor(`the present time in ${zone}`, isRight);
  }
  await user.open('#/settings');
  await page.getByText('Times are shown for Asia/Tokyo').waitFor();
  await inspect(user, 'settings-formats');
  await user.press(button(page, 'Keep the time zone'));

  await user.open('#/mail/search?q=after:2020-03-05+before:2020-03-06');
  await row(user, 'Evening').getByText('05.03.2020').waitFor();

  await user.open(`#/calendar/week/${day(0)}`);
  const supper = entry(page, 'Supper');
  await supper.locator('.grid-time').getByText('03:00').waitFor();
  await dragByHour(page, supper);
  await becomes(async () => (await eventNamed(user, 'Supper')).start, `${day(0)}T20:00:00`);
  // The browser's clock skips the hour in which this event lands.
  await addEvent(user, { title: 'Night shift', start: `${day(6)}T01:30:00`, timeZone: TOKYO });
  await dragByHour(page, entry(page, 'Night shift'));
  await becomes(async () => (await eventNamed(user, 'Night shift')).start, `${day(6)}T02:30:00`);

  await user.open('#/mail/inbox');
  await begin(user, { to: carol, subject: 'Later', text: 'Soon.' });
  await composerOf(user).press('Send later');
  await user.press(page.getByRole('menuitem', { name: 'Choose date and time' }));
  const date = new Date(Date.now() + 3 * 86_400_000).toISOString().slice(0, 10);
  await page.getByLabel('Date and time').fill(`${date.split('-').reverse().join('.')} 18:30`);
  await user.press(button(page, 'Schedule'));
  await composerOf(user).closed();
  assert.deepEqual((await submissions(user, 'pending')).map(({ sendAt }) => sendAt), [`${date}T09:30:00Z`]);
}

async function inviteOptionalGuest(user) {
  const { page } = user;
  await choose(user, 'Default reminder', '30');
  await choose(user, 'Default reminder for all-day events', '900');
  await user.open(`#/calendar/day/${day(2)}`);
  const form = await beginEvent(user, 'Kickoff');
  await field(form, 'All day').check();
  assert.equal(await field(form, 'Reminder').inputValue(), '900');
  await field(form, 'All day').uncheck();
  await user.press(button(form, 'Choose a day').first());
  await inspect(user, 'day-picker');
  await page.keyboard.press('ArrowRight');
  await page.keyboard.press('Enter');
  await becomes(() => field(form, 'Start date').inputValue(), day(3).split('-').reverse().join('.'));
  await user.press(button(form, 'Choose a time').first());
  await inspect(user, 'time-picker');
  await user.press(button(page, '14:30'));
  await user.press(button(form, 'Add optional guests'));
  await page.keyboard.type(`${carol},`);
  await form.locator('.busy-times li').filter({ hasText: /carol.*Optional/i }).waitFor();
  await inspect(user, 'optional-guests');
  await save(user);
  const { start, timeZone, alerts } = await eventNamed(user, 'Kickoff');
  assert.deepEqual([start, timeZone, Object.values(alerts)[0].trigger.offset], [`${day(3)}T14:30:00`, TOKYO, '-PT30M']);
  const colleague = await account(carol);
  const rolesIn = (event) => Object.values(event.participants).find(({ calendarAddress }) => calendarAddress === `mailto:${carol}`).roles;
  assert.deepEqual(rolesIn(await waitFor('the invitation', () => eventNamed(colleague, 'Kickoff'))), { optional: true });

  await user.open(`#/calendar/day/${day(3)}`);
  const details = await openDetails(user, 'Kickoff');
  await details.locator('.event-guest').getByText('Optional').waitFor();
  await user.press(button(details, 'Edit'));
  await form.locator('.event-guests input').first().pressSequentially(`${carol},`);
  await save(user);
  assert.deepEqual(rolesIn(await eventNamed(user, 'Kickoff')), { required: true });
}

async function assertSaves(user, scope, name, content) {
  const [download] = await Promise.all([user.page.waitForEvent('download'), user.press(button(scope, name))]);
  assert.equal(await readFile(await download.path(), 'utf8'), content);
}

async function keepLinks(user) {
  const lines = [
    'UID:audit', 'DTSTAMP:20260101T000000Z', `DTSTART:${day(4).replaceAll('-', '')}T010000Z`, 'DURATION:PT1H', 'SUMMARY:Audit',
    `ORGANIZER:mailto:${OUTSIDER}`, `ATTENDEE;ROLE=OPT-PARTICIPANT;RSVP=TRUE:mailto:${user.address}`,
    'DESCRIPTION:Read <b>the</b> <a href="https://partner.test/rules">rules</a> first',
    'URL:https://partner.test/audit', 'CONFERENCE;VALUE=URI;LABEL=Video:https://meet.partner.test/1', 'CONFERENCE;VALUE=URI:tel:+15550100',
    `ATTACH;ENCODING=BASE64;VALUE=BINARY;FILENAME=Agenda.txt:${btoa('Agenda')}`, 'ATTACH:CID:plan@partner.test', 'ATTACH:javascript:alert(1)',
  ];
  const content = ['BEGIN:VCALENDAR', 'VERSION:2.0', 'METHOD:REQUEST', 'BEGIN:VEVENT', ...lines, 'END:VEVENT', 'END:VCALENDAR', ''].join('\r\n');
  const attachments = [{ name: 'invite.ics', type: 'text/calendar; method=REQUEST', content }, { name: 'Plan.bin', cid: 'plan@partner.test', content: 'Plan' }];
  await read(user, await user.store({ subject: 'Invitation: Audit', attachments }));
  const assertShown = async (scope) => {
    await scope.getByText('javascript:alert(1)').waitFor();
    const targets = await scope.locator('.event-facts a').evaluateAll((links) => links.map(({ href }) => href).sort());
    assert.deepEqual(targets, ['https://meet.partner.test/1', 'https://partner.test/audit', 'https://partner.test/rules', 'tel:+15550100']);
    await assertSaves(user, scope, 'Agenda.txt', 'Agenda');
    await assertSaves(user, scope, 'Plan.bin', 'Plan');
  };
  const card = user.page.getByRole('group', { name: 'Invitation' });
  await assertShown(card);
  await card.getByText('Your attendance is optional.').waitFor();
  await inspect(user, 'invitation-links');
  await user.press(button(card, 'Accept'));
  await card.getByRole('button', { name: 'Accept', pressed: true }).waitFor();

  await user.open(`#/calendar/day/${day(4)}`);
  await user.press(button(await openDetails(user, 'Audit'), 'Edit'));
  assert.equal(await field(editor(user.page), 'Reminder').inputValue(), '30');
  await field(editor(user.page), 'Reminder').selectOption('5');
  await save(user);
  await assertShown(await openDetails(user, 'Audit'));
  await inspect(user, 'event-links');
  await user.page.keyboard.press('Escape');
}

/** Runs a task while the server answers no request that matches. */
async function whileHeld({ page }, pattern, task) {
  let release;
  const released = new Promise((resolve) => { release = resolve; });
  await page.route('**/jmap/api*', async (route) => {
    if (pattern.test(route.request().postData())) await released;
    await route.continue().catch(() => {});
  });
  await task();
  release();
  await page.unrouteAll({ behavior: 'wait' });
}

async function typeAhead(user) {
  const { page } = user;
  for (const [place, pattern, dialog, label] of [[`calendar/day/${day(1)}`, /"Calendar\/get"/, '.event-editor', 'Title'], ['contacts', /"AddressBook\/get"/, '.contact-editor', 'First name']]) {
    await whileHeld(user, pattern, async () => {
      await page.evaluate((hash) => { document.location.hash = hash; }, `#/${place}`);
      await page.reload();
      await page.locator('.sidebar-action').waitFor();
      await page.keyboard.type('cAdam w');
    });
    await page.locator(dialog).waitFor();
    await page.keyboard.type('est');
    assert.equal(await field(page.locator(dialog), label).inputValue(), 'Adam west');
    await page.keyboard.press('Enter');
    await page.locator(dialog).waitFor({ state: 'detached' });
  }
  await user.open(`#/calendar/day/${day(1)}`);
  await entry(page, 'Adam west').focus();
  await whileHeld(user, /"CalendarEvent\//, async () => {
    await page.keyboard.press('Shift+ArrowDown');
    await entry(page, 'Adam west').locator('.grid-time').getByText('09:15').waitFor();
    await page.keyboard.press('Delete');
    await entry(page, 'Adam west').waitFor({ state: 'detached' });
  });
  await waitFor('the deletion', async () => !(await eventNamed(user, 'Adam')));
}

async function showWholeWords(user) {
  await addEvent(user, { title: 'Quarterly procurement review', start: `${day(3)}T09:00:00`, duration: 'PT2H' });
  await addEvent(user, { title: 'Trade fair in Hanover and Hamburg', start: `${day(3)}T00:00:00`, duration: 'P1D', timeZone: null, showWithoutTime: true });
  await user.open(`#/calendar/week/${day(3)}`);
  const title = entry(user.page, 'Quarterly').locator('.grid-title');
  await title.waitFor();
  await settled(user.page);
  const cutWords = () => title.evaluate((element) => [...element.textContent.matchAll(/\S+/g)].filter(({ 0: word, index }) => {
    const range = new Range();
    range.setStart(element.firstChild, index);
    range.setEnd(element.firstChild, index + word.length);
    const [box, ...more] = range.getClientRects();
    return more.length > 0 || box.right > Math.min(element.getBoundingClientRect().right + 1, document.body.clientWidth);
  }).map(([word]) => word));
  await becomes(cutWords, []);
  await inspect(user, 'week-titles');
  await beginEvent(user, 'Lunch');
  await inspect(user, 'event-times');
  await user.press(button(editor(user.page), 'Choose a day').first());
  await inspect(user, 'day-picker');
}

// A region for which the webmail has no texts.
await asOne(async (user) => {
  for (const step of [followRegion, followZone, inviteOptionalGuest, keepLinks, typeAhead]) await step(user);
}, { context: { ...IN_ZONE.context, locale: 'ru-RU' } });
await asOne(showWholeWords, { ...IN_ZONE, address: bob, isPhone: true });
