// @ts-check
// A domain's rule as the line of text that the API has (`storage/directory/src/mail_rule.rs`), and in words.

import { t } from '../../i18n.js';

/**
 * The parts of a rule. `values` are senders or file types, separated by spaces, or the text in the field `header`.
 * @typedef {{action: string, test: string, header: string, values: string}} Parts
 */

/** @returns {Record<string, string>} */
export const actionNames = () => ({
  junk: t('Move to Junk'), quarantine: t('Put into quarantine'), refuse: t('Refuse'), accept: t('Never treat as junk'),
});

/**
 * Splits a rule that the server has written. Returns `undefined` for a kind of rule from a later release.
 * @param {string} text
 * @returns {Parts | undefined}
 */
export function partsOf(text) {
  const [, action, test, rest] = /^(accept|junk|quarantine|refuse) (sender|attachment|header) (.+)$/s.exec(text) ?? [];
  if (!action) return undefined;
  if (test !== 'header') return { action, test, header: '', values: rest };
  const [header, ...pieces] = rest.split(': ');
  return { action, test, header, values: pieces.join(': ') };
}

/**
 * Joins the parts. It also reads lists with commas, and the usual spellings `*.exe`, `exe` and `*@example.org`.
 * @param {Parts} parts
 */
export function textOf({ action, test, header, values }) {
  if (test === 'header') return `${action} header ${header.replace(/:$/, '')}${values && `: ${values}`}`;
  const spelled = (/** @type {string} */ word) =>
    (test === 'sender' ? word.replace(/^(\*?@|\*\.)/, '') : word.replace(/^(\*?\.)?(?=[^/]+$)/, '.'));
  return [action, test, ...values.split(/;?[ \t\n,]+|;$/).filter(Boolean).map(spelled)].join(' ');
}

/**
 * @param {string} text
 * @returns {import('../../shared/rule_list.js').Words}
 */
export function inWords(text) {
  const parts = partsOf(text);
  if (!parts) return { name: text };
  const { action, test, header, values } = parts;
  const names = values.replaceAll(' ', ', ');
  /** @type {Record<string, string>} */
  const conditions = {
    sender: t('Mail from {names}', { names }),
    attachment: t('Attachments of type {names}', { names }),
    header: values ? `${header} ${t('contains')} “${values}”` : t('Mail with the header field {name}', { name: header }),
  };
  return { name: conditions[test], actions: actionNames()[action] };
}
