// @ts-check
// Replies of mail servers, and the reasons of the spam filter, in plain words.

import { t } from '../i18n.js';

/**
 * Returns a failure's text with its enhanced status code. A reply of another server has the code already.
 * @param {string | undefined} status
 * @param {string | undefined} text
 */
export function withStatus(status, text = '') {
  return !status || text.includes(status) ? text : `${status} ${text}`;
}

/**
 * Returns what the enhanced status code in a reply means (RFC 3463), if it is a common one.
 * @param {string} reply
 */
export function meaningOf(reply) {
  if (/gr[ae]ylist/i.test(reply)) return t('Greylisting: the first attempt is always deferred.');
  if (/relaying denied/i.test(reply)) return t('The server does not take mail for this domain.');
  const noDomain = t('The domain of the recipient does not exist, or takes no mail.');
  const tooLarge = t('The message is too large.');
  const unconfirmed = t('SPF, DKIM or DMARC does not confirm the sender.');
  const noConnection = t('The server of the recipient cannot be reached.');
  return new Map([
    ['1.1', t('The address does not exist.')],
    ['1.2', noDomain],
    ['1.10', noDomain],
    ['2.1', t('The mailbox is disabled.')],
    ['2.2', t('The mailbox is full.')],
    ['2.3', tooLarge],
    ['3.4', tooLarge],
    ['4.1', noConnection],
    ['4.2', noConnection],
    ['4.3', t('The lookup in DNS has failed.')],
    ['4.4', t('DNS names no server for the recipient.')],
    ['4.6', t('The message is in a loop.')],
    ['4.7', t('All attempts have failed.')],
    ['7.1', t('A rule or the spam filter of the receiving server has stopped it.')],
    ['7.23', unconfirmed],
    ['7.26', unconfirmed],
  ]).get(/(?<![\d.])[45]\.(\d{1,3}\.\d{1,3})(?![\d.])/.exec(reply)?.[1] ?? '');
}

/**
 * Returns the meaning of a reason of the spam filter with its code, or else the code alone.
 * @param {string} code
 */
export function junkReason(code) {
  const meaning = junkMeaning(code);
  return meaning ? `${meaning} (${code})` : code;
}

/**
 * Returns the meaning of a reason of the spam filter, if it is a known one.
 * @param {string} code
 */
export function junkMeaning(code) {
  /** @type {[RegExp, string][]} */
  const reasons = [
    [/^(dmarc-|spf-|own-domain|from-invalid)/, t('SPF, DKIM or DMARC does not confirm the sender.')],
    [/^no-sender-domain/, t('The domain of the sender does not exist, or accepts no mail.')],
    [/^backscatter-/, t('It is held instead of refused, so that the gateway sends no bounce.')],
    [/reverse-dns/, t('The sending server has no valid name in DNS.')],
    [/^(dnsbl|dbl)-/, t('The sending server or a link is on a block list.')],
    [/^attachment-rule-executable/, t('The domain holds back executable attachments.')],
    [/^attachment-rule-/, t('A rule of the domain matches an attachment.')],
    [/-rule-/, t('A rule of the domain matches.')],
    [/^(colleague-name|company-name|brand-name|lookalike-domain|link-|reply-|password-form)/, t('It has a sign of phishing.')],
    [/^(active-|archived-|closed-archive|disk-image|macro-|disguised-)/, t('It has a sign of phishing.')],
    [/^blocked-sender/, t('The recipient has blocked the sender.')],
    [/^junk-/, t('The sender has sent junk before.')],
    [/^classifier|^suspect-wording|-spam$|^milter-/, t('Its content resembles junk.')],
    [/^(malware|clamd-)/, t('The virus scanner has found something.')],
  ];
  return reasons.find(([pattern]) => pattern.test(code))?.[1];
}
