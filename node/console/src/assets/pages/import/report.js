// @ts-check
// The parts that show how the server has read a file, and what the import does with it.

import { h } from '../../dom.js';
import { number, size } from '../../format.js';
import { t } from '../../i18n.js';
import { body, tile } from '../../layout.js';
import { list } from '../../list.js';
import { serverText } from '../../server_text.js';
import { badge, card, cardTitle, table } from '../../ui.js';

/** @typedef {Schema<'FileImportView'>} View */

/**
 * The numbers of new, existing and rejected entries.
 * @param {View} view
 * @param {string} kind
 * @param {string} madeLabel
 */
export function totals({ made, existed, refused, aliases_made: aliases }, kind, madeLabel) {
  return h('div', { class: 'tiles' },
    tile({ label: madeLabel, value: number(made), below: kind === 'accounts' && aliases > 0 && t('Further addresses: {count}', { count: number(aliases) }) }),
    tile({ label: t('Exist already'), value: number(existed), below: existed > 0 && t('They stay as they are') }),
    tile({ label: t('Rejected'), value: number(refused), kind: refused ? 'bad' : undefined, below: refused > 0 && t('They are left out') }));
}

/**
 * The warnings, and the rejected lines with their reasons.
 * @param {View} view
 */
export function problems({ warnings, refused, refused_lines: lines }) {
  /** @type {import('../../list.js').Column<Schema<'RefusedLineView'>>[]} */
  const shown = [{ title: t('Line'), value: (one) => one.line, kind: 'number' }, { title: t('Reason'), value: (one) => serverText(one.message), kind: 'break' }];
  const title = refused > lines.length ? t('The first {count} rejected lines', { count: number(lines.length) }) : t('Rejected lines');
  return [
    warnings.length > 0 && h('div', { class: 'message warn' }, warnings.map((text) => h('p', {}, serverText(text)))),
    refused > 0 && list({ title, columns: shown, items: async () => lines, empty: '' }),
  ];
}

/**
 * The columns of a table, and what each is read as.
 * @param {View} view
 */
export function columns(view) {
  /** @type {Record<string, string>} */
  const roles = {
    address: t('Address'),
    domain: t('Domain'),
    name: t('Name'),
    first_name: t('First name'),
    last_name: t('Last name'),
    password: t('Password'),
    password_hash: t('Password hash'),
    hash_function: t('Hash function'),
    quota: t('Quota'),
    forward: t('Forwarding'),
    aliases: t('Aliases'),
    state: t('State'),
    phone: t('Work phone'),
    mobile: t('Mobile phone'),
    title: t('Job title'),
    department: t('Department'),
  };
  const read = view.columns.flatMap(({ name, read_as: role }) => (role ? [h('li', {}, name, ' → ', h('strong', {}, roles[role] ?? role))] : []));
  const ignored = view.columns.filter((column) => !column.read_as).map((column) => column.name);
  return read.length > 0 && card(t('Columns'), body(h('ul', { class: 'import-columns' }, read),
    ignored.length > 0 && h('p', { class: 'muted break' }, t('Ignored: {columns}', { columns: ignored.join(', ') }))));
}

/**
 * The first valid entries of the file.
 * @param {View} view
 * @param {string} kind
 */
export function firstEntries({ first, format }, kind) {
  const isAccounts = kind === 'accounts';
  /** @type {([string, (entry: Schema<'ImportEntryView'>) => Child, string?] | false)[]} */
  const shown = [
    [t('Address'), (entry) => [entry.address, entry.aliases.length > 0 && h('span', { class: 'sub' }, entry.aliases.join(', '))], 'break'],
    isAccounts && [t('Name'), (entry) => entry.name, 'break'],
    isAccounts && [t('Password'), (entry) => (entry.has_password ? t('From the file') : t('None'))],
    first.some((entry) => entry.quota_octets) && [t('Quota'), (entry) => (entry.quota_octets ? size(entry.quota_octets) : ''), 'number'],
    first.some((entry) => entry.targets.length) && [isAccounts ? t('Forwarding') : t('Targets'), (entry) => entry.targets.join(', '), 'break'],
    [t('State'), (entry) => (entry.exists ? badge(t('Exists')) : [badge(t('New'), 'good'), ' ', entry.suspended && badge(t('Suspended'), 'warn')])],
    [t('Line'), (entry) => entry.line, 'number right'],
  ];
  const title = t('First entries');
  return first.length > 0 && card(cardTitle(title, format && format !== 'table' && badge(format)), table(shown.filter(Boolean), first, title));
}
