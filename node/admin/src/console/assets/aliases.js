// The aliases of an account: aliases that administrators have created, and the account's personal aliases.

import { get, path, post, remove } from './api.js';
import { fill, h } from './dom.js';
import { date } from './format.js';
import { t } from './i18n.js';
import { readable } from './names.js';
import { confirm, dialog } from './forms.js';
import { button, card, cardTitle, changed, choice, copy, field, pages, table } from './ui.js';

/** The address of an alias and, for a personal alias, when it expires. */
export function aliasCell({ address, personal, expires }) {
  const life = expires ? t('Personal, until {date}', { date: date(expires) }) : t('Personal');
  return [h('span', { class: 'break' }, readable(address)), personal && h('span', { class: 'sub' }, life)];
}

/** A card with the aliases of an account. */
export function aliasesOf(address) {
  const own = ['accounts', address, 'personal-aliases'];
  const [content, action] = [h('div'), h('span')];
  const list = () => {
    let personal = [];
    const load = async (after) => {
      const [page, mine] = await Promise.all([get(path(['accounts', address, 'aliases'], { after })), !after && get(path(own))]);
      if (mine) {
        personal = mine.items.map((alias) => ({ ...alias, personal: true }));
        fill(action, mine.allowed > 0 && button(t('Create an alias'), () => create(mine.allowed), 'plain'));
      }
      const others = page.items.filter((alias) => !personal.some((one) => one.address === alias.address));
      return { ...page, items: mine ? [...personal, ...others] : others };
    };
    fill(content, pages({ load, show: (items) => table(columns, items, t('Aliases')), empty: t('No alias leads here.') }));
  };
  const others = (alias) => alias.targets?.filter((target) => target !== address).join(', ');
  const columns = [
    [t('Address'), (alias) => [aliasCell(alias), others(alias) && h('span', { class: 'sub' }, t('also to {names}', { names: others(alias) }))]],
    ['', (alias) => alias.personal && [button(t('Copy'), () => copy(alias.address), 'plain'), button(t('Delete'), () => drop(alias.address), 'plain danger')], 'actions'],
  ];
  const create = (allowed) => dialog({
    title: t('Create an alias'),
    content: [
      h('p', {}, t('An extra address for one shop or list. Each account can have up to {count}.', { count: allowed })),
      field(t('Begins with'), h('input', { name: 'name', pattern: '[A-Za-z0-9]{0,32}', placeholder: 'shop', autocapitalize: 'none' }), t('Letters and digits. A random part follows.')),
      field(t('Expires'), choice('days', [['', t('never')], ...[1, 7, 30, 365].map((days) => [days, date(Date.now() + days * 86_400_000)])])),
    ],
    submit: async ({ name, days }) => {
      const made = await post(path(own), { name, days: days ? Number(days) : null });
      changed(t('{name} is created.', { name: made.address }), made);
      list();
    },
    label: t('Create'),
  });
  const drop = (alias) => confirm({
    title: t('Delete {name}?', { name: alias }),
    text: t('Mail to this address is refused from now on.'),
    label: t('Delete the alias'),
    submit: async () => {
      changed(t('{name} is deleted.', { name: alias }), await remove(path([...own, alias])));
      list();
    },
  });
  list();
  return card(cardTitle(t('Aliases'), action), content);
}
