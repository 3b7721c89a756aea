// @ts-check
// The people and groups that may open the folders of an account, or send on its behalf.

import { all, call } from '../client.js';
import { h } from '../dom.js';
import { confirm, dialog } from '../forms.js';
import { t } from '../i18n.js';
import { list } from '../list.js';
import { readable } from '../names.js';
import { attempt, badge, button, choice, field, notice } from '../ui.js';
import { RIGHTS, addMembers } from './members.js';

/** @typedef {Schema<'ShareView'>} Share */

/** Follows the letters of a level that includes sending on behalf of a person. A `p` alone does not. */
const ON_BEHALF = '+';

/**
 * @param {Schema<'AccountView'>} account
 * @param {boolean} maySend whether the share can include sending on behalf of a person
 */
function levels({ shared }, maySend) {
  const usual = [[RIGHTS.read, t('Read')], [RIGHTS.write, t('Read and write')]];
  if (shared) return [...usual, [RIGHTS.send, t('Read, write and send as')]];
  const sending = [['p', t('Only send on behalf')], [`${RIGHTS.read}p`, t('Read and send on behalf')], [RIGHTS.send, t('Read, write and send on behalf')]];
  return [...usual, ...(maySend ? sending.map(([rights, name]) => [rights + ON_BEHALF, name]) : [])];
}

/**
 * Returns the fields of a request that grants a level.
 * @param {string} level
 */
function rightsAt(level) {
  const rights = level.replace(ON_BEHALF, '');
  return { rights, on_behalf: rights.includes('p') ? level.endsWith(ON_BEHALF) : undefined };
}

/** @param {Share} share */
const levelOf = (share) => share.rights + (share.on_behalf ? ON_BEHALF : '');

/** @param {Share} share */
const hasInbox = (share) => (share.mailbox ?? 'INBOX') === 'INBOX';

/**
 * The server names an account or group that no longer exists by its id.
 * @param {Share} share
 */
const isStale = (share) => share.with !== 'anyone' && !share.with.includes('@');

/** @param {Share} share */
function grantee(share) {
  if (isStale(share)) return t('A deleted account or group');
  return share.with === 'anyone' ? t('Everyone in the domain') : readable(share.with);
}

/**
 * Returns the shares, without the entries of single folders that only repeat one for all folders.
 * @param {string} address
 */
async function load(address) {
  const shares = await all('GET /accounts/{address}/shares', { path: { address } });
  const key = (/** @type {Share} */ share) => `${share.with} ${share.negative} ${share.rights}`;
  const general = new Map(shares.filter((share) => !share.mailbox).map((share) => [key(share), share]));
  return shares.filter((share) => {
    const wider = share.mailbox && general.get(key(share));
    return !wider || (hasInbox(share) && wider.on_behalf !== share.on_behalf);
  });
}

/**
 * @param {Schema<'AccountView'>} account
 * @param {boolean} isOwn only the account itself can list its folders
 * @param {() => void} done
 */
async function add(account, isOwn, done) {
  const { address, shared } = account;
  const folders = isOwn && await all('GET /accounts/{address}/mailboxes', { path: { address } });
  const input = h('textarea', { name: 'members', rows: 2, required: true, autocapitalize: 'none', spellcheck: 'false' });
  dialog({
    title: shared ? t('Add members') : t('Share folders'),
    content: [
      field(t('People or groups'), input, t('Their addresses. The word anyone stands for everyone in the domain.')),
      folders && field(t('Folder'), choice('mailbox', [['', t('All folders')], ...folders.map(({ name }) => [name, name])]),
        t('The folders below it are shared too.')),
      field(t('Rights'), choice('rights', levels(account, isOwn), shared ? RIGHTS.send : RIGHTS.read),
        isOwn ? t('Mail that is sent on your behalf names you as its author, and the other person as its sender. You get a copy in Sent.') : undefined),
    ],
    label: shared ? t('Add') : t('Share'),
    submit: ({ members, rights, mailbox }) => addMembers(address, members, { ...rightsAt(rights), mailbox: mailbox || undefined }).finally(done),
  });
}

/**
 * A list of the shares of an account.
 * @param {Schema<'AccountView'>} account
 * @param {boolean} isOwn
 */
export function sharing(account, isOwn) {
  const path = { address: account.address };
  const set = (/** @type {Share} */ share, /** @type {string} */ level) => {
    // Only responses have the field `paused`.
    const body = { ...share, paused: undefined, ...rightsAt(level) };
    return call('PUT /accounts/{address}/shares', { path, body });
  };
  const rightsOf = (/** @type {Share} */ share) => {
    if (share.negative) return badge(t('Denied: {rights}', { rights: share.rights }), 'warn');
    if (share.paused) return badge(t('Paused'), 'warn');
    const options = levels(account, isOwn && hasInbox(share) && share.with !== 'anyone');
    const { rights } = share;
    const other = share.on_behalf ? t('Send on behalf, and: {rights}', { rights }) : t('Other: {rights}', { rights });
    if (!options.some(([level]) => level === levelOf(share))) options.push([levelOf(share), other]);
    const select = choice('', options, levelOf(share));
    select.setAttribute('aria-label', t('Rights of {name}', { name: grantee(share) }));
    select.disabled = isStale(share);
    select.addEventListener('change', async () => {
      if (await attempt(() => set(share, select.value))) notice(t('Saved.'));
      element.reload();
    });
    return select;
  };
  const remove = (/** @type {Share} */ share) => confirm({
    title: t('Remove {name}?', { name: grantee(share) }),
    text: t('The change applies at once, also in mail programs that have the folder open.'),
    label: t('Remove'),
    submit: async () => {
      await (isStale(share) ? call('POST /accounts/{address}/shares/repair', { path }) : set(share, ''));
      element.reload();
    },
  });
  const open = () => attempt(() => add(account, isOwn, () => element.reload()));
  const element = list({
    title: account.shared ? t('Members') : t('Shared folders'),
    items: () => load(account.address),
    columns: [
      { title: t('Shared with'), value: grantee, sort: 'with' },
      { title: t('Folder'), value: (share) => share.mailbox ?? t('All folders'), sort: 'folder' },
      { title: t('Rights'), cell: rightsOf, value: (share) => share.rights, kind: 'rights' },
      { title: '', cell: (share) => button(t('Remove'), () => remove(share), 'plain danger'), kind: 'actions' },
    ],
    sort: 'with',
    buttons: button(account.shared ? t('Add members') : t('Share folders'), open, 'primary'),
    empty: account.shared
      ? t('This mailbox has no members yet. Members find it in their mail programs, below Shared.')
      : t('No folder is shared. Colleagues find shared folders in their mail programs, below Other Users. You can also let them send on your behalf.'),
  });
  return element;
}
