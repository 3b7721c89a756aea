// @ts-check
// The names of the parts of a rule, and a rule in words.

import { host, t } from './host.js';

/** @typedef {import('./host.js').Rule} Rule */

/** @returns {Record<import('./host.js').RuleField, string>} */
export const fieldNames = () => ({
  from: t('Address of the sender'),
  to: t('To'),
  to_or_cc: t('To or Cc'),
  subject: t('Subject'),
  body: t('Text'),
  list: t('Mailing list'),
  header: t('Header field'),
  size: t('Size'),
});

/** @returns {Record<import('./host.js').Comparison, string>} */
export const comparisonNames = () => ({
  contains: t('contains'),
  not_contains: t('does not contain'),
  is: t('is'),
  is_not: t('is not'),
  begins_with: t('begins with'),
  ends_with: t('ends with'),
  over: t('is over'),
  under: t('is under'),
});

/** @returns {Record<import('./host.js').ActionKind, string>} */
export const actionNames = () => ({
  move: t('Move to a folder'),
  copy: t('Copy to a folder'),
  mark_read: t('Mark as read'),
  flag: t('Flag'),
  forward: t('Forward a copy to'),
  discard: t('Discard'),
  reject: t('Reject with a reason'),
  stop: t('Skip the following rules'),
});

/** @param {Rule} rule */
export function conditionsInWords({ conditions, any }) {
  const parts = conditions.map(({ field, header, comparison, value = '', octets }) =>
    `${header ?? fieldNames()[field]} ${comparisonNames()[comparison]} ${field === 'size' ? host.size(octets ?? 0) : `“${value}”`}`);
  return parts.join(` ${any ? t('or') : t('and')} `) || t('All mail');
}

/** @param {Rule} rule */
export function actionsInWords({ actions }) {
  const sorted = actions.toSorted((one, other) => Number(one.kind === 'stop') - Number(other.kind === 'stop'));
  return sorted.map(({ kind, value }) => (value ? `${actionNames()[kind]}: ${value}` : actionNames()[kind])).join(' · ');
}
