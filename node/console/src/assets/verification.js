// @ts-check
// The dialogs of a verification: its option, its progress, and its result.

import { h } from './dom.js';
import { number } from './format.js';
import { dialog, withProgress } from './forms.js';
import { t } from './i18n.js';
import { facts } from './layout.js';

/**
 * What was verified, and the first of `count` problems.
 * @typedef {{figures: [string, string][], count: number, problems: string[]}} Verified
 */

/**
 * Asks whether to start. `run` gets the value of the field `option`.
 * @param {string} text what the verification does
 * @param {Child} option
 * @param {(query: FormValues, signal: AbortSignal, report: (done: number) => void) => Promise<Verified>} run
 */
export function askToVerify(text, option, run) {
  const submit = async (/** @type {FormValues} */ query) => {
    const { figures, count, problems } = await withProgress(t('Verify'), (report, signal) => run(query, signal, report));
    const content = [
      h('p', { class: `message ${count ? 'bad' : 'good'}` }, count ? t('Problems: {count}', { count: number(count) }) : t('No problem was found.')),
      facts(figures),
      count > 0 && h('ul', { class: 'break' }, problems.map((/** @type {string} */ problem) => h('li', {}, problem))),
    ];
    dialog({ title: t('Result of the verification'), content });
  };
  dialog({ title: t('Verify'), content: [h('p', {}, text), option], submit, label: t('Start') });
}
