// Folders: making and changing them, emptying Trash, and the folders of other accounts.

import assert from 'node:assert/strict';

import { account, accountIdOf, api, asBoth, carol, inspect, support } from './harness.mjs';
import { becomes, button, choose, createFolder, dated, filed, keepToasts, listBar, listed, marked, row, toast, undo } from './mail_page.mjs';

const dialog = ({ page }) => page.locator('dialog[open]:not(.drawer)');
const link = ({ page, address }, name, owner = address) =>
  page.locator(`[data-account="${owner}"] .folder-link`).filter({ has: page.getByText(name, { exact: true }) });

async function showFolders(user) {
  if (user.isPhone) await user.press(button(user.page, 'Open menu'));
}

async function openFolder(user, name, owner) {
  await showFolders(user);
  await user.press(link(user, name, owner));
  await user.page.locator('.mail-title', { hasText: name }).waitFor();
}

const folderAction = (user, item) => choose(user, button(listBar(user), 'Folder actions'), item);

async function enterName(user, name) {
  await dialog(user).getByRole('textbox', { name: 'Name' }).fill(name);
  await user.page.keyboard.press('Enter');
}

function pathsAre(user, expected) {
  return becomes(async () => {
    const { list } = await user.call('Mailbox/get');
    const path = ({ name, parentId }) => (parentId ? `${path(list.find(({ id }) => id === parentId))}/${name}` : name);
    return list.filter(({ role }) => !role).map(path).sort();
  }, expected);
}

async function changesFolders(user) {
  await showFolders(user);
  await user.press(button(user.page, 'New folder'));
  await enterName(user, 'a/b');
  await dialog(user).getByText('cannot contain a slash').waitFor();
  await enterName(user, 'Clients');
  await user.press(link(user, 'Clients'));
  await user.page.locator('.mail-title', { hasText: 'Clients' }).waitFor();
  await folderAction(user, 'New subfolder');
  await enterName(user, 'Acme');
  await pathsAre(user, ['Clients', 'Clients/Acme']);
  await user.store({ subject: 'Order' }, { mailbox: 'Acme' });
  await showFolders(user);
  await link(user, 'Acme').locator('.folder-count', { hasText: '1' }).waitFor();
  await link(user, 'Inbox', carol).waitFor();
  await user.page.getByText(/ of .* used/).waitFor();
  for (const owner of [user.address, carol]) {
    const names = await user.page.locator(`[data-account="${owner}"] .folder-name`).allTextContents();
    assert.deepEqual(names.slice(0, 5), ['Inbox', 'Drafts', 'Sent', 'Archive', 'Junk']);
  }
  await inspect(user, 'mail-folders');
  await user.press(link(user, 'Acme'));
  await listed(user, ['Order']);

  await folderAction(user, 'Rename');
  await enterName(user, 'Apex');
  await user.page.locator('.mail-title', { hasText: 'Apex' }).waitFor();
  await folderAction(user, 'Move folder');
  await user.press(user.page.getByRole('option', { name: 'Top level' }));
  await pathsAre(user, ['Apex', 'Clients']);
  await undo(user, 'Folder moved');
  await pathsAre(user, ['Clients', 'Clients/Apex']);
  await toast(user, 'Folder moved').waitFor({ state: 'detached' });
  await showFolders(user);
  await user.page.locator('.folder-link[title="Clients/Apex"]').waitFor();
  await user.press(link(user, 'Clients'));
  await user.page.locator('.mail-title', { hasText: 'Clients' }).waitFor();
}

async function deletesFolders(user) {
  const remove = async (title) => {
    await showFolders(user);
    await user.press(user.page.locator(`[data-account="${user.address}"] .folder-link[title="${title}"]`));
    await user.page.locator('.mail-title', { hasText: title.split('/').at(-1) }).waitFor();
    await folderAction(user, 'Delete folder');
  };
  await folderAction(user, 'Delete folder');
  await pathsAre(user, ['Trash/Clients', 'Trash/Clients/Apex']);
  await user.page.locator('.mail-title', { hasText: 'Inbox' }).waitFor();
  const second = await createFolder(user, 'Clients');
  await remove('Clients');
  await pathsAre(user, ['Trash/Clients', 'Trash/Clients (2)', 'Trash/Clients/Apex']);
  await user.page.locator('.mail-title', { hasText: 'Inbox' }).waitFor();
  await undo(user, 'Folder moved to Trash');
  await pathsAre(user, ['Clients', 'Trash/Clients', 'Trash/Clients/Apex']);

  // Mail that arrives while the question is open stays.
  await user.call('Mailbox/set', { update: { [second]: { name: 'Late', parentId: await user.mailbox('trash') } } });
  await remove('Trash/Late');
  await dialog(user).getByText('It holds no mail.').waitFor();
  const late = await user.store({ subject: 'Late' }, { mailbox: 'Late' });
  await user.press(button(dialog(user), 'Delete folder'));
  await user.press(button(toast(user, 'The folder could not be deleted.'), 'Dismiss'));
  await filed(user, [late], ['Late']);
  await remove('Trash/Late');
  await dialog(user).getByText('1 message is deleted permanently.').waitFor();
  await user.press(button(dialog(user), 'Delete folder'));
  await pathsAre(user, ['Trash/Clients', 'Trash/Clients/Apex']);
}

async function emptiesTrash(user, ids) {
  await listed(user, ['Offer', 'Old', 'Kept']);
  await folderAction(user, 'Mark all as read');
  for (const id of ids) await marked(user, id, ['$seen']);
  const other = await createFolder(user, 'Other');
  await user.call('Email/set', { update: { [ids[2]]: { [`mailboxIds/${other}`]: true } } });
  for (const subject of ['Old', 'Kept']) await user.press(row(user, subject).getByRole('checkbox'));
  await user.press(button(listBar(user), 'Move'));
  await becomes(() => dialog(user).getByRole('option').filter({ hasText: /Other|Clients/ }).allTextContents(), ['Other']);
  await user.page.keyboard.press('Escape');
  await user.press(button(listBar(user), 'Delete'));
  await filed(user, ids, ['inbox', 'trash', 'Other+trash']);
  await openFolder(user, 'Trash');
  await listed(user, ['Old', 'Kept']);
  await user.press(button(user.page, 'Empty Trash'));
  await dialog(user).getByText('Delete 3 messages permanently?').waitFor();
  await dialog(user).getByText('The 2 folders in it are deleted too.').waitFor();
  await inspect(user, 'mail-empty-trash');
  await user.press(button(dialog(user), 'Delete permanently'));
  await filed(user, ids, ['inbox', '', 'Other']);
  await pathsAre(user, ['Other']);
  await user.page.locator('.mail-empty').waitFor();
  await openFolder(user, 'Inbox');
}

async function movesBetweenAccounts(user, [offer]) {
  const accountId = await accountIdOf(support);
  const inSupport = async () => (await user.call('Email/query', { accountId })).ids.length;
  if (user.isPhone) {
    await user.press(row(user, 'Offer').getByRole('checkbox'));
    await user.press(button(listBar(user), 'Move'));
    await user.press(user.page.getByRole('option', { name: `Inbox ${support}` }));
  } else {
    await row(user, 'Offer').dragTo(link(user, 'Other'));
    await filed(user, [offer], ['Other']);
    await undo(user, 'Conversation moved');
    await row(user, 'Offer').dragTo(link(user, 'Inbox', support));
  }
  await filed(user, [offer], ['']);
  assert.equal(await inSupport(), 1);
  await undo(user, support);
  await listed(user, ['Offer']);
  await filed(user, [offer], ['inbox']);
  await marked(user, offer, ['$seen']);
  await becomes(inSupport, 0);
}

async function respectsRights(user) {
  await openFolder(user, 'Inbox', carol);
  await user.press(row(user, 'For Carol').getByRole('checkbox'));
  for (const name of ['Archive', 'Delete']) assert.ok(await button(listBar(user), name).isDisabled(), name);
  await user.press(button(listBar(user), 'Copy to'));
  await user.press(user.page.getByRole('option', { name: `Other ${user.address}` }));
  await toast(user, 'Message copied to').waitFor();
  await openFolder(user, 'Other');
  await listed(user, ['Kept', 'For Carol']);
  await filed(colleague, [forCarol], ['inbox']);
}

const colleague = await account(carol);
const forCarol = await colleague.store({ subject: 'For Carol', date: Date.now() - 3_600_000 });

await asBoth(async (user) => {
  await keepToasts(user);
  if (user.skipsRepeats) {
    const offer = await user.store({ subject: 'Offer' }, { keywords: { $seen: true } });
    await user.open('#/');
    await listed(user, ['Offer']);
    await openFolder(user, 'Inbox', support);
    await listed(user, []);
    await openFolder(user, 'Inbox');
    return movesBetweenAccounts(user, [offer]);
  }
  await api('PATCH', `/accounts/${user.address}`, { quota_octets: 1e9 });
  await api('PUT', `/accounts/${carol}/shares`, { with: user.address, rights: 'lr' });
  // Deleting has to create Trash again.
  await user.call('Mailbox/set', { destroy: [await user.mailbox('trash')] });
  const ids = await user.store(dated([{ subject: 'Offer' }, { subject: 'Old' }, { subject: 'Kept' }]));
  await user.open('#/');
  for (const task of [changesFolders, deletesFolders, emptiesTrash, movesBetweenAccounts, respectsRights]) await task(user, ids);
});
