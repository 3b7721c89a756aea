// @ts-check
// The legal holds of all accounts, with their history.

import { releaseHold } from '../account/storage.js';
import { actorOf } from '../audit/changes.js';
import { all } from '../client.js';
import { h } from '../dom.js';
import { time } from '../format.js';
import { t } from '../i18n.js';
import { head } from '../layout.js';
import { list } from '../list.js';
import { href } from '../location.js';
import { readable } from '../names.js';
import { holds } from '../session.js';

/** @typedef {Schema<'AccountHoldView'>} Hold */

/** @type {(title: string, at: (hold: Hold) => number | null | undefined, by: (hold: Hold) => string | null | undefined) => import('../list.js').Column<Hold>} */
const step = (title, at, by) => {
  const text = (/** @type {Hold} */ hold, /** @type {(at: number) => string} */ format) => {
    const [when, actor] = [at(hold), by(hold)];
    return when ? `${format(when)} ${actor ? actorOf({ actor }) : ''}` : '';
  };
  return { title, value: (hold) => text(hold, (when) => new Date(when).toISOString()), cell: (hold) => text(hold, time) };
};

/** @param {Visit} visit */
export function show({ session }) {
  const isLegal = holds(session, 'legal');
  const link = (/** @type {Hold} */ { address }) =>
    h('a', { class: 'break', href: isLegal ? href(['users', address]) : href(['accounts', address], { tab: 'storage' }) }, readable(address));
  return [
    head(t('Legal holds')),
    list({
      title: t('Legal holds'),
      items: () => all('GET /holds', { query: { released: true } }),
      filters: [
        { name: 'search', label: t('Search') },
        { name: 'state', label: t('State'), options: [['', t('All')], ['held', t('In force')]], matches: (hold) => !hold.released },
      ],
      columns: [
        { title: t('Account'), sort: 'address', value: (hold) => hold.address, cell: link },
        { title: t('Name'), sort: 'name', value: (hold) => hold.name },
        step(t('Begun'), (hold) => hold.created, (hold) => hold.created_by),
        step(t('Ended'), (hold) => hold.released, (hold) => hold.released_by),
        (isLegal || session.role.mail_access) ? { title: '', kind: 'actions', cell: (hold) => !hold.released && releaseHold(hold.address, hold.name) } : null,
      ],
      sort: 'name',
      empty: t('No account has had a legal hold.'),
    }),
  ];
}
