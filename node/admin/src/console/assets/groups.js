// Lists the groups of a domain, or the groups that an account owns.

import { get, path, post } from './api.js';
import { fill, h } from './dom.js';
import { number } from './format.js';
import { t } from './i18n.js';
import { readable } from './names.js';
import { dialog } from './forms.js';
import { button, card, changed, checkbox, field, pages, searchTitle, table } from './ui.js';

const link = (group) => h('a', { href: `#/${path(['groups', group.address])}` }, readable(group.address));
const columns = () => [
  [t('Address'), (group) => [link(group), group.name && h('span', { class: 'sub' }, group.name)]],
  [t('Kind'), (group) => (group.list ? t('Mailing list') : t('Group'))],
  [t('Members'), (group) => number(group.members), 'number'],
];

/** A card with the groups of a domain. */
export function groupsOfDomain(domain, session) {
  let search = '';
  const list = () => pages({
    load: (after) => get(path(['domains', domain, 'groups'], { search, after })),
    show: (items) => table(columns(), items, t('Groups')),
    empty: search ? t('Nothing matches.') : t('No groups yet. A group is an address with members, who can be local or external.'),
  });
  const content = h('div', {}, list());
  const create = () => dialog({
    title: t('Create a group'),
    content: [
      field(t('Address'), h('input', { name: 'address', required: true, placeholder: `team@${domain}` })),
      field(t('Owners'), h('textarea', { name: 'owners', required: true, rows: 2, value: session.address }), t('One address on each line')),
      checkbox(t('Mailing list: members can unsubscribe'), 'list', false),
    ],
    submit: async (given) => {
      const made = await post('groups', { address: given.address, list: given.list, owners: given.owners.split(/[\s,]+/).filter(Boolean) });
      changed(t('Saved.'), made);
      fill(content, list());
    },
    label: t('Create'),
  });
  const find = (text) => {
    search = text;
    fill(content, list());
  };
  return card(searchTitle(t('Groups'), find, button(t('Create'), create, 'plain')), content);
}

/** A card with the groups that an account owns. */
export function groupsOfOwner(address) {
  return card(t('My groups'), pages({
    load: (after) => get(path(['accounts', address, 'groups'], { after })),
    show: (items) => table(columns(), items, t('My groups')),
    empty: t('You own no group.'),
  }));
}
