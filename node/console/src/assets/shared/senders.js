// @ts-check
// The senders that an account allows and blocks.

import { h } from '../dom.js';
import { host, t } from './host.js';

/**
 * A list of the allowed and blocked senders.
 * @param {string} address
 */
export function senders(address) {
  const change = async (/** @type {import('./host.js').SendersChange} */ given) => {
    await host.changeSenders(address, given);
    element.reload();
  };
  const adder = (/** @type {'allow' | 'block'} */ name, /** @type {string} */ title, /** @type {string} */ hint) => host.button(title, () => host.dialog({
    title,
    content: host.field(t('Addresses or domains'), h('textarea', { name, rows: 3, required: true, autocapitalize: 'none' }), hint),
    label: t('Add'),
    submit: (given) => change({ [name]: [given[name]] }),
  }));
  const items = async () => {
    const { allowed, blocked } = await host.senders(address);
    return [...allowed.map((sender) => ({ sender, isAllowed: true })), ...blocked.map((sender) => ({ sender, isAllowed: false }))];
  };
  const verdict = (/** @type {{isAllowed: boolean}} */ one) => (one.isAllowed ? t('Allowed') : t('Blocked'));
  const element = host.table({
    title: t('Allowed and blocked senders'),
    items,
    columns: [
      { title: t('Sender'), value: (one) => one.sender, sort: 'sender' },
      { title: t('State'), cell: (one) => host.badge(verdict(one), one.isAllowed ? 'good' : 'bad'), value: verdict, sort: 'state' },
      { title: '', cell: (one) => host.button(t('Remove'), () => host.attempt(() => change({ remove: [one.sender] })), 'plain danger'), kind: 'actions' },
    ],
    filters: [{ name: 'search', label: t('Search'), matches: (one, text) => one.sender.includes(text.toLowerCase()) }],
    sort: 'sender',
    buttons: [
      adder('allow', t('Allow senders'), t('Their mail is never junk, provided that it really comes from them. You can also allow a mailing list or an address that forwards to you.')),
      adder('block', t('Block senders'), t('Their mail goes to the folder Junk.')),
    ],
    empty: t('No sender is allowed or blocked yet.'),
  });
  return element;
}
