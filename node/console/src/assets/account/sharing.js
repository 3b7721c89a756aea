// @ts-check
// The people and groups that may open the folders of an account.

import { all, call } from '../client.js';
import { h } from '../dom.js';
import { confirm, dialog } from '../forms.js';
import { t } from '../i18n.js';
import { list } from '../list.js';
import { readable } from '../names.js';
import { attempt, badge, button, choice, field, notice } from '../ui.js';
import { RIGHTS, addMembers } from './members.js';

/** @typedef {Schema<'ShareView'>} Share */

/** @param {Schema<'AccountView'>} account */
function levels({ shared }) {
  const send = shared ? [[RIGHTS.send, t('Read, write and send as')]] : [];
  return [[RIGHTS.read, t('Read')], [RIGHTS.write, t('Read and write')], ...send];
}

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
  const general = new Set(shares.filter((share) => !share.mailbox).map(key));
  return shares.filter((share) => !share.mailbox || !general.has(key(share)));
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
      field(t('Rights'), choice('rights', levels(account), shared ? RIGHTS.send : RIGHTS.read)),
    ],
    label: shared ? t('Add') : t('Share'),
    submit: ({ members, rights, mailbox }) => addMembers(address, members, { rights, mailbox: mailbox || undefined }).finally(done),
  });
}

/**
 * A list of the shares of an account.
 * @param {Schema<'AccountView'>} account
 * @param {boolean} isOwn
 */
export function sharing(account, isOwn) {
  const path = { address: account.address };
  const set = (/** @type {Share} */ share, /** @type {string} */ rights) =>
    call('PUT /accounts/{address}/shares', { path, body: { ...share, rights } });
  const rightsOf = (/** @type {Share} */ share) => {
    if (share.negative) return badge(t('Denied: {rights}', { rights: share.rights }), 'warn');
    const options = levels(account);
    if (!options.some(([rights]) => rights === share.rights)) options.push([share.rights, t('Other: {rights}', { rights: share.rights })]);
    const select = choice('', options, share.rights);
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
      : t('No folder is shared. Colleagues find shared folders in their mail programs, below Other Users.'),
  });
  return element;
}
