// Snoozing a conversation, and its return to the top of the inbox.

import { inspect, mainlyOn } from './harness.mjs';
import { button, dated, filed, keepToasts, listed, marked, readingBar, row, undo } from './mail_page.mjs';

const keywordsOf = async (user, id) => Object.keys((await user.call('Email/get', { ids: [id], properties: ['keywords'] })).list[0].keywords);

await mainlyOn('phone', async (user) => {
  const { page } = user;
  const dialog = page.getByRole('dialog', { name: 'Snooze until' });
  await keepToasts(user);
  const [, offer] = await user.store(dated([{ subject: 'Lunch' }, { subject: 'Offer' }]), { keywords: { $seen: true } });
  await user.open('#/mail/inbox');
  await user.press(row(user, 'Offer'));
  await user.press(button(readingBar(user), 'Snooze'));
  await inspect(user, 'snooze-dialog');
  await user.press(dialog.getByRole('button', { name: /^Tomorrow/ }));
  await filed(user, [offer], ['snoozed']);
  await undo(user, 'Snoozed until');
  await filed(user, [offer], ['inbox']);
  await marked(user, offer, ['$seen']);

  await user.open('#/mail/inbox');
  await user.press(row(user, 'Offer'));
  await page.keyboard.press('b');
  await user.press(dialog.getByRole('button', { name: /^Next week/ }));
  await filed(user, [offer], ['snoozed']);
  await user.open('#/mail/snoozed');
  await row(user, 'Offer').locator('.mail-snooze', { hasText: /Mon.*8:00/ }).waitFor();
  await inspect(user, 'snoozed');

  // Its time comes.
  await user.open('#/mail/inbox');
  const year = (await keywordsOf(user, offer)).find((keyword) => keyword.startsWith('$snooze-year'));
  await user.call('Email/set', { update: { [offer]: { [`keywords/${year}`]: null, 'keywords/$snooze-year-2020': true } } });
  await listed(user, ['Offer', 'Lunch']);
  await page.locator('.mail-row.unread', { hasText: 'Back from snooze' }).waitFor();
  await inspect(user, 'snooze-returned');
  await user.press(row(user, 'Offer'));
  await marked(user, offer, ['$new', '$seen']);
  await user.open('#/mail/archive');
  await marked(user, offer, ['$seen']);
  await user.open('#/mail/inbox');
  await listed(user, ['Lunch', 'Offer']);
});
