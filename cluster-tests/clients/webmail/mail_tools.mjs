// Sorting, the compact list, keys on a slow link, and muting.

import assert from 'node:assert/strict';

import { inspect, mainlyOn, settled } from './harness.mjs';
import { becomes, button, choose, createFolder, dated, filed, keepToasts, listBar, listed, marked, readingBar, row, toast } from './mail_page.mjs';

const INBOX = ['Lunch', 'Re: Budget', 'Agenda'];

function fill(user) {
  const messageId = `budget-${user.accountId}@partner.test`;
  return user.store(dated([
    { from: 'Fay Fox <fay@partner.test>', subject: 'Lunch', text: 'Noodles. '.repeat(300) },
    { from: 'zoe zhang <zoe@partner.test>', subject: 'Re: Budget', inReplyTo: messageId, text: 'Final.' },
    { from: 'Dan Doe <dan@partner.test>', subject: 'Budget', messageId, text: 'Figures. '.repeat(900) },
    { from: 'Eve Evans <eve@partner.test>', subject: 'Agenda', text: 'Items. '.repeat(100) },
  ]));
}

const sort = (user, name) => choose(user, listBar(user).getByRole('button', { name: /^Sort/ }), name);

async function sorts(user, [lunch]) {
  await sort(user, 'Oldest first');
  await listed(user, ['Agenda', 'Budget', 'Lunch']);
  await sort(user, 'By subject');
  await listed(user, ['Agenda', 'Re: Budget', 'Lunch']);
  await sort(user, 'Largest first');
  await listed(user, ['Budget', 'Lunch', 'Agenda', 'Re: Budget']);
  await inspect(user, 'mail-sorted');
  await sort(user, 'By sender');
  await listed(user, ['Budget', 'Agenda', 'Lunch', 'Re: Budget']);

  // New mail takes its place, and the selection stays on its row.
  await user.press(row(user, 'Lunch').getByRole('checkbox'));
  const news = await user.store({ from: 'Eli Ebb <eli@partner.test>', subject: 'News' });
  await listed(user, ['Budget', 'News', 'Agenda', 'Lunch', 'Re: Budget']);
  await user.page.keyboard.press('Shift+I');
  await marked(user, lunch, ['$seen']);
  await user.call('Email/set', { destroy: [news] });

  // A row that no longer matches keeps its place in any order.
  await user.open('#/mail/search?q=is:unread&sort=person');
  await listed(user, ['Budget', 'Agenda', 'Re: Budget']);
  await user.press(row(user, 'Agenda'));
  await user.page.locator('.conversation').waitFor();
  await user.store({ from: 'Al Ash <al@partner.test>', subject: 'First' }, { mailbox: 'archive' });
  await listed(user, ['First', 'Budget', 'Agenda', 'Re: Budget']);
  await user.open('#/mail/inbox');
}

async function isCompact(user) {
  const height = async () => (await row(user, 'Lunch').boundingBox()).height;
  await choose(user, button(listBar(user), 'Filter'), 'Compact list');
  await becomes(height, user.isPhone ? 56 : 42);
  await inspect(user, 'mail-compact');
  await choose(user, button(listBar(user), 'Filter'), 'Compact list');
  await becomes(height, user.isPhone ? 82 : 72);
}

/** Each step must show its result while the server answers nothing. */
async function needsNoAnswer(user, ids) {
  const { page } = user;
  const { keyboard } = page;
  await user.press(row(user, 'Lunch').getByRole('checkbox'));
  await keyboard.press('e');
  await filed(user, ids.slice(0, 1), ['archive']);
  // The list has followed the server when it shows a later change.
  await user.call('Email/set', { update: { [ids[3]]: { 'keywords/$flagged': true } } });
  await row(user, 'Agenda').locator('[aria-pressed=true]').waitFor();
  await createFolder(user, 'Sent memos');
  await page.locator('.folder-name', { hasText: 'Sent memos' }).waitFor({ state: 'attached' });
  await settled(page);

  let release;
  const released = new Promise((resolve) => { release = resolve; });
  await page.route('**/jmap/api', (route) => released.then(() => route.continue()));
  await keyboard.press('z');
  await listed(user, INBOX);
  await user.press(row(user, 'Lunch'));
  await page.locator('.mail-outline, .conversation', { hasText: 'Lunch' }).waitFor();
  await keyboard.press('j');
  await page.locator('.mail-outline, .conversation', { hasText: 'Budget' }).waitFor();
  await keyboard.press('#');
  await listed(user, ['Lunch', 'Agenda']);
  await keyboard.press('z');
  await listed(user, INBOX);
  await keyboard.type('vsent memos\n');
  await listed(user, ['Lunch', 'Re: Budget']);
  await keyboard.type('/be mute!');
  assert.equal(await page.getByRole('combobox', { name: 'Search mail' }).inputValue(), 'be mute!');
  release();
  await filed(user, ids, ['inbox', 'inbox', 'inbox', 'Sent memos']);
  await user.open('#/mail/inbox');
  await listed(user, ['Lunch', 'Re: Budget']);
}

async function mutes(user, [, answer, question]) {
  await user.press(row(user, 'Budget'));
  if (user.isPhone) await choose(user, button(readingBar(user), 'More actions for the conversation'), 'Mute');
  else await user.page.keyboard.press('m');
  await toast(user, 'Conversation muted').waitFor();
  await filed(user, [answer, question], ['archive', 'archive']);
  await user.open('#/mail/search?q=is:muted');
  await row(user, 'Budget').getByRole('img', { name: 'Muted' }).waitFor();
  await user.press(row(user, 'Budget'));
  await user.page.locator('.conversation').waitFor();
  await inspect(user, 'mail-muted');
  await user.page.keyboard.press('b');
  await inspect(user, 'snooze-dialog');
  await user.press(button(user.page.getByRole('dialog'), 'Cancel'));
  await user.page.keyboard.press('m');
  for (const id of [answer, question]) await marked(user, id, ['$seen']);
}

await mainlyOn('desktop', async (user) => {
  await keepToasts(user);
  const ids = await fill(user);
  await user.open('#/mail/inbox');
  await listed(user, INBOX);
  await sorts(user, ids);
  await isCompact(user);
  if (!user.isPhone) await needsNoAnswer(user, ids);
  await mutes(user, ids);
});
