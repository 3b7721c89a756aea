// @ts-check
// What the pages for recall and quarantine share: a domain's list of messages, and their release.

import { domainChoice } from './domain_choice.js';
import { h } from './dom.js';
import { number, time } from './format.js';
import { t } from './i18n.js';
import { list } from './list.js';
import { href } from './location.js';
import { readable } from './names.js';
import { attempt, button, notice } from './ui.js';

/** @typedef {Schema<'WithheldView'>} Withheld */

/**
 * Shows what a request has done.
 * @param {Schema<'RecallView'>} counts
 * @param {(count: string) => string} text makes the sentence for a number of copies
 */
export function report({ copies, failed, over_quota }, text) {
  notice(text(number(copies)));
  if (failed) notice(notChanged(failed, over_quota));
}

/**
 * @param {number} copies
 * @param {number} [overQuota] those of them that exceed a quota
 */
function notChanged(copies, overQuota) {
  if (overQuota) return t('{count} copies exceed a quota. Raise it, and try again.', { count: number(overQuota) });
  return t('{count} copies could not be changed now. Try again.', { count: number(copies) });
}

/**
 * The list of the messages of one of the domains. `release` puts the copies of a message into their mailboxes.
 * `buttons` returns further buttons of a row, and `actions` are further actions on a selection.
 * @param {object} options
 * @param {string} options.title
 * @param {string} options.empty
 * @param {(domain: string, page: {after?: string, limit: number}) => Promise<Schema<'WithheldViewPage'>>} options.load
 * @param {{label: string, run: (item: Withheld) => Promise<Schema<'RecallView'>>}} options.release
 * @param {(reason: string) => string} [options.explain] puts a reason into words
 * @param {(item: Withheld, reload: () => void) => Child} [options.buttons]
 * @param {import('./bulk.js').Action<Withheld>[]} [options.actions]
 */
export async function withheld({ title, empty, load, release, explain = String, buttons, actions = [] }) {
  const releaseOne = (/** @type {Withheld} */ item) => attempt(async () => {
    report(await release.run(item), (count) => t('Copies delivered: {count}', { count }));
    reload();
  });
  const releaseWhole = async (/** @type {Withheld} */ item) => {
    const { failed, over_quota } = await release.run(item);
    if (failed) throw new Error(notChanged(failed, over_quota));
  };
  /** @type {import('./list.js').Column<Withheld>[]} */
  const columns = [
    { title: t('Id'), value: (item) => item.id, kind: 'export' },
    {
      title: t('Sender'),
      value: (item) => item.from,
      cell: (item) => [h('span', { class: 'break' }, readable(item.from)), h('a', { class: 'sub code', href: href(['trace', item.id]) }, item.id)],
    },
    { title: t('Recipient'), value: (item) => item.recipients.map(readable).join(', ') },
    { title: t('Reason'), value: (item) => explain(item.reason) },
    { title: t('Kept until'), value: (item) => new Date(item.expires).toISOString(), cell: (item) => time(item.expires) },
    { title: '', cell: (item) => [button(release.label, () => releaseOne(item), 'plain'), buttons?.(item, reload)], kind: 'actions' },
  ];
  const element = list({
    title,
    columns,
    filters: [{ name: 'domain', label: t('Domain'), input: await domainChoice() }],
    load: async ({ domain }, page) => (domain ? load(domain, page) : { items: [] }),
    actions: [{ label: release.label, run: releaseWhole }, ...actions],
    empty,
  });
  const { reload } = element;
  return element;
}
