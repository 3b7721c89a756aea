// @ts-check
// Removes messages from all mailboxes, and restores them.

import { call, follow } from '../client.js';
import { h } from '../dom.js';
import { number, time } from '../format.js';
import { t } from '../i18n.js';
import { dialog, form } from '../forms.js';
import { head } from '../layout.js';
import { list } from '../list.js';
import { href } from '../location.js';
import { readable } from '../names.js';
import { attempt, button, card, checkbox, choice, field } from '../ui.js';
import { demandAll, domainFilter, report, wrappedAddress } from '../withheld.js';

const HOUR = 3_600_000;

/** @param {Visit} visit */
export async function show({ query }) {
  const recalled = await recalledList();
  const content = h('div', { class: 'fields' },
    field(t('Id'), h('input', { name: 'id', value: query.id ?? '' }), t('From the trace')),
    field('Message-ID', h('input', { name: 'message_id' })),
    field(t('Sender'), h('input', { name: 'sender', placeholder: t('Address or domain') })),
    field(t('Period'), choice('period', [['24', t('Last 24 hours')], ['1', t('Last hour')], ['168', t('Last week')], ['', t('All')]])));
  const submit = async (/** @type {Record<string, string>} */ given) => {
    ask(await follow('POST /recalls', { body: { ...selection(given), dry_run: true } }), recalled.reload);
  };
  const heading = { below: t('Removes a message from all mailboxes of your domains. You can restore it for 14 days.') };
  return [head(t('Recall'), heading), card(undefined, form({ content, submit, label: t('Find copies'), class: 'body' })), recalled];
}

/** The list of the recalled messages. */
async function recalledList() {
  /** @typedef {Schema<'WithheldView'>} Recalled */
  const restore = (/** @type {Recalled} */ { id, domain }) => follow('POST /recalls/restore', { body: { ids: [id], domain } });
  const restoreOne = (/** @type {Recalled} */ item) => attempt(async () => {
    report(await restore(item), (count) => t('Copies delivered: {count}', { count }));
    element.reload();
  });
  /** @type {import('../list.js').Column<Recalled>[]} */
  const columns = [
    { title: t('Id'), value: (item) => item.id, kind: 'export' },
    { title: t('Sender'), value: (item) => item.from,
      cell: (item) => [wrappedAddress(item.from), h('a', { class: 'sub code', href: href(['trace', item.id]) }, item.id)] },
    { title: t('Recipient'), value: (item) => item.recipients.map(readable).join(', '), cell: (item) => item.recipients.map(wrappedAddress) },
    { title: t('Reason'), value: (item) => item.reason },
    { title: t('Kept until'), value: (item) => new Date(item.expires).toISOString(), cell: (item) => time(item.expires) },
    { title: '', cell: (item) => button(t('Restore'), () => restoreOne(item), 'plain'), kind: 'actions' },
  ];
  const element = list({
    title: t('Recalled messages'),
    columns,
    filters: [await domainFilter()],
    load: ({ domain }, page) => call('GET /recalls', { query: { ...page, domain } }),
    actions: [{ label: t('Restore'), run: (item) => restore(item).then(demandAll) }],
    empty: t('No message is recalled.'),
  });
  return element;
}

/** @param {Record<string, string>} given */
function selection({ id, message_id: messageId, sender, period }) {
  const terms = { message_id: messageId || null, sender: sender || null };
  if (id) return { ...terms, ids: [id] };
  if (!messageId && !sender) throw new Error(t('Enter an id, a Message-ID or a sender.'));
  return { ...terms, since: period ? Date.now() - Number(period) * HOUR : null };
}

/** @typedef {Schema<'SelectedView'>} Selected */

/**
 * Returns the messages in groups that have the same author and subject. A message without a subject is alone.
 * @param {Selected[]} messages
 */
function grouped(messages) {
  /** @type {Map<string, Selected[]>} */
  const groups = new Map();
  for (const one of messages) {
    const key = one.subject ? `${one.from} ${one.subject}` : one.id;
    groups.set(key, [...groups.get(key) ?? [], one]);
  }
  return [...groups.values()];
}

/**
 * The checkbox of a group, which is named after its newest message.
 * @param {Selected[]} group
 */
function groupChoice([{ id, at, from, to, subject }, ...others]) {
  const facts = [from, others.length ? t('Messages: {count}', { count: number(others.length + 1) }) : to && `→ ${to}`, time(at)];
  return checkbox(h('span', { class: 'break' }, subject || id, h('span', { class: 'sub' }, facts.filter(Boolean).join(' · '))), id, true);
}

/**
 * Shows what the recall would remove, and runs it for the messages that the user leaves ticked.
 * @param {Schema<'RecallView'>} preview
 * @param {() => void} done
 * @param {string} [search] The search whose accounts the recall stays in.
 */
export function ask({ messages, copies, queued, waiting, selected = [], older_ids: olderIds = [] }, done, search) {
  const groups = grouped(selected);
  const submit = async (/** @type {FormValues} */ given) => {
    const ids = groups.filter(([{ id }]) => given[id]).flat().map(({ id }) => id);
    if (selected.length && !ids.length) throw new Error(t('Choose at least one message.'));
    // A repeated search would also select mail that has arrived since the preview.
    const body = { ids: ids.length === selected.length ? [...ids, ...olderIds] : ids, search, reason: given.reason };
    report(await follow('POST /recalls', { body }), (count) => t('Copies removed: {count}', { count }));
    done();
  };
  dialog({
    title: t('Recall'),
    content: [
      h('p', {}, t('Messages: {messages}. Copies in mailboxes: {copies}.', { messages: number(messages), copies: number(copies) })),
      Boolean(waiting) && h('p', {}, t('Messages that have not arrived yet, and will be withheld: {count}.', { count: number(waiting ?? 0) })),
      Boolean(queued) && h('p', {}, t('Messages that are still in the queue for other servers or for groups: {count}. Delete them there.', { count: number(queued ?? 0) })),
      selected.length > 0 && selected.length < messages && h('p', { class: 'message warn' },
        t('Only the newest {count} are listed. If you untick any, the older ones stay too.', { count: number(selected.length) })),
      groups.map(groupChoice),
      field(t('Reason'), h('input', { name: 'reason', maxlength: 150 })),
    ],
    submit,
    label: t('Remove the copies'),
    kind: 'danger',
  });
}
