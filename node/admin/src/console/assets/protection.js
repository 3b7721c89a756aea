// @ts-check
// A domain's settings for phishing, quarantine, age limits and its footer.

import { patch, path } from './api.js';
import { h } from './dom.js';
import { t } from './i18n.js';
import { form } from './forms.js';
import { card, changed, checkbox, field } from './ui.js';

/** @param {{name: string, age_limits: string[]} & Record<string, unknown>} domain */
export function protection(domain) {
  const content = [
    checkbox(t('Look for signs of phishing'), 'phishing_checks', domain.phishing_checks),
    checkbox(t('Mark mail from outside the domain'), 'mark_external', domain.mark_external),
    h('div', { class: 'fields' },
      field(t('Spam score for quarantine'), h('input', { name: 'quarantine_score', type: 'number', min: 1, max: 100, step: 0.1, value: domain.quarantine_score ?? '', placeholder: t('none') })),
      field(t('Days in quarantine'), h('input', { name: 'quarantine_days', type: 'number', min: 1, max: 30, required: true, value: domain.quarantine_days })),
      field(t('Days in Junk and Trash'), h('input', { name: 'trash_days', type: 'number', min: 1, max: 3650, value: domain.trash_days ?? '', placeholder: t('No limit') }))),
    field(t('Age limits of folders'), h('textarea', { name: 'age_limits', value: domain.age_limits.join('\n') }), t('One on each line, as in Lists/*=90. Messages older than so many days are deleted')),
    field(t('Footer of outgoing mail'), h('textarea', { name: 'footer', value: domain.footer ?? '' }), t('Not added to signed or encrypted mail')),
  ];
  const submit = async (/** @type {Record<string, string>} */ given) => {
    const wanted = {
      ...given,
      quarantine_score: given.quarantine_score ? Number(given.quarantine_score) : null,
      quarantine_days: Number(given.quarantine_days),
      trash_days: given.trash_days ? Number(given.trash_days) : null,
      age_limits: given.age_limits.split('\n').map((line) => line.trim()).filter(Boolean),
      footer: given.footer || null,
    };
    const change = Object.entries(wanted).filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(domain[name]));
    const answer = await patch(path(['domains', domain.name]), Object.fromEntries(change));
    Object.assign(domain, answer);
    changed(t('Saved.'), answer);
  };
  return card(t('Protection and retention'), form({ content, submit, label: t('Apply'), class: 'body' }));
}
