// Prints the measurements of the webmail beside those of Roundcube. cluster-tests/benches/webmail starts both.

import { password, server } from '../console/server.mjs';
import { ann } from './company.mjs';
import { account } from './jmap.mjs';
import { STERNA, count, time } from './traffic.mjs';

const DELAY_MS = 50;
const QUIET_MS = 1000;
const TIMED_VISITS = 5;

/** PHP's own web server does not compress, as one in front of Roundcube would. */
const ROUNDCUBE = {
  url: server.roundcube,
  row: '#messagelist tr.message',
  isLogin: ({ method, url }) => method === 'POST' && url.includes('_task=login'),
  needsCompression: true,
  async logIn(page) {
    await page.locator('[name=_user]').fill(ann);
    await page.locator('[name=_pass]').fill(password);
    await page.keyboard.press('Enter');
  },
};

async function measure(program) {
  const counted = await count(program, QUIET_MS);
  const visits = [];
  while (visits.length < TIMED_VISITS) visits.push(await time(program, DELAY_MS));
  const summary = (name) => {
    const sorted = visits.map((visit) => visit[name]).sort((one, other) => one - other);
    return `${sorted[Math.floor(TIMED_VISITS / 2)]} (${sorted[0]} to ${sorted.at(-1)})`;
  };
  const kilobytes = (octets) => Math.round(octets / 1000);
  return {
    'round trips from the login to the inbox': counted.inboxTrips,
    'round trips to open a message': counted.messageTrips,
    'first load after the login, kB': kilobytes(counted.firstOctets),
    'the same with the login page, kB': kilobytes(counted.firstOctets + counted.loginOctets),
    'time from the login to the inbox, ms': summary('inboxMs'),
    'time to open a message, ms': summary('messageMs'),
  };
}

/** Returns the size of the inbox. The index of Emails may need minutes to catch up with a fill. */
async function inboxSize() {
  const { request, accountId } = await account(ann);
  for (;;) {
    const [[, query], [, mailboxes]] = await request([['Email/query', { accountId, limit: 1 }, 'a'], ['Mailbox/get', { accountId }, 'b']]);
    if (query.type === 'serverUnavailable' || mailboxes.type === 'serverUnavailable') continue;
    return mailboxes.list.find(({ role }) => role === 'inbox').totalEmails;
  }
}

const messages = await inboxSize();
const ours = await measure(STERNA);
const theirs = await measure(ROUNDCUBE);
console.log(`| ${messages.toLocaleString('en')} messages, ${DELAY_MS} ms of delay | Sterna | Roundcube |\n| --- | --- | --- |`);
for (const [what, value] of Object.entries(ours)) console.log(`| ${what} | ${value} | ${theirs[what]} |`);
