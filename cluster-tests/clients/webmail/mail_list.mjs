// The list of mail: what it shows, the actions on it with their undo, and the search.

import assert from 'node:assert/strict';

import { MARKUP, asBoth, deliver, inspect } from './harness.mjs';
import {
  becomes, button, choose, createFolder, dated, filed, holdChanges, keepToasts, listBar, listed, marked, readingBar, row, toast, touch, undo,
} from './mail_page.mjs';

const INBOX = ['Re: Budget', 'Lunch', '季度报告', MARKUP];

async function fill(user) {
  const messageId = `budget-${user.accountId}@partner.test`;
  const [answer, lunch, report, markup, question] = await user.store(dated([
    { from: 'Eve Evans <eve@partner.test>', subject: 'Re: Budget', inReplyTo: messageId, text: 'The figures are final.' },
    { from: 'Fay Fox <fay@partner.test>', subject: 'Lunch', text: 'Noodles <b>at noon</b> &amp; later?' },
    { from: '张三 <zhang@partner.test>', subject: '季度报告', text: '请查收本季度的销售数据。', attachments: [{ name: 'a.pdf', content: 'x' }] },
    { from: `"${MARKUP.replaceAll('"', '')}" <mal@partner.test>`, subject: MARKUP, text: MARKUP },
    { from: 'Dan Doe <dan@partner.test>', subject: 'Budget', messageId },
  ]));
  const own = { from: user.address, to: 'dan@partner.test', subject: 'Re: Budget', inReplyTo: messageId, date: Date.now() - 150_000 };
  const sent = await user.store(own, { mailbox: 'sent', keywords: { $seen: true } });
  const projects = await createFolder(user, 'Projects');
  await user.call('Email/set', { update: { [question]: { [`mailboxIds/${projects}`]: true } } });
  return { budget: [question, sent, answer], lunch, report, markup };
}

async function showsConversations(user, mail) {
  const { page } = user;
  await listed(user, INBOX);
  assert.equal(await row(user, 'Budget').locator('.mail-from').textContent(), 'Dan, me, Eve');
  assert.equal(await row(user, 'Budget').locator('.mail-count').textContent(), '3');
  await row(user, '季度报告').getByRole('img', { name: 'Has an attachment' }).waitFor();
  await user.press(button(row(user, 'Lunch'), 'Flagged'));
  await marked(user, mail.lunch, ['$flagged']);
  await inspect(user, 'mail-list');

  await choose(user, button(listBar(user), 'Filter'), 'Flagged');
  await listed(user, ['Lunch']);
  await choose(user, listBar(user).getByRole('button', { name: /Flagged/ }), 'Unread');
  await user.press(row(user, '季度报告'));
  await marked(user, mail.report, ['$seen']);
  await user.press(button(readingBar(user), 'Back'));
  await page.locator('.mail-row:not(.unread)', { hasText: '季度报告' }).waitFor();
  await user.open('#/mail/inbox');
  await choose(user, button(listBar(user), 'Filter'), 'Group into conversations');
  await listed(user, [...INBOX, 'Budget']);
  await choose(user, button(listBar(user), 'Filter'), 'Group into conversations');
  await listed(user, INBOX);
}

async function archivesAndUndoes(user, mail) {
  await user.press(row(user, 'Budget'));
  await marked(user, mail.budget[2], ['$seen']);
  await inspect(user, 'mail-reading');
  await user.press(button(readingBar(user), 'Archive'));
  await filed(user, mail.budget, ['Projects+archive', 'sent', 'archive']);
  if (user.isPhone) await row(user, 'Lunch').waitFor();
  else await user.page.locator('.conversation h2', { hasText: 'Lunch' }).waitFor();
  await listed(user, INBOX.slice(1));
  await undo(user, /Conversation moved to .Archive/);
  await filed(user, mail.budget, ['Projects+inbox', 'sent', 'inbox']);
  await listed(user, INBOX);
  await user.open('#/mail/inbox');
}

async function movesSelection(user, mail) {
  const { page } = user;
  if (user.isPhone) {
    const lift = await touch(user, row(user, 'Lunch'));
    await page.locator('.mail-row.selected').waitFor();
    await lift();
    await user.press(row(user, '季度报告'));
  } else {
    await row(user, 'Lunch').click({ modifiers: ['Control'] });
    await row(user, 'img').click({ modifiers: ['Shift'] });
    await row(user, 'img').getByRole('checkbox').click();
  }
  const selected = () => page.locator('.mail-row.selected .mail-subject').allTextContents();
  await becomes(selected, ['Lunch', '季度报告']);
  const news = await deliver({ to: user.address, subject: 'News' });
  await listed(user, ['News', ...INBOX]);
  assert.deepEqual(await selected(), ['Lunch', '季度报告']);
  await inspect(user, 'mail-selection');
  await user.call('Email/set', { destroy: [news] });

  await user.press(button(listBar(user), 'Move'));
  await page.getByRole('combobox', { name: 'Find a folder' }).fill('pro');
  await inspect(user, 'mail-move');
  await page.keyboard.press('Enter');
  await filed(user, [mail.lunch, mail.report], ['Projects', 'Projects']);
  await listed(user, ['Re: Budget', MARKUP]);
  await undo(user, '2 conversations moved');
  await filed(user, [mail.lunch, mail.report], ['inbox', 'inbox']);
  await listed(user, INBOX);
}

/** Another client files the conversation while the user chooses a folder for it. */
async function leavesFiledMail(user, mail) {
  const file = async (folder) => user.call('Email/set', { update: { [mail.lunch]: { mailboxIds: { [await user.mailbox(folder)]: true } } } });
  await user.press(row(user, 'Lunch').getByRole('checkbox'));
  await user.press(button(listBar(user), 'Move'));
  await file('archive');
  await listed(user, INBOX.filter((subject) => subject !== 'Lunch'));
  await user.press(user.page.getByRole('option', { name: 'Projects' }));
  await user.press(button(toast(user, 'There was nothing to change.'), 'Dismiss'));
  await filed(user, [mail.lunch], ['archive']);
  await file('inbox');
  await listed(user, INBOX);
}

async function rollsBack(user, mail) {
  const release = await holdChanges(user);
  await user.press(row(user, 'Lunch').getByRole('checkbox'));
  await user.press(button(listBar(user), 'Delete'));
  await listed(user, INBOX.filter((subject) => subject !== 'Lunch'));
  // The server refuses a request that it cannot parse.
  release({ postData: '{' });
  await user.press(button(toast(user, 'The mail could not be moved.'), 'Dismiss'));
  await listed(user, INBOX);
  await filed(user, [mail.lunch], ['inbox']);
  await user.page.unrouteAll({ behavior: 'wait' });
}

async function reportsJunk(user, mail) {
  await user.press(row(user, 'img').getByRole('checkbox'));
  await choose(user, button(listBar(user), 'More actions for the selection'), 'Junk');
  await marked(user, mail.markup, ['$junk']);
  await user.open('#/mail/junk');
  await user.press(row(user, 'img').getByRole('checkbox'));
  await choose(user, button(listBar(user), 'More actions for the selection'), 'Not junk');
  await user.page.locator('.mail-empty').waitFor();
  await filed(user, [mail.markup], ['inbox']);
  await marked(user, mail.markup, ['$notjunk']);
  await user.open('#/mail/inbox');
}

async function usesKeys(user, mail) {
  const { page } = user;
  const press = async (...keys) => {
    for (const key of keys) await page.keyboard.press(key);
  };
  const active = () => page.evaluate(() => {
    const { document } = globalThis;
    return document.getElementById(document.activeElement.getAttribute('aria-activedescendant'))?.querySelector('.mail-subject').textContent;
  });
  await listed(user, INBOX);
  await page.getByRole('grid').focus();
  await press('Home', 'j', 'j', 'k');
  await becomes(active, 'Lunch');
  await press('s', 'Shift+U');
  await marked(user, mail.lunch, []);
  await press('Shift+I');
  await marked(user, mail.lunch, ['$seen']);
  await press('e');
  await filed(user, [mail.lunch], ['archive']);
  await becomes(active, '季度报告');
  await press('z');
  await listed(user, INBOX);
  await press('o');
  await page.locator('.conversation h2', { hasText: '季度报告' }).waitFor();
  await press('u', 'x');
  await page.keyboard.down('Delete');
  await filed(user, [mail.report], ['trash']);
  // The key repeats, which deletes no more.
  await page.keyboard.down('Delete');
  await page.keyboard.up('Delete');
  await press('z');
  await filed(user, [mail.report], ['inbox']);
  await listed(user, INBOX);
  await page.getByRole('grid').focus();
  await press('Home', 'j', 'e');
  await becomes(active, '季度报告');
  await press('e');
  await filed(user, [mail.lunch, mail.report], ['archive', 'archive']);
  await press('z', 'z');
  await filed(user, [mail.lunch, mail.report], ['inbox', 'inbox']);
  await press('g', 't');
  await listed(user, ['Re: Budget']);
  await press('g', 'i');
}

async function swipes(user, mail) {
  for (const [by, folder] of [[150, 'archive'], [-150, 'trash']]) {
    await listed(user, INBOX);
    // One script sends the events, because a finger that rests on a busy machine would make a long press.
    await row(user, 'Lunch').evaluate((element, distance) => {
      for (const [type, clientX] of [['pointerdown', 0], ['pointermove', distance], ['pointerup', distance]]) {
        element.dispatchEvent(new globalThis.PointerEvent(type, { pointerType: 'touch', clientX, bubbles: true }));
      }
    }, by);
    await filed(user, [mail.lunch], [folder]);
    await undo(user, 'Conversation moved');
    await filed(user, [mail.lunch], ['inbox']);
  }
}

async function searches(user) {
  const { page } = user;
  const field = page.getByRole('combobox', { name: 'Search mail' });
  const search = async (text) => {
    await field.fill(text);
    await field.press('Enter');
  };
  await user.store({ subject: 'Recipe', text: 'Boil the noodles.' }, { mailbox: 'Projects' });
  await search('noodles');
  await listed(user, ['Recipe', 'Lunch']);
  assert.deepEqual(await page.locator('.mail-folder').allTextContents(), ['Projects', 'Inbox']);
  assert.deepEqual(await page.locator('.mail-row mark').allTextContents(), ['noodles', 'Noodles']);
  assert.equal(await row(user, 'Lunch').locator('.mail-preview').textContent(), 'Noodles <b>at noon</b> &amp; later?');
  await user.store({ subject: 'More noodles', date: Date.now() + 60_000 });
  await listed(user, ['More noodles', 'Recipe', 'Lunch']);
  assert.equal(await field.inputValue(), 'noodles');
  await inspect(user, 'mail-search');
  await search('(from：张三 OR subject:lunch) -has:attachment newer_than:1d');
  await listed(user, ['Lunch']);
  await search('filename:pdf');
  await listed(user, ['季度报告']);
  await search('lunch');
  await listed(user, ['Lunch']);
  await search('销售');
  await listed(user, ['季度报告']);
  await search('form:fay');
  await page.getByRole('alert').getByText('There is no operator').waitFor();
  await field.fill('noodles i');
  await inspect(user, 'mail-suggestions');
  await user.press(page.getByRole('option', { name: /^in:/ }));
  await user.press(page.getByRole('option', { name: 'in:Projects' }));
  await field.press('Enter');
  await listed(user, ['Recipe']);
}

/** Mail in a deleted folder counts as deleted, in its conversation and among the flagged mail. */
async function hidesDeletedFolder(user, mail) {
  const old = await createFolder(user, 'Old', await user.mailbox('trash'));
  const deleted = { mailboxIds: { [old]: true }, 'keywords/$flagged': true };
  await user.call('Email/set', { update: { [mail.budget[0]]: deleted, [mail.lunch]: { 'keywords/$flagged': true } } });
  await user.open('#/mail/inbox');
  await becomes(() => row(user, 'Budget').locator('.mail-from').textContent(), 'me, Eve');
  await user.press(row(user, 'Budget'));
  await becomes(() => user.page.locator('.conversation article').count(), 2);
  await user.press(button(readingBar(user), 'Back'));
  if (user.isPhone) await user.press(button(user.page, 'Open menu'));
  await user.press(user.page.getByRole('link', { name: 'Flagged' }));
  await listed(user, ['Lunch']);
}

async function warns(user, mail) {
  await user.call('Email/set', { update: { [mail.lunch]: { 'keywords/$phishing': true } } });
  await row(user, 'Lunch').getByText('Possible phishing').waitFor();
  await user.call('VacationResponse/set', { update: { singleton: { isEnabled: true, textBody: 'Away' } } });
  const notice = user.page.locator('.mail-absence');
  await notice.waitFor();
  await inspect(user, 'mail-warnings');
  await user.press(button(notice, 'End now'));
  await notice.waitFor({ state: 'detached' });
  assert.equal((await user.call('VacationResponse/get', {})).list[0].isEnabled, false);
}

await asBoth(async (user) => {
  const mail = await fill(user);
  await keepToasts(user);
  await user.open('#/');
  const actions = [archivesAndUndoes, movesSelection, leavesFiledMail, rollsBack, reportsJunk, user.isPhone ? swipes : usesKeys];
  const tasks = user.skipsRepeats
    ? [archivesAndUndoes, movesSelection, swipes, hidesDeletedFolder]
    : [showsConversations, ...actions, searches, hidesDeletedFolder, warns];
  for (const task of tasks) await task(user, mail);
});
