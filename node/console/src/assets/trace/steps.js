// @ts-check
// The steps of a message, with their details.

import { h } from '../dom.js';
import { size, time } from '../format.js';
import { t } from '../i18n.js';
import { href } from '../location.js';

/**
 * Returns the label and the colour of a step. An unknown step keeps the name that the server gives it.
 * @param {Schema<'TraceStepView'>} step
 */
function look({ step, details }) {
  if (details.withheld) return [t('Withheld by the recall'), 'warn'];
  if (step === 'filed' && details.reason === 'judged as junk') return [t('Junk'), 'warn'];
  return new Map([
    ['accepted', [t('Accepted'), '']],
    ['refused', [t('Refused'), 'bad']],
    ['judged', [t('Checked for spam'), '']],
    ['filtered', [t('Filtered'), '']],
    ['filter_failed', [t('The filter failed'), 'bad']],
    ['filed', [t('Filed'), 'good']],
    ['suspected', [t('Sign of phishing'), 'warn']],
    ['quarantined', [t('In quarantine'), 'warn']],
    ['recalled', [t('Recalled'), 'bad']],
    ['deleted', [t('Deleted from quarantine'), 'bad']],
    ['restored', [t('Restored'), 'good']],
    ['discarded', [t('Discarded by a filter'), 'warn']],
    ['forwarded', [t('Redirected'), '']],
    ['not_forwarded', [t('Not forwarded'), 'warn']],
    ['rule_matched', [t('A rule has matched'), '']],
    ['copy_kept', [t('Copy kept'), '']],
    ['calendar_changed', [t('Calendar changed'), 'good']],
    ['calendar_unchanged', [t('Calendar not changed'), '']],
    ['queued', [t('Queued'), '']],
    ['journaled', [t('Copied to the archive'), '']],
    ['expanded', [t('Sent to a group'), '']],
    ['delivered', [t('Delivered'), 'good']],
    ['deferred', [t('Deferred'), 'warn']],
    ['failed', [t('Failed'), 'bad']],
    ['expired', [t('Given up'), 'bad']],
    ['reported', [t('Sender notified'), '']],
    ['redirected', [t('Redirected'), '']],
    ['held', [t('Held'), 'warn']],
    ['released', [t('Released'), '']],
    ['retried', [t('Tried again'), '']],
    ['cancelled', [t('Deleted'), 'bad']],
  ]).get(step) ?? [step, ''];
}

/** Returns the labels of details, in the order in which they are shown. */
function labels() {
  return new Map(Object.entries({
    subject: t('Subject'),
    author: t('Author'),
    sender: t('Sender'),
    login: t('Logged in as'),
    sent_by: t('Sent by'),
    on_behalf_of: t('On behalf of'),
    recipients: t('Recipients'),
    recipient: t('Recipient'),
    account: t('Account'),
    domain: t('Domain'),
    group: t('Group'),
    members: t('Members'),
    to: t('New recipient'),
    folder: t('Folder'),
    host: t('Server'),
    reply: t('Reply of the server'),
    status: t('Status code'),
    retry_after_seconds: t('Seconds until the next attempt'),
    verdict: t('Verdict'),
    reason: t('Reason'),
    score: t('Spam score'),
    reasons: t('All reasons'),
    features: t('Typical of junk'),
    evidence: t('Evidence'),
    rule: t('Rule'),
    for: t('Applies to'),
    not_applied: t('Not applied'),
    script: t('Script'),
    actions: t('Actions'),
    error: t('Error'),
    copies: t('Copies'),
    copies_left: t('Some copies are still withheld'),
    discarded: t('Discarded'),
    report: t('Bounce'),
    report_about: t('Bounce for'),
    sent_on_from: t('Original message'),
    client: t('Client'),
    helo: 'HELO',
    gateway: t('Gateway'),
    protocol: t('Protocol'),
    tls: 'TLS',
    message_id: 'Message-ID',
    size_octets: t('Size'),
    judged_separately: t('Recipients judged separately'),
    stopped_by: t('Stopped by'),
    not_recorded_before: t('Earlier refusals that were not recorded'),
  }));
}

/**
 * @param {string} name
 * @param {string} value
 */
function shown(name, value) {
  if (['report', 'report_about', 'sent_on_from'].includes(name)) return h('a', { href: href(['trace', value]) }, value);
  if (name === 'verdict') return new Map([['accept', t('Accept')], ['junk', t('Junk')], ['refuse', t('Refuse')]]).get(value) ?? value;
  return name === 'size_octets' ? size(Number(value)) : value || '–';
}

/**
 * Returns the steps of a message as a timeline.
 * @param {Schema<'TraceView'>} message
 */
export function timeline({ steps }) {
  const known = labels();
  return h('ol', { class: 'steps' }, steps.map((step) => {
    const { at, details } = step;
    const [label, kind] = look(step);
    const names = [...new Set([...known.keys(), ...Object.keys(details)])]
      .filter((name) => name in details && name !== 'withheld' && !(name === 'status' && details.reply?.includes(details.status)));
    return h('li', { class: kind },
      h('div', { class: 'row' }, h('strong', {}, label), h('span', { class: 'small muted' }, time(at))),
      h('dl', { class: 'facts small' }, names.map((name) => [h('dt', {}, known.get(name) ?? name), h('dd', {}, shown(name, details[name]))])));
  }));
}
