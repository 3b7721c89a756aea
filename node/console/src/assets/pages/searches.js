// @ts-check
// Searches the mail of many accounts, and holds, exports or recalls the hits.

import { actorOf } from '../audit/changes.js';
import { all, call, follow, urlOf } from '../client.js';
import { h } from '../dom.js';
import { number, time } from '../format.js';
import { dialog, form, withProgress, words } from '../forms.js';
import { t } from '../i18n.js';
import { head, tabs } from '../layout.js';
import { list } from '../list.js';
import { href, reloadPage } from '../location.js';
import { readable } from '../names.js';
import { holds, isServerAdmin } from '../session.js';
import { attempt, button, card, checkbox, field, notice } from '../ui.js';
import { wrappedAddress } from '../withheld.js';
import { ask } from './recall.js';

/** @typedef {Schema<'MailSearchView'>} Search */

/** Interval at which the page asks for the progress of a search, in milliseconds. */
const POLL_INTERVAL = 500;

/** @param {Visit} visit */
export function show({ session, parts: [id] }) {
  if (id) return showOne(id, session);
  const heading = { below: t('Searches many accounts, also deleted mail and the quarantine. The audit log records each search.') };
  return [head(t('Mail search'), heading), card(undefined, searchForm(holds(session, 'legal'))), searchList()];
}

/** @param {boolean} isLegal */
function searchForm(isLegal) {
  /** @type {(label: string, name: string, attributes?: object) => HTMLElement} */
  const input = (label, name, attributes) => field(label, h('input', { name, ...attributes }));
  const party = { placeholder: t('Address or domain') };
  const content = h('div', { class: 'fields' },
    input(t('Accounts or groups'), 'accounts'),
    input(t('Domains'), 'domains'),
    input(t('First day'), 'since', { type: 'date' }),
    input(t('Last day'), 'until', { type: 'date' }),
    input(t('Sender'), 'senders', party),
    input(t('Link in the message'), 'links'),
    input(t('Id or Message-ID'), 'id'),
    isLegal && [
      input(t('Sender or recipient'), 'people', party),
      input(t('Name of an attachment'), 'attachment'),
      field(t('Words'), h('input', { name: 'words' }), t('Put a phrase in double quotes.')),
      checkbox(t('One of the words suffices'), 'any_word', false),
    ]);
  const submit = async (/** @type {FormValues} */ given) => {
    const body = {
      accounts: words(given.accounts),
      domains: words(given.domains),
      since: given.since ? Date.parse(`${given.since}T00:00`) : null,
      until: given.until ? Date.parse(`${given.until}T23:59:59.999`) : null,
      senders: words(given.senders),
      links: given.links.split(/\s+/).filter(Boolean),
      id: given.id || null,
      people: words(given.people ?? ''),
      attachment: given.attachment || null,
      words: [...(given.words ?? '').matchAll(/"([^"]+)"|\S+/g)].map(([word, phrase]) => phrase ?? word),
      any_word: Boolean(given.any_word),
    };
    const search = await call('POST /searches', { body });
    await awaitEnd(search);
    location.hash = href(['searches', search.id]);
  };
  return form({ content, submit, label: t('Start the search'), class: 'body' });
}

/**
 * Shows the progress of a search until it is done, or until the user closes the dialog.
 * @param {Search} search
 */
function awaitEnd(search) {
  return withProgress(t('Mail search'), async (report, signal) => {
    for (let last = search; !last.done && !signal.aborted;) {
      report(last.searched_accounts, last.accounts);
      await new Promise((resolve) => { setTimeout(resolve, POLL_INTERVAL); });
      last = await call('GET /searches/{id}', { path: { id: search.id } });
    }
  });
}

/** @param {Search} search */
function conditions({ request: { words: phrases, links, senders, people, attachment, id, accounts, domains } }) {
  return [phrases, links, senders, people, attachment, id, accounts, domains].flat().filter(Boolean).join(', ') || t('All');
}

/** @param {Search} search */
const progress = (search) => t('{done} of {total}', { done: number(search.searched_accounts), total: number(search.accounts) });

function searchList() {
  /** @type {import('../list.js').Column<Search>[]} */
  const columns = [
    { title: t('Search'), value: conditions, cell: (search) => h('a', { class: 'break', href: href(['searches', search.id]) }, conditions(search)) },
    { title: t('Begun'), value: (search) => new Date(search.created).toISOString(), cell: (search) => `${time(search.created)} ${actorOf({ actor: search.author })}` },
    { title: t('Accounts'), value: progress },
    { title: t('Hits'), value: (search) => search.hits, kind: 'number right' },
  ];
  return list({
    title: t('Searches of the last seven days'),
    columns,
    items: () => all('GET /searches', {}),
    actions: [{ label: t('Delete'), run: ({ id }) => call('DELETE /searches/{id}', { path: { id } }) }],
    empty: t('You have no search.'),
  });
}

/**
 * @param {string} id
 * @param {Visit['session']} session
 */
async function showOne(id, session) {
  const search = await call('GET /searches/{id}', { path: { id } });
  const isLegal = holds(session, 'legal');
  const recall = () => attempt(async () => ask(await follow('POST /recalls', { body: { search: id, dry_run: true } }), reloadPage, id));
  const actions = search.done ? [
    search.hits > 0 && (isLegal || (isServerAdmin(session) && session.role.mail_access)) && button(t('Hold the accounts'), () => hold(id)),
    !isLegal && button(t('Recall'), recall),
  ] : button(t('Show the progress'), () => attempt(() => awaitEnd(search).then(reloadPage)));
  return [
    head(t('Mail search'), { crumb: [t('All searches'), href(['searches'])], below: conditions(search), actions }),
    !search.done && h('p', { class: 'message warn' }, t('The search is still running. Accounts: {progress}', { progress: progress(search) })),
    await tabs([
      { name: 'hits', title: `${t('Hits')} (${number(search.hits)})`, show: () => results(search, false, isLegal) },
      { name: 'unsearched', title: `${t('Not searched completely')} (${number(search.unsearched)})`, show: () => results(search, true, isLegal) },
    ]),
  ];
}

/** @type {(search: Search, unsearched: boolean, isLegal: boolean) => Child} */
function results({ id, done }, unsearched, isLegal) {
  /** @type {Record<string, string>} */
  const names = {
    present: t('In the mailbox'), deleted: t('Deleted'), recalled: t('Recalled'), quarantined: t('Quarantine'), gone: t('No longer kept'),
    damaged: t('Damaged'), encrypted: t('Encrypted'), attachment: t('Unreadable attachment'),
  };
  const download = urlOf('GET /searches/{id}/export', { path: { id }, query: { unsearched } });
  /** @type {(import('../list.js').Column<Schema<'FoundMessageView'>> | false)[]} */
  const columns = [
    { title: t('Account'), value: (item) => readable(item.account ?? ''), cell: (item) => [wrappedAddress(item.account ?? ''), h('span', { class: 'sub break' }, item.folder)] },
    isLegal && { title: t('Folder'), value: (item) => item.folder, kind: 'export' },
    { title: t('Sender'), value: (item) => item.from, cell: (item) => wrappedAddress(item.from ?? '') },
    isLegal && { title: t('Subject'), value: (item) => item.subject, kind: 'break' },
    { title: t('Time'), value: (item) => item.at && new Date(item.at).toISOString(), cell: (item) => (item.at ? time(item.at) : '') },
    { title: unsearched ? t('Reason') : t('State'), value: (item) => names[item.unsearched ?? item.state] },
  ];
  return list({
    title: t('Messages'),
    columns,
    load: (_, page) => call('GET /searches/{id}/messages', { path: { id }, query: { ...page, unsearched } }),
    buttons: isLegal && done && h('a', { class: 'button', download: '', href: download }, t('Download the messages')),
    empty: t('Nothing matches.'),
  });
}

/** @param {string} id */
function hold(id) {
  const submit = async (/** @type {FormValues} */ { name }) => {
    /** @type {Schema<'SearchHoldView'>[]} */
    const pages = [];
    do {
      pages.push(await call('POST /searches/{id}/hold', { path: { id }, body: { name, after: pages.at(-1)?.next } }));
    } while (pages.at(-1)?.next);
    notice(t('Accounts put under the hold: {count}', { count: number(pages.flatMap((page) => page.held).length) }));
    const deleted = pages.flatMap((page) => page.deleted).map(readable).join(', ');
    if (deleted) throw new Error(t('Deleted accounts must be restored before they can be held: {addresses}', { addresses: deleted }));
    const refused = pages.flatMap((page) => page.refused).map(readable).join(', ');
    if (refused) throw new Error(t('These accounts can get no further hold now: {addresses}', { addresses: refused }));
  };
  dialog({ title: t('Hold the accounts'), content: field(t('Name'), h('input', { name: 'name', required: true })), submit, label: t('Begin the hold') });
}
