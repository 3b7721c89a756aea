// @ts-check
// Finds messages in the trace, and says what has become of each.

import { call, unless } from '../client.js';
import { h } from '../dom.js';
import { time } from '../format.js';
import { t } from '../i18n.js';
import { body, facts, head } from '../layout.js';
import { list } from '../list.js';
import { href } from '../location.js';
import { envelopeOf, explain, outcomes } from '../trace/outcome.js';
import { timeline } from '../trace/steps.js';
import { badge, card } from '../ui.js';

const HOUR_MS = 3_600_000;
const QUEUE_ID = /^[0-9a-z]{16}$/i;

/** @typedef {Schema<'TraceView'>} Message */

/** @param {Visit} visit */
export async function show({ parts: [id] }) {
  if (id) return one(await call('GET /trace/{id}', { path: { id } }));
  const address = t('Address or domain');
  const labels = Object.entries(outcomes()).map(([name, [label]]) => [name, label]);
  return [
    head(t('Trace'), { below: t('Who sent a message, what the checks said, and where it went.') }),
    list({
      title: t('Messages'),
      load,
      filters: [
        { name: 'search', label: t('Search'), placeholder: t('Address, domain or id') },
        { name: 'sender', label: t('Sender'), placeholder: address },
        { name: 'recipient', label: t('Recipient'), placeholder: address },
        { name: 'outcome', label: t('Outcome'), options: [['', t('All')], ...labels] },
        { name: 'period', label: t('Period'), options: [['', t('All')], ['1', t('Last hour')], ['24', t('Last 24 hours')], ['168', t('Last week')], ['720', t('Last 30 days')]] },
      ],
      columns: columns(),
      empty: t('The trace has no messages.'),
    }),
    h('p', { class: 'small muted' }, t('If a message is not listed, it has probably not reached this server. Ask the sender for the error report.')),
  ];
}

/** @type {import('../list_source.js').Load<Message>} */
async function load({ search, sender, recipient, outcome, period }, page) {
  const found = QUEUE_ID.test(search) && await unless(call('GET /trace/{id}', { path: { id: search.toUpperCase() } }), 400, 404);
  if (found) return { items: [found] };
  const since = period ? Date.now() - Number(period) * HOUR_MS : undefined;
  return call('GET /trace', { query: { search, sender, recipient, outcome: /** @type {Message['outcome']} */ (outcome), since, ...page } });
}

/** @returns {import('../list.js').Column<Message>[]} */
function columns() {
  const label = (/** @type {Message} */ message) => outcomes()[message.outcome];
  return [
    { title: t('Id'), value: (message) => message.id, kind: 'export' },
    { title: t('Message'), cell: summary, value: (message) => envelopeOf(message).subject },
    { title: t('Sender'), value: (message) => envelopeOf(message).sender, kind: 'export' },
    { title: t('Recipients'), value: (message) => envelopeOf(message).recipients, kind: 'export' },
    { title: t('Outcome'), cell: (message) => [badge(...label(message)), h('span', { class: 'sub' }, reason(message))], value: (message) => label(message)[0], kind: 'outcome' },
    { title: t('Reason'), value: (message) => Object.values(explain(message)).filter(Boolean).join(' '), kind: 'export' },
    { title: t('Time'), cell: (message) => time(message.created), value: (message) => new Date(message.created).toISOString(), kind: 'muted when' },
  ];
}

/** @param {Message} message */
function summary(message) {
  const { route, subject } = envelopeOf(message);
  return [h('a', { class: 'break', href: href(['trace', message.id]) }, subject || route), subject && h('span', { class: 'sub' }, route)];
}

/** @param {Message} message */
function reason(message) {
  const { what, why, reply } = explain(message);
  return message.outcome === 'delivered' ? what : why ?? (reply || what);
}

/**
 * Returns the page of one message.
 * @param {Message} message
 */
function one(message) {
  const { id, outcome, steps } = message;
  const { sender, recipients, subject, messageId } = envelopeOf(message);
  const { what, why, reply } = explain(message);
  const [label, kind] = outcomes()[outcome];
  const has = (/** @type {string[]} */ ...names) => steps.some(({ step }) => names.includes(step));
  const link = (/** @type {string} */ text, /** @type {string} */ target) => h('a', { class: 'button', href: target }, text);
  const actions = [
    ['deferred', 'held', 'pending'].includes(outcome) && !has('refused') && link(t('Show in the queue'), href(['queue', id])),
    outcome === 'quarantined' && link(t('Quarantine'), href(['quarantine'])),
    has('filed', 'expanded') && link(t('Recall this message'), href(['recall'], { id })),
  ];
  return [
    head(subject || id, { crumb: [t('Trace'), href(['trace'])], actions }),
    h('div', { class: `message verdict ${kind}` }, h('h2', {}, label), h('p', {}, what, ' ', why), reply && h('p', { class: 'code' }, reply)),
    card(undefined, body(facts([
      [t('Sender'), sender],
      [t('Recipients'), recipients],
      [t('Time'), time(message.created)],
      [t('Id'), h('span', { class: 'code' }, id)],
      messageId ? ['Message-ID', messageId] : null,
    ]))),
    card(t('Steps'), timeline(message)),
  ];
}
