// @ts-check
// The forwards, filters and shares that wait for the confirmation of an account's owner.

import { host, t } from './host.js';

/** @typedef {import('./host.js').Paused} Paused */

/** @param {Paused} item */
function what({ kind, name }) {
  if (kind === 'filter' && name === 'Sterna console') return t('Rules, forwarding and out-of-office reply');
  const label = {
    forward: t('Forwarding'),
    filter: t('Sieve script'),
    folder: t('Shared mail'),
    collection: t('Shared calendars or contacts'),
    identity: t('Reply-To and Bcc'),
    device: t('Device without a login'),
    members: t('Members of a group'),
  }[kind];
  return name ? `${label} (${name})` : label;
}

/**
 * A list of what is paused. Only an administrator can delete a forwarding address of the account's settings.
 * @param {string} address
 * @param {boolean} isOwn
 */
export function paused(address, isOwn) {
  const decide = async (/** @type {Paused} */ { id }, /** @type {boolean} */ confirm) => {
    await host.decidePaused(address, { id, confirm });
    element.reload();
  };
  const to = (/** @type {Paused} */ item) => item.to.join(', ');
  const remove = (/** @type {Paused} */ item) => host.confirm({
    title: t('Delete it for good?'), text: what(item), label: t('Delete'), submit: () => decide(item, false),
  });
  const actions = (/** @type {Paused} */ item) => [
    host.button(t('Confirm'), () => host.attempt(() => decide(item, true))),
    !(isOwn && item.kind === 'forward') && item.kind !== 'device' && host.button(t('Delete'), () => remove(item), 'plain danger'),
  ];
  const element = host.table({
    title: t('Paused until confirmed'),
    items: () => host.paused(address),
    columns: [
      { title: t('Name'), value: what, sort: 'name' },
      { title: t('To'), value: to },
      { title: '', cell: actions, kind: 'actions' },
    ],
    filters: [{ name: 'search', label: t('Search'), matches: (item, text) => `${what(item)} ${to(item)}`.toLowerCase().includes(text.toLowerCase()) }],
    sort: 'name',
    buttons: null,
    empty: t('Nothing is paused.'),
  });
  return element;
}
