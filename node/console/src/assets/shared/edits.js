// @ts-check
// Says what overrides the out-of-office reply, the forwarding and the rules: other programs, or an administrator.

import { h } from '../dom.js';
import { host, t } from './host.js';

/** @typedef {import('./host.js').Account} Account */
/** @typedef {import('./host.js').Filter} Filter */

/**
 * Returns why no mail reaches the scripts of an account, if that is so.
 * @param {Account} account
 */
export function bypassReason({ forward, keep_copy: keepsCopy }) {
  return forward.length > 0 && !keepsCopy && t('An administrator forwards all mail without a copy, so it never reaches this account.');
}

/**
 * Returns a warning, if another program has changed the script.
 * @param {Filter} filter
 */
export function editsWarning({ other_rules: count, other_note: hasNote, overridden }) {
  const sentences = [
    overridden && t('Another program has changed or removed settings that were made here. They are shown as off.'),
    count > 0 && t('Rules of another program in the script Sterna console: {count}. Saving here keeps them.', { count: host.number(count) }),
    hasNote && t('One of them is an out-of-office reply. It is switched off when you switch on the reply here.'),
  ].filter(Boolean);
  return sentences.length > 0 && h('p', { class: 'message warn' }, sentences.join(' '));
}
