// @ts-check
// Webhooks: the receivers of events, and how the delivery to each goes.

import { all, call } from '../client.js';
import { h } from '../dom.js';
import { domainChoice } from '../domain_choice.js';
import { ago, number, time } from '../format.js';
import { confirm, dialog, fieldError, showSecret } from '../forms.js';
import { t } from '../i18n.js';
import { body, facts, head } from '../layout.js';
import { list } from '../list.js';
import { href, reloadPage } from '../location.js';
import { readable } from '../names.js';
import { serverText } from '../server_text.js';
import { isServerAdmin } from '../session.js';
import { attempt, badge, button, card, checkbox, field, notice } from '../ui.js';

/** @typedef {Schema<'WebhookView'>} Webhook */

/**
 * The types of events that the form offers. The API has one for each step of the trace.
 * @returns {Record<string, string>}
 */
function eventNames() {
  return {
    audit: t('Changes and logins'),
    trace: t('All steps of messages'),
    'trace.accepted': t('Message accepted'),
    'trace.refused': t('Message refused'),
    'trace.filed': t('Message stored in a mailbox'),
    'trace.quarantined': t('Message put into quarantine'),
    'trace.delivered': t('Message delivered to another server'),
    'trace.deferred': t('Delivery deferred'),
    'trace.failed': t('Delivery failed'),
    'trace.expired': t('Delivery given up after retries'),
  };
}

const eventsText = (/** @type {Webhook} */ one) => one.events.map((kind) => eventNames()[kind] ?? kind).join(', ');
const scopeText = (/** @type {Webhook} */ one) => (one.domain ? readable(one.domain) : t('The whole server'));

/**
 * Returns the text and the colour of a state.
 * @param {Webhook} one
 */
function stateOf(one) {
  if (one.paused) return [t('Paused'), 'warn'];
  return one.failures ? [t('Failing'), 'bad'] : [t('Active'), 'good'];
}

const stateBadge = (/** @type {Webhook} */ one) => badge(stateOf(one)[0], stateOf(one)[1]);

/**
 * Opens the dialog with the settings of a webhook.
 * @param {{title: string, label: string, old?: Webhook, scope?: Child}} options
 * @param {(settings: {url: string, description: string, events: string[]}, domain?: string) => Promise<void>} save
 */
function edit({ title, label, old, scope }, save) {
  const chosen = old?.events ?? ['audit', 'trace'];
  const kinds = [...new Set([...Object.keys(eventNames()), ...chosen])];
  const boxes = h('div', { class: 'field events', role: 'group', 'aria-label': t('Events') }, h('strong', {}, t('Events')),
    kinds.map((kind) => checkbox(eventNames()[kind] ?? kind, kind, chosen.includes(kind))));
  const hideSteps = () => {
    const hasAll = boxes.querySelector('[name=trace]').checked;
    for (const step of boxes.querySelectorAll('[name^="trace."]')) step.closest('label').hidden = hasAll;
  };
  boxes.addEventListener('change', hideSteps);
  hideSteps();
  const url = h('input', { name: 'url', type: 'url', required: true, placeholder: 'https://', value: old?.url });
  const description = h('input', { name: 'description', maxlength: 200, value: old?.description });
  const submit = (/** @type {FormValues} */ given) => {
    const events = kinds.filter((kind) => given[kind] && !(given.trace && kind.startsWith('trace.')));
    if (!events.length) throw fieldError('audit', t('Choose at least one type of event.'));
    return save({ url: given.url, description: given.description, events }, given.domain);
  };
  dialog({ title, label, submit, content: [field(t('URL of the receiver'), url), field(t('Description'), description), scope, boxes] });
}

/** @param {Visit['session']} session */
async function add(session) {
  const domains = await domainChoice({ hasAll: isServerAdmin(session) });
  const scope = field(t('Domain'), domains, t('A webhook of a domain gets only what the administrators of that domain may see.'));
  edit({ title: t('Add a webhook'), label: t('Add'), scope }, async (settings, domain) => {
    const { id, secret } = await call('POST /webhooks', { body: { ...settings, domain: domain || null } });
    const text = t('The receiver verifies the signature of each event with this secret. It is not shown again.');
    showSecret(t('Secret of the webhook'), text, secret).addEventListener('close', () => location.assign(href(['webhooks', id])));
  });
}

/**
 * @param {Webhook} one
 * @param {boolean} paused
 */
function setPaused({ id }, paused) {
  return call('PATCH /webhooks/{id}', { path: { id }, body: { paused } });
}

/** @param {Visit['session']} session */
function overview(session) {
  const table = list({
    title: t('Receivers'),
    items: () => all('GET /webhooks'),
    sort: 'url',
    filters: [{ name: 'search', label: t('Search') }],
    columns: [
      {
        title: t('URL of the receiver'),
        sort: 'url',
        value: (one) => one.url,
        cell: (one) => [h('a', { class: 'break', href: href(['webhooks', one.id]) }, one.url), h('span', { class: 'sub' }, one.description)],
      },
      { title: t('Description'), value: (one) => one.description, kind: 'export' },
      { title: t('Domain'), sort: 'domain', value: scopeText },
      { title: t('Events'), value: eventsText },
      { title: t('State'), sort: 'state', value: (one) => stateOf(one)[0], cell: stateBadge },
      { title: t('Waiting events'), sort: 'backlog', isDescending: true, kind: 'number right', value: (one) => one.backlog },
    ],
    empty: t('No webhooks yet. Add one to send events to a log system, a help desk or a program of your own.'),
  });
  const below = t('Signed HTTPS requests for each step of a message and each change.');
  return [head(t('Webhooks'), { below, actions: button(t('Add a webhook'), () => attempt(() => add(session)), 'primary') }), table];
}

/** @param {Webhook} one */
function actionsOf(one) {
  const path = { id: one.id };
  const test = async () => {
    const { error } = await call('POST /webhooks/{id}/test', { path });
    if (error) dialog({ title: t('The receiver has not accepted the event'), content: h('p', { class: 'message bad break' }, serverText(error)) });
    else notice(t('The receiver has accepted the event.'));
  };
  const change = () => edit({ title: t('Change the webhook'), label: t('Save'), old: one }, async (settings) => {
    await call('PATCH /webhooks/{id}', { path, body: { ...settings, url: settings.url === one.url ? null : settings.url }, unchanged: one });
    reloadPage();
  });
  const drop = () => confirm({
    title: t('Delete the webhook?'),
    text: t('Its secret and the events that wait for it are deleted too.'),
    label: t('Delete'),
    submit: async () => {
      await call('DELETE /webhooks/{id}', { path });
      location.assign(href(['webhooks']));
    },
  });
  const pause = (/** @type {boolean} */ paused) => attempt(() => setPaused(one, paused).then(reloadPage));
  return [
    button(t('Send a test event'), () => attempt(test)),
    !one.paused && one.failures > 0 && button(t('Retry now'), () => pause(false)),
    button(one.paused ? t('Resume') : t('Pause'), () => pause(!one.paused)),
    button(t('Edit'), change),
    button(t('Delete'), drop, 'danger'),
  ];
}

/** @param {string} id */
async function details(id) {
  const one = await call('GET /webhooks/{id}', { path: { id } });
  const delivery = facts([
    [t('State'), stateBadge(one)],
    [t('Waiting events'), number(one.backlog)],
    one.dropped && [t('Dropped events'), number(one.dropped)],
    [t('Last delivery'), one.last_success ? ago(one.last_success) : t('never')],
    one.last_failure && [t('Last error'), [h('span', { class: 'break' }, serverText(one.last_error ?? '')), h('span', { class: 'sub' }, ago(one.last_failure))]],
    one.next_attempt && [t('Next attempt'), time(one.next_attempt)],
  ]);
  const settings = facts([
    [t('URL of the receiver'), h('span', { class: 'break' }, one.url)],
    [t('Domain'), scopeText(one)],
    [t('Events'), eventsText(one)],
    [t('Created'), time(one.created)],
  ]);
  const title = one.description || new URL(one.url).host;
  return [
    head(title, { crumb: [t('Webhooks'), href(['webhooks'])], actions: actionsOf(one) }),
    card(t('Delivery'), body(delivery)),
    card(t('Settings'), body(settings)),
  ];
}

/** @param {Visit} visit */
export async function show({ session, parts }) {
  return parts.length ? details(parts[0]) : overview(session);
}
