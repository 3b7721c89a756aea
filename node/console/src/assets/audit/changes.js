// @ts-check
// Entries of the audit log.

import { call, unless } from '../client.js';
import { h } from '../dom.js';
import { size, time } from '../format.js';
import { section, t } from '../i18n.js';
import { facts } from '../layout.js';
import { readable } from '../names.js';
import { badge, card, pages } from '../ui.js';

/** @typedef {Schema<'AuditView'>} Entry */

/** @param {Entry} entry */
export function actionOf({ summary }) {
  return section('actions')[summary] || summary;
}

/**
 * Returns what was done, and to what.
 * @param {Entry} entry
 */
export function described(entry) {
  const names = entry.objects.map(readable).join(', ');
  const isPreview = entry.changes.some((change) => /^\??dry_run$/.test(change.field) && change.new === 'true');
  return h('span', { class: 'break' }, actionOf(entry), names && [': ', h('strong', {}, names)],
    isPreview && [' ', badge(t('Preview'))], entry.mail_access && [' ', badge(t('Access to mail'), 'warn')]);
}

/** Returns the labels of the actors that are no accounts. */
export function otherActors() {
  return new Map([['admin token', t('Admin token')], ['server', t('Server')]]);
}

/** @param {{actor: string}} entry */
export function actorOf({ actor }) {
  return otherActors().get(actor) ?? readable(actor);
}

/**
 * Returns a recorded value as the page shows it.
 * @param {string} name
 * @param {string | null | undefined} value
 */
function shown(name, value) {
  if (!value || value === '[]') return '–';
  return name.endsWith('octets') && /^\d+$/.test(value) ? size(Number(value)) : value;
}

/**
 * Returns the old and new values of an entry, and its client.
 * @param {Entry} entry
 */
export function details({ changes, client, program }) {
  /** @type {(change: Entry['changes'][0]) => [string, Child]} */
  const row = ({ field, old, new: present }) => {
    const name = field.replace(/^[?{]|}$/g, '');
    const label = section('fields')[name] || name.replace(/_octets$/, '').replaceAll('_', ' ');
    // Parameters of the request, such as `?account` and `{to}`, have no old value.
    return [label, name === field ? `${shown(name, old)} → ${shown(name, present)}` : shown(name, present)];
  };
  return facts([...changes.map(row), [t('Client'), `${client} ${program}`]]);
}

/**
 * Returns a card that shows when other people have changed an account or opened its mail.
 * @param {string} address
 */
export function changesByOthers(address) {
  const load = async (/** @type {string | undefined} */ after) => {
    const page = await unless(call('GET /audit', { query: { object: address, kind: 'changes', after } }), 400);
    if (!page) throw new Error(t('This server keeps no log of changes.'));
    // Deletions and moves in shared folders are the work of colleagues.
    return { ...page, items: page.items.filter((entry) => entry.actor !== address && !/^(delete|move) /.test(entry.action)) };
  };
  const row = (/** @type {Entry} */ entry) => h('details', { class: 'message-row' },
    h('summary', {}, h('span', { class: 'muted' }, time(entry.at)), described(entry), h('span', { class: 'break small' }, actorOf(entry))),
    h('div', { class: 'body small' }, details(entry)));
  const show = (/** @type {Entry[]} */ items) => items.map(row);
  return card(t('What administrators have done'), pages({ load, show, empty: t('No administrator has changed or opened this account.') }));
}
