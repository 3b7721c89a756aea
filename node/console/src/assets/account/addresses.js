// @ts-check
// The aliases that lead to an account, and the groups that it owns.

import { call } from '../client.js';
import { h } from '../dom.js';
import { date, number } from '../format.js';
import { confirm, dialog } from '../forms.js';
import { t } from '../i18n.js';
import { list } from '../list.js';
import { href, reloadPage } from '../location.js';
import { readable } from '../names.js';
import { button, changed, choice, copy, field } from '../ui.js';

/** @typedef {{address: string, targets?: string[], personal?: boolean, expires?: number | null}} Alias */

/**
 * @param {string} address
 * @param {number} allowed
 */
function createAlias(address, allowed) {
  const start = h('input', { name: 'name', pattern: '[A-Za-z0-9]{0,32}', placeholder: 'shop', autocapitalize: 'none' });
  dialog({
    title: t('Create an alias'),
    content: [
      h('p', {}, t('An extra address for one shop or list. Each account can have up to {count}.', { count: allowed })),
      field(t('Begins with'), start, t('Letters and digits. A random part follows.')),
      field(t('Expires'), choice('days', [['', t('No limit')], ...[1, 7, 30, 365].map((days) => [days, date(Date.now() + days * 86_400_000)])])),
    ],
    label: t('Create'),
    submit: async ({ name, days }) => {
      const made = await call('POST /accounts/{address}/personal-aliases', { path: { address }, body: { name, days: Number(days) || null } });
      changed(t('{name} is created.', { name: made.address }), made);
      reloadPage();
    },
  });
}

/**
 * @param {string} address
 * @param {string} alias
 */
function deleteAlias(address, alias) {
  confirm({
    title: t('Delete {name}?', { name: alias }),
    text: t('Mail to this address is refused from now on.'),
    label: t('Delete the alias'),
    submit: async () => {
      const reply = await call('DELETE /accounts/{address}/personal-aliases/{alias}', { path: { address, alias } });
      changed(t('{name} is deleted.', { name: alias }), reply);
      reloadPage();
    },
  });
}

/**
 * @param {string} address
 * @param {boolean} mayChange
 */
async function aliases(address, mayChange) {
  const path = { address };
  const own = await call('GET /accounts/{address}/personal-aliases', { path });
  const kind = (/** @type {Alias} */ { personal, expires, targets = [] }) => {
    if (personal) return expires ? t('Personal, until {date}', { date: date(expires) }) : t('Personal');
    const others = targets.filter((target) => target !== address).map(readable).join(', ');
    return others && t('also to {names}', { names: others });
  };
  /** @type {import('../list_source.js').Load<Alias>} */
  const load = async (_, { after }) => {
    const { items, next } = await call('GET /accounts/{address}/aliases', { path, query: { after } });
    const others = items.filter((alias) => !own.items.some((one) => one.address === alias.address));
    return { items: [...(after ? [] : own.items.map((alias) => ({ ...alias, personal: true }))), ...others], next };
  };
  const actions = (/** @type {Alias} */ alias) => [
    button(t('Copy'), () => copy(alias.address), 'plain'),
    alias.personal && mayChange && button(t('Delete'), () => deleteAlias(address, alias.address), 'plain danger'),
  ];
  return list({
    title: t('Aliases'),
    load,
    columns: [
      { title: t('Address'), cell: (alias) => [h('span', { class: 'break' }, readable(alias.address)), h('span', { class: 'sub' }, kind(alias))] },
      { title: '', cell: actions, kind: 'actions' },
    ],
    buttons: mayChange && own.allowed > 0 && button(t('Create an alias'), () => createAlias(address, own.allowed), 'plain'),
    empty: t('No alias leads here.'),
  });
}

/** @param {string} address */
function ownedGroups(address) {
  const link = (/** @type {Schema<'AddressGroupView'>} */ group) =>
    [h('a', { class: 'break', href: href(['groups', group.address]) }, readable(group.address)), h('span', { class: 'sub' }, group.name)];
  return list({
    title: t('Owned groups'),
    load: (_, { after }) => call('GET /accounts/{address}/groups', { path: { address }, query: { after } }),
    columns: [
      { title: t('Address'), cell: link },
      { title: t('Kind'), cell: (group) => (group.list ? t('Mailing list') : t('Group')) },
      { title: t('Members'), cell: (group) => number(group.members), kind: 'number right' },
    ],
    empty: t('This account owns no group.'),
  });
}

/**
 * The tab with aliases and groups.
 * @param {string} address
 * @param {boolean} mayChange
 */
export async function addresses(address, mayChange) {
  return h('div', { class: 'columns' }, await aliases(address, mayChange), ownedGroups(address));
}
