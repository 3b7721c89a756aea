// @ts-check
// What other mail systems report about the domains: DMARC results by source, and TLS results by mail host.

import { barChart } from '../chart.js';
import { call } from '../client.js';
import { h } from '../dom.js';
import { domainChoice } from '../domain_choice.js';
import { number } from '../format.js';
import { t } from '../i18n.js';
import { head, tabs, tile } from '../layout.js';
import { list } from '../list.js';
import { href, reloadPage, remember } from '../location.js';
import { card, choice, field } from '../ui.js';

/** Number of bars of a chart. The table has all rows. */
const CHARTED = 12;

/** @typedef {{domain?: string, days: number}} Selection */

/** @param {Visit} visit */
export async function show({ query }) {
  const periods = [['7', t('Last week')], ['30', t('Last 30 days')], ['90', t('Last 90 days')]];
  const days = choice('days', periods, periods.find(([value]) => value === query.days)?.[0] ?? '30');
  const domain = await domainChoice({ value: query.domain, hasAll: true });
  for (const input of [days, domain]) {
    input.addEventListener('change', () => {
      remember({ [input.name]: input.value });
      reloadPage();
    });
  }
  const selection = { domain: domain.value, days: Number(days.value) };
  const actions = h('div', { class: 'filters pair' }, field(t('Domain'), domain), field(t('Period'), days));
  return [
    head(t('Reports'), { below: t('What other mail systems report about your domains.'), actions }),
    await tabs([{ name: 'dmarc', title: 'DMARC', show: () => dmarc(selection) }, { name: 'tls', title: 'TLS', show: () => tls(selection) }], selection),
  ];
}

/** @param {Selection} selection */
function nothingYet({ domain }) {
  const records = h('a', { class: 'button', href: href(domain ? ['domains', domain] : ['domains']) }, t('Show the DNS records'));
  return card(undefined, h('div', { class: 'empty' }, t('No reports yet. They arrive a day after the DNS records are published.'), records));
}

/**
 * Returns tiles with the number of all, and with the part that has failed.
 * @param {[string, string, string]} labels of all, of the share that is good, and of the failures
 * @param {number} all
 * @param {number} good
 */
function totals(labels, all, good) {
  return h('div', { class: 'tiles' },
    tile({ label: labels[0], value: number(all) }),
    tile({ label: labels[1], value: all ? `${number(Math.floor(1000 * good / all) / 10, 1)} %` : '–' }),
    tile({ label: labels[2], value: number(all - good), kind: good < all ? 'warn' : 'good' }));
}

/**
 * @template T
 * @param {T[]} items
 * @param {(item: T) => number} value
 */
function sum(items, value) {
  return items.reduce((total, item) => total + value(item), 0);
}

/**
 * Returns a column of numbers.
 * @template T
 * @param {string} title
 * @param {string} sort
 * @param {(item: T) => number} value
 * @returns {import('../list.js').Column<T>}
 */
function count(title, sort, value) {
  return { title, sort, value, cell: (item) => number(value(item)), isDescending: true, kind: 'number right' };
}

/** @param {Selection} query */
async function dmarc(query) {
  const { items } = await call('GET /reports/dmarc', { query });
  if (!items.length) return nothingYet(query);
  const name = (/** @type {typeof items[0]} */ { source }) => (source === '::' ? t('All other sources') : source);
  const chart = barChart({
    rows: items.toSorted((one, other) => other.messages - one.messages).slice(0, CHARTED),
    name,
    series: [
      { label: t('Passed'), colour: 'blue', value: (one) => one.passed },
      { label: t('Not passed'), colour: 'red', value: (one) => one.messages - one.passed },
    ],
  });
  const advice = t('If a source of your own does not pass, add it to SPF and let it sign with DKIM. Unknown sources that do not pass send forged mail.');
  return [
    totals([t('Reported messages'), t('Passed'), t('Not passed')], sum(items, (one) => one.messages), sum(items, (one) => one.passed)),
    card(t('Messages by source'), chart, h('p', { class: 'body small muted advice' }, advice)),
    list({
      title: t('Sources'),
      items: async () => items,
      sort: '-messages',
      filters: [{ name: 'search', label: t('Search') }],
      columns: [
        { title: t('Source'), sort: 'source', value: name },
        count(t('Messages'), 'messages', (one) => one.messages),
        count(t('Not passed'), 'failed', (one) => one.messages - one.passed),
        count('DKIM', 'dkim', (one) => one.dkim_passed),
        count('SPF', 'spf', (one) => one.spf_passed),
        count(t('Junk'), 'junk', (one) => one.quarantined),
        count(t('Refused'), 'refused', (one) => one.rejected),
        { title: t('Reported by'), value: (one) => one.reporters.join(', ') },
      ],
      empty: undefined,
    }),
  ];
}

/**
 * Returns the text of a result type (RFC 8460 §4.3).
 * @param {string} result
 */
function tlsResult(result) {
  return new Map([
    ['success', t('Encrypted')],
    ['starttls-not-supported', t('STARTTLS was not offered')],
    ['certificate-host-mismatch', t('The certificate is for another name')],
    ['certificate-expired', t('The certificate has expired')],
    ['certificate-not-trusted', t('The certificate is not trusted')],
    ['validation-failure', t('The validation has failed')],
    ['tlsa-invalid', t('The TLSA record is not valid')],
    ['dnssec-invalid', t('DNSSEC is not valid')],
    ['dane-required', t('DANE is required')],
    ['sts-policy-fetch-error', t('The MTA-STS policy could not be fetched')],
    ['sts-policy-invalid', t('The MTA-STS policy is not valid')],
    ['sts-webpki-invalid', t('The certificate of the MTA-STS policy is not valid')],
  ]).get(result) ?? result;
}

/** @param {Selection} query */
async function tls(query) {
  const { items } = await call('GET /reports/tls', { query });
  if (!items.length) return nothingYet(query);
  const good = (/** @type {typeof items[0]} */ one) => (one.result === 'success' ? one.sessions : 0);
  const chart = barChart({
    rows: items.toSorted((one, other) => other.sessions - one.sessions).slice(0, CHARTED),
    name: (one) => [one.host, tlsResult(one.result)].filter(Boolean).join(': '),
    series: [{ label: t('Encrypted'), colour: 'blue', value: good }, { label: t('Failed'), colour: 'red', value: (one) => one.sessions - good(one) }],
  });
  return [
    totals([t('Reported connections'), t('Encrypted'), t('Failed')], sum(items, (one) => one.sessions), sum(items, good)),
    card(t('Connections by mail host and result'), chart),
    list({
      title: t('Results'),
      items: async () => items,
      sort: '-sessions',
      columns: [
        { title: t('Result'), sort: 'result', value: (one) => tlsResult(one.result) },
        { title: t('Mail host'), sort: 'host', value: (one) => one.host || '–' },
        count(t('Connections'), 'sessions', (one) => one.sessions),
        { title: t('Reported by'), value: (one) => one.reporters.join(', ') },
      ],
      empty: undefined,
    }),
  ];
}
