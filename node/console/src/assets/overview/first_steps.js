// @ts-check
// The checklist of a new server. It is shown until mail flows.

import { call, unless } from '../client.js';
import { fill, h } from '../dom.js';
import { recordFindings } from '../findings.js';
import { t } from '../i18n.js';
import { href } from '../location.js';
import { readable } from '../names.js';
import { badge, button, card, cardTitle } from '../ui.js';

/** Number of messages in 30 days from which mail counts as flowing, whatever its direction. */
const FLOWING_MESSAGES = 50;
/** Age of a domain, in milliseconds, from which any mail counts as flowing: some servers only receive, or only send. */
const NEW_SERVER_AGE = 7 * 24 * 60 * 60 * 1000;
/** Number of domains, and of traced messages, that are looked at. */
const PAGE_ITEMS = 100;
/** Key in the browser's storage that hides the checklist. */
const HIDDEN = 'sterna-first-steps-hidden';

/**
 * Returns the checklist, or nothing if mail flows.
 * @param {Promise<Schema<'Finding'>[]>} serverFindings
 */
export async function firstSteps(serverFindings) {
  if (localStorage.getItem(HIDDEN)) return undefined;
  const { total, accounts, backup } = await call('GET /statistics', { query: { period: 'month' } });
  const messages = total.received + total.junk + total.sent;
  if (messages >= FLOWING_MESSAGES) return undefined;
  const domains = (await call('GET /domains', { query: { limit: PAGE_ITEMS } })).items.toSorted((one, other) => one.created - other.created);
  if (messages > 0 && domains.some(({ created }) => Date.now() - created > NEW_SERVER_AGE)) return undefined;
  const { hasArrived, hasLeft } = await mailFlow(total);
  if (hasArrived && hasLeft) return undefined;

  const domain = domains.at(0)?.name;
  const hasCertificate = serverFindings.then((found) => found.some(({ check, state }) => check.startsWith('certificate') && state === 'ok'));
  const hasRecords = domain ? recordFindings(domain).then((found) => found.every(({ state }) => state === 'ok' || state === 'optional')) : false;
  const isSound = (/** @type {string} */ name) => serverFindings.then((found) => found.some(({ check, state }) => check === name && state === 'ok'));
  const relayed = domains.find((one) => one.relay_to)?.name;
  const hide = button(t('Hide'), () => {
    localStorage.setItem(HIDDEN, 'yes');
    element.remove();
  });
  const element = card(cardTitle(t('First steps'), hide), h('ul', { class: 'findings first-steps' },
    step(Boolean(domain), t('Add your domain'), href(['domains'], domain ? {} : { new: 1 }), t('It is the part of your addresses after the @.')),
    step(hasRecords, t('Publish the DNS records'), href(domain ? ['domains', domain] : ['domains']),
      domain ? t('Other servers need the records of {domain} to deliver and to trust your mail.', { domain: readable(domain) }) : ''),
    step(hasCertificate, t('Get a certificate'), href(['doctor']), t('Set [acme] in the configuration, and open port 80 for everyone.')),
    step(accounts !== 0, t('Add a user'), href(['accounts']), t('Each person needs an account.')),
    relayed && step(unless(call('GET /domains/{name}/move', { path: { name: relayed } }), 404).then(Boolean), t('Start the move from the old server'),
      href(['domains', relayed], { tab: 'move' }), t('Only if the mailboxes of {domain} are to move here.', { domain: readable(relayed) })),
    step(hasArrived, t('Receive a message'), href(['trace']), t('Write to one of your addresses from another provider.')),
    step(hasLeft, t('Send a message'), href(['trace']), t('Write to an address at another provider. If the message waits, port 25 may be blocked.')),
    step(Boolean(backup?.at), t('Make a first backup'), href(['backups']), t('Set [backup] in the configuration, and keep the cluster key in another place.')),
    step(isSound('content filter'), t('Filter junk'), href(['doctor']), t('Nothing judges the content of mail yet. Train the spam filter, or add rspamd or a gateway.')),
    step(isSound('virus scanner'), t('Scan for viruses'), href(['doctor']), t('Set [filters.clamd] in the configuration, unless a gateway scans your mail.'))));
  return element;
}

/**
 * Returns the step that stays, also without the checklist, until it is done or refused.
 * @param {Promise<Schema<'Finding'>[]>} serverFindings
 */
export function secondPlace(serverFindings) {
  const element = card('', h('ul', { class: 'findings' },
    step(false, t('Give the backups a second place'), href(['doctor']), t('Set [backup] in the configuration, and keep the cluster key in another place.'))));
  element.hidden = true;
  serverFindings.then((found) => {
    element.hidden = !found.some(({ check, state }) => check === 'second place' && state === 'problem');
  }, () => undefined);
  return element;
}

/**
 * Returns whether a message has come from another server, and whether another server has taken one.
 * @param {Schema<'MailCountsView'>} total
 */
async function mailFlow(total) {
  const { items } = await call('GET /trace', { query: { limit: PAGE_ITEMS, subjects: false } });
  // The counts include mail between colleagues, so they decide only if the trace is off, or crowded by refusals.
  const isTraced = items.length > 0 && items.length < PAGE_ITEMS;
  if (!isTraced) return { hasArrived: total.received + total.junk > 0, hasLeft: total.sent > 0 };
  const steps = items.flatMap((message) => message.steps);
  return {
    hasArrived: steps.some(({ step: name, details }) => name === 'accepted' && details.client && !details.login),
    hasLeft: steps.some(({ step: name }) => name === 'delivered'),
  };
}

/**
 * Returns a row of the checklist. `help` is shown until the step is done.
 * @param {boolean | Promise<boolean>} isDone
 * @param {string} title
 * @param {string} link
 * @param {string} help
 */
function step(isDone, title, link, help) {
  const state = h('span', {}, badge(t('Checking')));
  const hint = h('span', { class: 'cure small' });
  const row = h('li', { 'aria-busy': 'true' }, state, h('span', { class: 'break' }, h('a', { href: link }, title), hint));
  Promise.resolve(isDone).catch(() => undefined).then((done) => {
    fill(state, done ? badge(t('Done'), 'good') : badge(done === false ? t('To do') : t('Unknown'), 'warn'));
    fill(hint, !done && help);
    row.removeAttribute('aria-busy');
  });
  return row;
}
