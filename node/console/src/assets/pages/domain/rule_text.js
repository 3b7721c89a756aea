// @ts-check
// A domain's rule as the line of text that the API has (`storage/directory/src/mail_rule.rs`), and in words.

import { t } from '../../i18n.js';

/**
 * `values` are addresses or file types, separated by spaces, or the text in the field `header`.
 * @typedef {{isNegated: boolean, test: string, header: string, values: string}} Condition
 * @typedef {{isTrial: boolean, direction: string, action: string, target: string, conditions: Condition[]}} Parts
 */

const RULE = /^(trial )?(?:(incoming|outgoing|internal) )?(?:(accept|junk|quarantine|refuse)|(copy|redirect) (\S+))(?: (.+))?$/s;
const AND = / and (?=(?:not )?(?:sender|recipient|attachment|header) )/;

/** @returns {Record<string, string>} */
export const directionNames = () => ({ incoming: t('Incoming mail'), outgoing: t('Outgoing mail'), internal: t('Mail within the company') });

/** @returns {Record<string, string>} */
export const actionNames = () => ({
  junk: t('Move to Junk'), quarantine: t('Put into quarantine'), refuse: t('Refuse'), accept: t('Accept, and skip later rules'),
  copy: t('Send a copy'), redirect: t('Redirect'),
});

/**
 * @param {string} text
 * @returns {Condition[]} none if a later release has written it
 */
function conditionOf(text) {
  const [, not, test, rest] = /^(not )?(sender|recipient|attachment|header) (.+)$/s.exec(text) ?? [];
  if (!test) return [];
  const [header, ...pieces] = test === 'header' ? rest.split(': ') : ['', rest];
  return [{ isNegated: Boolean(not), test, header, values: pieces.join(': ') }];
}

/**
 * Splits a rule that the server has written. Returns `undefined` for a kind of rule from a later release.
 * @param {string} text
 * @returns {Parts | undefined}
 */
export function partsOf(text) {
  const [all, trial, direction = 'incoming', verdict, action = verdict, target = '', rest] = RULE.exec(text) ?? [];
  const texts = text.startsWith(`${verdict} header `) ? [rest] : rest?.split(AND) ?? [];
  const conditions = texts.flatMap(conditionOf);
  return all && conditions.length === texts.length ? { isTrial: Boolean(trial), direction, action, target, conditions } : undefined;
}

/**
 * Also reads lists with commas, and the usual spellings `*.exe`, `exe` and `*@example.org`.
 * @param {Condition} condition
 */
function conditionText({ test, header, values }) {
  if (test === 'header') return `header ${header.replace(/:$/, '')}${values && `: ${values}`}`;
  const spelled = (/** @type {string} */ word) =>
    (test === 'attachment' ? word.replace(/^(\*?\.)?(?=[^/]+$)/, '.') : word.replace(/^(\*?@|\*\.)/, ''));
  return [test, ...values.split(/;?[ \t\n,]+|;$/).filter(Boolean).map(spelled)].join(' ');
}

/** @param {Parts} parts */
export function textOf({ isTrial, direction, action, target, conditions }) {
  const texts = conditions.map((one) => `${one.isNegated ? 'not ' : ''}${conditionText(one)}`);
  const isShort = direction === 'incoming' && texts.length === 1;
  return [isTrial && 'trial', !isShort && direction, action, target, texts.join(' and ')].filter(Boolean).join(' ');
}

/** @param {Condition} condition */
function conditionInWords({ isNegated, test, header, values }) {
  const names = values.replaceAll(' ', ', ');
  /** @type {Record<string, string>} */
  const tests = {
    sender: t('Mail from {names}', { names }),
    recipient: t('Mail to {names}', { names }),
    attachment: t('Attachments of type {names}', { names }),
    header: values ? `${header} ${t('contains')} “${values}”` : t('Mail with the header field {name}', { name: header }),
  };
  return isNegated ? t('Except: {condition}', { condition: tests[test] }) : tests[test];
}

/**
 * @param {string} text
 * @returns {import('../../shared/rule_list.js').Words}
 */
export function inWords(text) {
  const parts = partsOf(text);
  if (!parts) return { name: text };
  const { isTrial, direction, action, target, conditions } = parts;
  return {
    name: conditions.map(conditionInWords).join(' · ') || t('Every message'),
    conditions: directionNames()[direction],
    actions: [actionNames()[action], target].filter(Boolean).join(': '),
    note: isTrial && t('Trial: matches only show in the trace'),
  };
}
