// Entries of the audit log.

import { get, path } from './api.js';
import { h } from './dom.js';
import { time } from './format.js';
import { t } from './i18n.js';
import { badge, card, pages } from './ui.js';

/** One change, with its old and new values. */
export function change({ at, actor, client, program, summary, objects, changes, mail_access: mailAccess }) {
  const value = ({ field, old, new: now }) => [h('dt', {}, field.replaceAll('_', ' ')), h('dd', { class: 'break' }, `${old ?? '–'} → ${now ?? '–'}`)];
  const what = h('span', { class: 'break' }, [summary, objects.join(', ')].filter(Boolean).join(': '), mailAccess && [' ', badge(t('Access to mail'), 'warn')]);
  return h('details', { class: 'message-row' },
    h('summary', {}, h('span', { class: 'muted' }, time(at)), what, h('span', { class: 'break small' }, actor)),
    h('dl', { class: 'facts small body' }, changes.map(value), h('dt', {}, t('Client')), h('dd', { class: 'break' }, `${client} ${program}`)));
}

/** A card that shows when other people have changed an account or opened its mail. */
export function changesByOthers(address) {
  const load = async (after) => {
    const page = await get(path(['audit'], { object: address, after })).catch((error) => {
      throw error.status === 400 ? new Error(t('This server keeps no log of changes.')) : error;
    });
    return { ...page, items: page.items.filter((one) => one.actor !== address) };
  };
  return card(t('What administrators have done'), pages({ load, show: (items) => items.map(change), empty: t('No administrator has changed or opened this account.') }));
}
