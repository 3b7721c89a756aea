// @ts-check
// Backups: whether the last one is good, the list of all, verification and restore.

import { call, follow, unless } from '../client.js';
import { h } from '../dom.js';
import { ago, number, size, time } from '../format.js';
import { dialog, withProgress } from '../forms.js';
import { t } from '../i18n.js';
import { lastBackupState } from '../last_backup.js';
import { head, tile } from '../layout.js';
import { withManualLinks } from '../manual.js';
import { list } from '../list.js';
import { reloadPage, remember } from '../location.js';
import { serverText } from '../server_text.js';
import { attempt, badge, button, card, checkbox, choice, field, notice, table } from '../ui.js';
import { askToVerify } from '../verification.js';

/** @typedef {Schema<'StoredBackupView'>} Backup */

/** @param {Visit} visit */
export async function show({ session, query }) {
  const backups = await unless(call('GET /backups'), 400);
  if (!backups) {
    const text = t('No backups are made. Set backup.store in the configuration: docs/operate/backup.md describes how.');
    return [head(t('Backups')), card(undefined, h('div', { class: 'empty' }, h('p', {}, withManualLinks(text))))];
  }
  const { items, failure, store } = backups;
  const usable = items.filter((backup) => backup.state !== 'damaged' || backup.damaged_objects).reverse();
  const mayRestore = usable.length > 0 && session.role.mail_access;
  if (mayRestore && query.account) {
    remember({ account: '' });
    askToRestore(usable, query.account);
  }
  const actions = [
    mayRestore && button(t('Restore'), () => askToRestore(usable, '')),
    items.length > 0 && button(t('Verify'), verify),
    button(t('Back up now'), () => askToRun(items.length === 0 && Boolean(failure)), 'primary'),
  ];
  const last = items.at(-1);
  return [
    head(t('Backups'), { below: h('p', { class: 'small muted code break' }, serverText(store)), actions }),
    failure && h('p', { class: 'message bad' }, t('The last attempt failed {time}: {reason}', { time: ago(failure.at), reason: serverText(failure.reason) })),
    last && summary(last, backups.last?.state),
    backupList(items),
  ];
}

/**
 * @param {Backup} backup
 * @returns {[string, 'good' | 'warn' | 'bad', string]} name, colour and explanation
 */
function verdict({ state, exact, missing_objects: missing, damaged_objects: damaged }) {
  if (damaged) return [t('Damaged'), 'bad', t('Damaged or missing objects: {count}', { count: number(damaged) })];
  if (state === 'damaged') return [t('Damaged'), 'bad', t('The list of its contents cannot be read.')];
  if (state !== 'good') return [t('Incomplete'), 'warn', t('Objects that were missing or damaged already: {count}', { count: number(missing) })];
  return [t('Good'), 'good', exact ? '' : t('Mail that was moved during the backup may be missing.')];
}

/**
 * @param {Backup} last
 * @param {Schema<'LastBackupState'> | undefined} state as in the overview, which does not read the stored backup
 */
function summary(last, state) {
  const [storedName, storedKind, explanation] = verdict(last);
  const [name, kind] = last.state !== 'damaged' && state && state !== 'missing' ? lastBackupState(state) : [storedName, storedKind];
  return h('div', { class: 'tiles' },
    tile({ label: t('Last backup'), value: name, kind, below: explanation || t('Verify reads it back.') }),
    tile({ label: t('Made'), value: ago(last.at), kind: state === 'late' ? 'bad' : undefined, below: time(last.at) }),
    tile({ label: t('Messages'), value: number(last.messages), below: t('Accounts: {count}', { count: number(last.accounts) }) }),
    tile({ label: t('Size'), value: size(last.octets), below: t('New data: {size}', { size: size(last.written_octets) }) }));
}

/** @param {Backup[]} items */
function backupList(items) {
  /** @type {(title: string, key: 'accounts' | 'messages' | 'octets' | 'written_octets' | 'seconds', format: (value: number) => string) => import('../list.js').Column<Backup>} */
  const figure = (title, key, format) => ({
    title, sort: key, isDescending: true, kind: 'number right', value: (backup) => backup[key], cell: (backup) => format(backup[key]),
  });
  const state = (/** @type {Backup} */ backup) => {
    const [name, kind, explanation] = verdict(backup);
    return [badge(name, kind), explanation && h('span', { class: 'sub' }, explanation)];
  };
  return list({
    title: t('All backups'),
    items: async () => items,
    sort: '-at',
    columns: [
      { title: t('Time'), sort: 'at', isDescending: true, value: ({ at }) => new Date(at).toISOString(), cell: ({ at }) => time(at) },
      { title: t('State'), value: (backup) => backup.state, cell: state },
      figure(t('Accounts'), 'accounts', number),
      figure(t('Messages'), 'messages', number),
      figure(t('Size'), 'octets', size),
      figure(t('New data'), 'written_octets', size),
      figure(t('Seconds'), 'seconds', number),
    ],
    empty: t('No backup has been made yet.'),
  });
}

/** @param {boolean} mayBeNewTarget whether the place is empty after a failure, which a new disk or bucket causes */
function askToRun(mayBeNewTarget) {
  const run = async (/** @type {FormValues} */ query) => {
    const made = await withProgress(t('Back up now'), (report, signal) => follow('POST /backups', { query, signal }, report));
    const [, kind, explanation] = verdict(made);
    notice(`${kind === 'good' ? t('The backup is complete.') : t('The backup is incomplete.')} ${explanation}`);
    reloadPage();
  };
  if (!mayBeNewTarget) {
    attempt(() => run({}));
    return;
  }
  const content = checkbox(t('The place is new, and is meant to be empty'), 'new_target', false);
  dialog({ title: t('Back up now'), content, submit: run, label: t('Start') });
}

function verify() {
  const option = checkbox(t('Quickly: only check that the mail is there, without reading it'), 'quick', false);
  askToVerify(t('Reads all backups, and compares them with their checksums. Backups without a target have no copies of mail, so no mail is checked there.'), option, async (query, signal, report) => {
    const { backups, objects, octets, problem_count: count, problems } = await follow('POST /backups/verify', { query, signal }, report);
    return {
      figures: [[t('Backups'), number(backups)], [t('Objects'), `${number(objects)} (${size(octets)})`]],
      count,
      problems: problems.map((/** @type {Schema<'BackupProblemView'>} */ { at, problem }) => `${time(at)}: ${serverText(problem)}`),
    };
  });
}

/**
 * @param {Backup[]} backups newest first
 * @param {string} address
 */
function askToRestore(backups, address) {
  const content = [
    h('p', {}, t('Adds the messages that the account lacks. Nothing is overwritten. A deleted account is created again.')),
    field(t('Account'), h('input', { name: 'account', value: address, inputmode: 'email', required: true })),
    field(t('Backup'), choice('at', backups.map(({ at }) => [String(at), time(at)]))),
    h('div', { class: 'fields' },
      field(t('Only this folder'), h('input', { name: 'folder' })),
      field(t('Only this Message-ID'), h('input', { name: 'message_id' }))),
    field(t('Restore below this folder'), h('input', { name: 'into' }), t('Then all messages are restored, not only the missing ones.')),
    field(t('Give the mail to'), h('input', { name: 'to', inputmode: 'email' }), t('An account of the same domain. Needed if another account has taken the address.')),
    checkbox(t('Restore the account even if it was erased'), 'skip_erasures', false),
  ];
  const submit = async (/** @type {FormValues} */ { account, at, folder, message_id: id, into, to, skip_erasures: skips }) => {
    const query = { account, at: Number(at), folder, message_id: id, into, to, skip_erasures: Boolean(skips) };
    showRestored(await withProgress(t('Restore'), (report, signal) => follow('POST /backups/restore', { query, signal }, report)));
  };
  dialog({ title: t('Restore from a backup'), content, submit, label: t('Restore') });
}

/** @param {Schema<'RestoredView'>} result */
function showRestored(result) {
  const { restored, mailboxes } = result;
  /** @type {[string, (mailbox: Schema<'RestoredMailboxView'>) => Child, string?][]} */
  const columns = [
    [t('Folder'), (mailbox) => mailbox.name, 'break'],
    [t('Restored'), (mailbox) => number(mailbox.restored), 'number right'],
    [t('Already there'), (mailbox) => number(mailbox.present), 'number right'],
    [t('Unreadable'), ({ unreadable }) => (unreadable ? badge(number(unreadable), 'bad') : '0'), 'number right'],
    [t('Recalled'), ({ recalled }) => number(recalled ?? 0), 'number right'],
  ];
  const content = [
    result.inexact && h('p', {}, t('Mail that was moved during the backup may be missing.')),
    result.account_created && h('p', {}, t('The account was created again.')),
    result.account_suspended && h('p', {}, t('The account is suspended. Before you enable it, check that its user may still use it.')),
    result.password_removed && h('p', {}, t('The account has no password, because the one in the backup was changed or removed since.')),
    result.script_inactive && h('p', {}, t('The mail filter is inactive, because it may have been withdrawn since the backup.')),
    result.holds_and_erasures && h('ul', { lang: 'en' }, result.holds_and_erasures.map((line) => h('li', {}, line))),
    result.left_out && h('p', {}, t('Not restored:')),
    result.left_out && h('ul', { lang: 'en' }, result.left_out.map((what) => h('li', {}, what))),
    table(columns, mailboxes, t('Restored')),
  ];
  dialog({ title: t('Messages restored: {count}', { count: number(restored) }), content });
}
