// @ts-check
// The charts of mail, queue and storage.

import { timeChart } from '../chart.js';
import { h } from '../dom.js';
import { number, size } from '../format.js';
import { t } from '../i18n.js';
import { card } from '../ui.js';

const MINUTE = 60;
const HOUR = 3600;
const DAY = 86_400;
const AGE_STEPS = [MINUTE, 5 * MINUTE, 15 * MINUTE, 30 * MINUTE, HOUR, 3 * HOUR, 6 * HOUR, 12 * HOUR, ...[1, 2, 5, 10, 50, 100, 1000].map((days) => days * DAY)];

/** @typedef {Schema<'StatisticsRowView'>} Row */

/**
 * Returns the kinds of mail that are counted, with their colours.
 * @returns {{name: keyof Row['mail'], label: string, colour: import('../chart.js').Series<Row>['colour']}[]}
 */
export function mailKinds() {
  return [
    { name: 'received', label: t('Received mail'), colour: 'blue' },
    { name: 'sent', label: t('Sent mail'), colour: 'sky' },
    { name: 'junk', label: t('Junk'), colour: 'yellow' },
    { name: 'refused', label: t('Refused'), colour: 'purple' },
    { name: 'deferred', label: t('Deferred'), colour: 'grey' },
    { name: 'failed', label: t('Failed'), colour: 'red' },
  ];
}

/** @param {number} seconds */
function duration(seconds) {
  /** @type {[string, number][]} */
  const units = [['day', DAY], ['hour', HOUR], ['minute', MINUTE]];
  const [unit, length] = units.find(([, one]) => seconds >= one) ?? ['second', 1];
  return seconds ? new Intl.NumberFormat(document.documentElement.lang, { style: 'unit', unit, maximumFractionDigits: 1 }).format(seconds / length) : number(0);
}

/**
 * Returns the cards with the charts. Hours are shown in the browser's time zone. Days are those of UTC.
 * @param {Row[]} rows
 * @param {boolean} isMonth
 */
export function charts(rows, isMonth) {
  const label = (/** @type {Intl.DateTimeFormatOptions} */ options) => {
    const formatter = new Intl.DateTimeFormat(document.documentElement.lang, options);
    return (/** @type {Row} */ row) => formatter.format(row.at);
  };
  const labels = isMonth
    ? { tick: label({ month: 'short', day: 'numeric', timeZone: 'UTC' }), name: label({ dateStyle: 'medium', timeZone: 'UTC' }) }
    : { tick: label({ timeStyle: 'short' }), name: label({ weekday: 'short', hour: 'numeric', minute: '2-digit' }) };
  const shown = (/** @type {string} */ title, /** @type {Pick<import('../chart.js').TimeChart<Row>, 'series' | 'format' | 'steps' | 'isLine'>} */ chart) =>
    card(title, timeChart({ title, rows, ...labels, ...chart }));
  return [
    shown(isMonth ? t('Mail per day (UTC)') : t('Mail per hour'), { series: mailKinds().map((kind) => ({ ...kind, value: (row) => row.mail[kind.name] })) }),
    h('div', { class: 'columns' },
      shown(t('Age of the queue'), { series: [{ label: t('Oldest message'), colour: 'purple', value: (row) => row.queue_age_seconds }], format: duration, steps: AGE_STEPS }),
      shown(t('Storage'), { series: [{ label: t('Mail of all accounts'), colour: 'green', value: (row) => row.storage_octets }], format: size, isLine: true })),
  ];
}
