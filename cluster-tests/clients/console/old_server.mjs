// Accounts, aliases and groups in a domain that still relays its mail to an old server.

import assert from 'node:assert/strict';

import { inspect, logIn, noticeAfter, settled, visit, withBrowser } from './browser.mjs';
import { ann, createPeople } from './company.mjs';
import { api } from './server.mjs';

const MOVING = 'moving.test';
const STAYS = 'Still on the old server: relay its mail there';

const press = (scope, name) => scope.getByRole('button', { name, exact: true }).click();
const isOnOldServer = async (name) => (await api('GET', `/accounts/${name}@${MOVING}`)).on_old_server;

/** Opens a dialog for a new address, and enters it. */
async function begin(page, list, label, name) {
  await visit(page, `#/${list}`);
  await press(page, label);
  await page.locator('dialog [name=address]').fill(`${name}@${MOVING}`);
  await page.keyboard.press('Tab');
  await settled(page);
  if (list !== 'accounts') return;
  await page.getByLabel(STAYS).waitFor();
  await page.getByLabel('First password').selectOption('none');
}

async function create(page) {
  await press(page.locator('dialog'), 'Create');
  await page.locator('dialog').waitFor({ state: 'detached' });
  await settled(page);
}

async function expectWarning(page) {
  await page.getByText('The old server gets the mail of this address today.').waitFor();
  await press(page.locator('dialog'), 'Create');
  await page.getByText('Nothing is created yet.').waitFor();
}

await createPeople({ staff: 2 });
await api('POST', '/domains', { name: MOVING });
await api('PATCH', `/domains/${MOVING}`, { relay_to: 'old.elsewhere.test', new_accounts_here: true });
await api('PATCH', `/domains/${MOVING}/recipients`, { add: ['eve', 'fay', 'gus', 'info'].map((name) => `${name}@${MOVING}`) });
await withBrowser(async (page) => {
  await logIn(page, ann);
  await begin(page, 'accounts', 'Create an account', 'eve');
  await expectWarning(page);
  await assert.rejects(isOnOldServer('eve'), { status: 404 });
  await inspect(page, 'relayed-address');
  await page.getByLabel(STAYS).check();
  await create(page);
  await page.locator('tbody tr', { hasText: `eve@${MOVING}` }).getByText('On the old server').waitFor();

  await begin(page, 'accounts', 'Create an account', 'fay');
  await expectWarning(page);
  await create(page);
  // This address is not relayed, so it needs no warning.
  await begin(page, 'accounts', 'Create an account', 'new');
  await create(page);

  await visit(page, `#/domains/${MOVING}?tab=relay`);
  await page.getByLabel('New accounts start on the old server').check();
  await noticeAfter(page, () => press(page, 'Save'));
  await begin(page, 'accounts', 'Create an account', 'gus');
  await create(page);
  assert.deepEqual(await Promise.all(['eve', 'fay', 'new', 'gus'].map(isOnOldServer)), [true, false, false, true]);
  await visit(page, '#/domains');
  await page.locator('tbody tr', { hasText: MOVING }).getByText('New accounts start on the old server').waitFor();

  await visit(page, `#/accounts/eve@${MOVING}`);
  await page.getByLabel(STAYS).uncheck();
  await noticeAfter(page, () => press(page, 'Save'));
  assert.equal(await isOnOldServer('eve'), false);

  await begin(page, 'groups', 'Create a group', 'info');
  await expectWarning(page);
  await press(page.locator('dialog'), 'Cancel');
  await begin(page, 'aliases', 'Create an alias', 'info');
  await page.locator('dialog [name=targets]').fill(ann);
  await expectWarning(page);
  await create(page);
  assert.deepEqual((await api('GET', `/aliases/info@${MOVING}`)).targets, [ann]);
});
