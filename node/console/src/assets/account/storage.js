// @ts-check
// The stored mail of an account: its size, its folders, a legal hold, the search index and backups.

import { all, call } from '../client.js';
import { h } from '../dom.js';
import { date, number, size } from '../format.js';
import { confirm, dialog } from '../forms.js';
import { t } from '../i18n.js';
import { body, tile } from '../layout.js';
import { list } from '../list.js';
import { href, reloadPage } from '../location.js';
import { attempt, button, card, field, notice } from '../ui.js';

/** The share of the quota from which it is shown as nearly full. */
const NEARLY_FULL = 0.9;

/**
 * Tiles with the used storage and the number of messages, followed by `further` ones.
 * @param {Schema<'AccountDetails'>} account
 * @param {Child} [further]
 */
export function storageTiles({ used_octets: used, quota_octets: quota, messages }, further) {
  const text = quota ? t('of {size}', { size: size(quota) }) : t('No quota');
  const meter = !!quota && h('meter', { min: 0, max: quota, high: quota * NEARLY_FULL, optimum: 0, value: used, 'aria-label': t('Storage') });
  const kind = quota && used >= quota * NEARLY_FULL ? 'warn' : undefined;
  return h('div', { class: 'tiles' },
    tile({ label: t('Storage'), value: size(used), below: [text, meter], kind }), tile({ label: t('Messages'), value: number(messages) }), further);
}

/**
 * A list of the user's own folders that have mail.
 * @param {string} address
 */
export function folders(address) {
  return list({
    title: t('Folders'),
    items: async () => (await all('GET /accounts/{address}/search', { path: { address } })).filter((one) => one.messages),
    columns: [
      { title: t('Folder'), value: (one) => one.mailbox, sort: 'folder' },
      { title: t('Messages'), value: (one) => one.messages, cell: (one) => number(one.messages), sort: 'messages', isDescending: true, kind: 'number right' },
    ],
    sort: '-messages',
    empty: t('All folders are empty.'),
  });
}

/**
 * A button that releases one legal hold.
 * @param {string} address
 * @param {string} name
 */
export function releaseHold(address, name) {
  return button(t('Release the hold'), () => confirm({
    title: t('Release the legal hold?'),
    text: `${address}: ${name}. ${t('Deleted mail that only the hold has kept is then removed permanently.')}`,
    label: t('Release the hold'),
    submit: () => call('DELETE /accounts/{address}/hold', { path: { address }, query: { name } }).then(reloadPage),
  }), 'plain danger');
}

/**
 * A card with the legal holds of an account.
 * @param {string} address
 * @param {boolean} mayChange
 */
export async function legalHold(address, mayChange) {
  const path = { address };
  const { holds = [] } = await call('GET /accounts/{address}/hold', { path });
  const begin = () => dialog({
    title: t('Legal hold'),
    content: field(t('Reason'), h('input', { name: 'reason', required: true }), t('Neither the user nor administrators of domains see it.')),
    label: t('Begin the hold'),
    submit: (given) => call('PUT /accounts/{address}/hold', { path, body: { reason: given.reason } }).then(reloadPage),
  });
  return card(t('Legal hold'), body(
    holds.filter((hold) => !hold.released).map(({ name, created }) => h('p', { class: 'message warn' },
      t('On hold since {date}: {reason}', { date: date(created), reason: name }), ' ', mayChange && releaseHold(address, name))),
    h('p', { class: 'muted' }, t('Under a hold, deleted mail is kept without a time limit, and the account cannot be deleted.')),
    h('div', { class: 'row' }, mayChange && button(t('Put under a legal hold'), begin),
      holds.length > 0 && h('a', { href: href(['holds'], { search: address }) }, t('Legal holds')))));
}

/** @param {string} address */
export function searchIndex(address) {
  const rebuild = () => attempt(async () => {
    await call('POST /accounts/{address}/search/rebuild', { path: { address } });
    notice(t('The index is rebuilt in the background.'));
  });
  return card(t('Search index'), body(
    h('p', { class: 'muted' }, t('Rebuild the index if searches miss messages. Searches keep working meanwhile.')),
    h('div', {}, button(t('Rebuild the index'), rebuild))));
}

/** @param {string} address */
export function backupLink(address) {
  return card(t('Backups'), body(
    h('p', { class: 'muted' }, t('Mail that was deleted more than 14 days ago is only in backups.')),
    h('div', {}, h('a', { class: 'button', href: href(['backups'], { account: address }) }, t('Restore from a backup')))));
}
