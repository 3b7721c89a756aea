// @ts-check
// What the pages for recall and quarantine share: a domain's list of messages, and their release.

import { get, path, work } from './api.js';
import { fill, h } from './dom.js';
import { number, time } from './format.js';
import { t } from './i18n.js';
import { readable } from './names.js';
import { attempt, button, card, cardTitle, choice, notice, pages, table } from './ui.js';

/** @typedef {{id: string, domain: string, from: string, recipients: string[], reason: string, expires: number}} Withheld */
/** @typedef {{messages: number, copies: number, failed: number}} Counts */

/** Returns the names of the domains that the user administers. */
export async function domainNames() {
  /** @type {string[]} */
  const names = [];
  let after;
  do {
    /** @type {{items: {name: string}[], next?: string}} */
    const page = await get(path(['domains'], { after, limit: 1000 }));
    names.push(...page.items.map((domain) => domain.name));
    after = page.next;
  } while (after);
  return names;
}

/**
 * Shows what a request has done.
 * @param {Counts} counts
 * @param {(count: string) => string} text makes the sentence for a number of copies
 */
export function report({ copies, failed }, text) {
  notice(text(number(copies)));
  if (failed) notice(t('{count} copies could not be changed now. Try again.', { count: number(failed) }));
}

/**
 * A button that puts the copies of a message into their mailboxes.
 * @param {string} label
 * @param {string} where
 * @param {object} request
 * @param {() => void} done
 */
export function releaseButton(label, where, request, done) {
  return button(label, () => attempt(async () => {
    report(await work('POST', where, request), (count) => t('Copies delivered: {count}', { count }));
    done();
  }), 'plain');
}

/**
 * A card with the messages of one of the domains. `list` is the last part of their path in the API. `actions` gets a
 * message and a function that reloads the list, and returns buttons. Returns the card and that function.
 * @param {{names: string[], chosen?: string, list: string, title: string, empty: string, actions: (item: Withheld, reload: () => void) => unknown}} options
 * @returns {[HTMLElement, () => void]}
 */
export function withheld({ names, chosen, list, title, empty, actions }) {
  const select = choice('domain', names.map((name) => [name, readable(name)]), names.find((name) => name === chosen));
  select.setAttribute('aria-label', t('Domain'));
  const content = h('div');
  /** @type {[string, (item: Withheld) => unknown, string?][]} */
  const columns = [
    [t('Sender'), (item) => [h('span', { class: 'break' }, readable(item.from)), h('a', { class: 'sub code', href: `#/${path(['trace', item.id])}` }, item.id)]],
    [t('Recipient'), (item) => h('span', { class: 'break' }, item.recipients.map(readable).join(', '))],
    [t('Reason'), (item) => h('span', { class: 'break' }, item.reason)],
    [t('Kept until'), (item) => time(item.expires)],
    ['', (item) => actions(item, reload), 'actions'],
  ];
  /** @type {() => void} */
  const reload = () => fill(content, pages({
    load: async (/** @type {string | undefined} */ after) => (select.value ? get(path(['domains', select.value, list], { after, limit: 50 })) : { items: [] }),
    show: (/** @type {Withheld[]} */ items) => table(columns, items, title),
    empty,
  }));
  select.addEventListener('change', reload);
  reload();
  return [card(cardTitle(title, select), content), reload];
}
