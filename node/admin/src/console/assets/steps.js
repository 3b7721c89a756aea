// Shows messages from the message trace, each with the steps of its delivery.

import { get, path } from './api.js';
import { h } from './dom.js';
import { time } from './format.js';
import { t } from './i18n.js';
import { badge, card, pages } from './ui.js';

/** Colour and label of each step. Other steps are shown with the name that the server gives them. */
const STEPS = () => ({
  accepted: ['', t('Accepted')],
  refused: ['bad', t('Refused')],
  filtered: ['', t('Filtered')],
  filter_failed: ['bad', t('The filter failed')],
  filed: ['good', t('Filed')],
  suspected: ['warn', t('Sign of phishing')],
  quarantined: ['warn', t('In quarantine')],
  recalled: ['bad', t('Recalled')],
  restored: ['good', t('Restored')],
  discarded: ['warn', t('Discarded by a filter')],
  queued: ['', t('Queued')],
  expanded: ['', t('Sent to a group')],
  delivered: ['good', t('Delivered')],
  deferred: ['warn', t('Deferred')],
  failed: ['bad', t('Failed')],
  expired: ['bad', t('Given up')],
  reported: ['', t('Sender informed')],
  held: ['warn', t('Held')],
  released: ['', t('Released')],
  retried: ['', t('Tried again')],
  cancelled: ['bad', t('Deleted')],
});

const named = (step) => STEPS()[step] ?? ['', step];

/** A list of messages that match the terms, newest first. `action` may return a button for a message. */
export function messages(terms, action) {
  return card(undefined, pages({
    load: (after) => get(path(['trace'], { ...terms, after, limit: 50 })),
    show: (items) => items.map((item) => message(item, action)),
    empty: t('No message matches.'),
  }));
}

function message(item, action) {
  const first = item.steps[0]?.details ?? {};
  const [kind, label] = named(item.steps.at(-1)?.step ?? '');
  const folder = item.steps.at(-1)?.details.folder;
  return h('details', { class: 'message-row' },
    h('summary', {},
      h('span', { class: 'muted' }, time(item.created)),
      h('span', { class: 'break' }, `${first.sender || t('Report')} → ${first.recipients ?? first.recipient ?? ''}`),
      badge(folder ? `${label}: ${folder}` : label, kind)),
    steps(item),
    action && h('div', { class: 'body' }, action(item)));
}

/** All steps of a message with their details. */
export function steps(item) {
  const detail = ([name, value]) => [h('dt', {}, name.replaceAll('_', ' ')), h('dd', {}, value)];
  const entry = ({ at, step, details }) => {
    const [kind, label] = named(step);
    return h('li', { class: kind },
      h('div', { class: 'row' }, h('strong', {}, label), h('span', { class: 'small muted' }, time(at))),
      h('dl', { class: 'facts small' }, Object.entries(details).map(detail)));
  };
  return h('ol', { class: 'steps' }, item.steps.map(entry));
}
