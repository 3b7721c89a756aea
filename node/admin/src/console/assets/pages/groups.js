// One group: who may write to it, and its members.

import { get, patch, path, remove } from '../api.js';
import { fill, h } from '../dom.js';
import { date } from '../format.js';
import { t } from '../i18n.js';
import { readable } from '../names.js';
import { confirm, dialog, form } from '../forms.js';
import { head } from '../layout.js';
import { attempt, badge, button, card, cardTitle, changed, choice, field, pages, table } from '../ui.js';

const addresses = (text) => text.split(/[\s,]+/).filter(Boolean);

export async function show({ session, parts }) {
  const [address] = parts;
  const group = await get(path(['groups', address]));
  const isAdmin = session.role.server || session.role.domains.length > 0;
  const domain = address.split('@').at(-1);
  const crumb = isAdmin ? [domain, `#/${path(['domains', domain])}`] : [t('My account'), '#/mine'];
  const below = h('p', { class: 'muted' }, group.list ? t('Mailing list') : t('Group'));
  return [
    head(readable(address), { crumb, below, actions: [button(t('Delete'), () => drop(address, crumb[1]), 'danger')] }),
    h('div', { class: 'columns' }, settings(group), members(group)),
  ];
}

function settings(group) {
  const lines = (name, list) => h('textarea', { name, rows: 3, value: list.join('\n') });
  const senders = [['anyone', t('Everybody')], ['domain', t('Addresses of the domain')], ['members', t('Members')], ['named', t('Only these')]];
  const content = [
    field(t('Name'), h('input', { name: 'name', value: group.name })),
    field(t('Owners'), lines('owners', group.owners), t('Owners manage the group and receive its bounces')),
    field(t('Who may send to the group'), choice('senders', senders, group.senders)),
    field(t('Further senders'), lines('named_senders', group.named_senders), t('One address on each line')),
    field(t('Who may send as the group'), choice('send_as', [['none', t('Nobody')], ['owners', t('Owners')], ['members', t('Members')]], group.send_as)),
  ];
  const submit = async (given) => {
    const change = { ...given, owners: addresses(given.owners), named_senders: addresses(given.named_senders) };
    changed(t('Saved.'), await patch(path(['groups', group.address]), change));
  };
  return card(t('Settings'), form({ content, submit, label: t('Save'), class: 'body' }));
}

function members({ address }) {
  const where = path(['groups', address, 'members']);
  const list = () => pages({
    load: (after) => get(path(['groups', address, 'members'], { after })),
    show: (items) => table([
      [t('Address'), (one) => [h('span', { class: 'break' }, one.address), h('span', { class: 'sub' }, t('added {date}', { date: date(one.added) }))]],
      [t('State'), (one) => (one.suspended ? badge(t('Suspended'), 'bad') : badge(t('Active'), 'good'))],
      ['', (one) => [one.suspended && button(t('Enable'), () => change({ add: [one.address] }), 'plain'), button(t('Remove'), () => change({ remove: [one.address] }), 'plain danger')], 'actions'],
    ], items, t('Members')),
    empty: t('No members yet.'),
  });
  const content = h('div', {}, list());
  const change = (change) => attempt(async () => {
    await patch(where, change);
    fill(content, list());
  });
  const add = () => dialog({
    title: t('Add members'),
    content: field(t('Addresses'), h('textarea', { name: 'add', required: true, rows: 6 }), t('One address on each line')),
    submit: async (given) => {
      const all = addresses(given.add);
      for (let from = 0; from < all.length; from += 500) await patch(where, { add: all.slice(from, from + 500) });
      fill(content, list());
    },
    label: t('Add'),
  });
  return card(cardTitle(t('Members'), button(t('Add members'), add, 'plain')), content);
}

function drop(address, back) {
  confirm({
    title: t('Delete {name}?', { name: address }),
    text: t('Mail to this address is refused from now on.'),
    label: t('Delete the group'),
    submit: async () => {
      changed(t('{name} is deleted.', { name: address }), await remove(path(['groups', address])));
      location.hash = back;
    },
  });
}
