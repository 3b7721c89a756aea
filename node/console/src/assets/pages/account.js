// @ts-check
// The administrator's page of one account.

import { addresses } from '../account/addresses.js';
import { calendars } from '../account/calendars.js';
import { absence, forwarding, ownFolders, pausedTab, rulesCard, senders } from '../account/filters.js';
import { deletedAccount, findDeleted, handOverButton } from '../account/leaver.js';
import { identity, loginNetworks, passwords } from '../account/logins.js';
import { ownPassword } from '../account/own_password.js';
import { recoveryAddress } from '../account/recovery.js';
import { covers, roleCard } from '../account/role.js';
import { scripts } from '../account/scripts.js';
import { convert, deleteAccount, enable, rename, settings, suspend } from '../account/settings.js';
import { sharing } from '../account/sharing.js';
import { spamFilter } from '../account/spam_filter.js';
import { backupLink, legalHold, searchIndex, storageTiles } from '../account/storage.js';
import { tokens } from '../account/tokens.js';
import { transfer } from '../account/transfer.js';
import { domainOf } from '../address_fields.js';
import { appPasswords } from '../app_passwords.js';
import { call, unless } from '../client.js';
import { deletedMail } from '../deleted.js';
import { devices } from '../devices.js';
import { h } from '../dom.js';
import { date } from '../format.js';
import { t } from '../i18n.js';
import { head, tabs, tile } from '../layout.js';
import { href } from '../location.js';
import { readable } from '../names.js';
import { secondFactor } from '../second_factor.js';
import { attempt, badge, button } from '../ui.js';

/**
 * An account, and what the administrator may do with it.
 * @typedef {object} Subject
 * @property {Schema<'AccountDetails'>} account
 * @property {Schema<'RoleView'>} role the account's role
 * @property {Visit['session']} session
 * @property {boolean} isOwn
 * @property {boolean} isCovered whether the account has no right that the administrator lacks
 * @property {boolean} mayChange whether the administrator may make changes that give access to its mail
 */

/** @param {Visit} visit */
export async function show({ session, parts: [address], query }) {
  const account = query.id ? undefined : await unless(call('GET /accounts/{address}', { path: { address } }), 404);
  if (!account) {
    const deleted = await findDeleted(address, query.id);
    if (deleted) return deletedAccount(deleted, session);
    return head(readable(address), { crumb: [t('Accounts'), '#/accounts'], below: t('There is no account with this address.') });
  }
  const role = await call('GET /accounts/{address}/role', { path: { address } });
  const isOwn = account.address === session.address;
  const isCovered = covers(session.role, role);
  const subject = { account, role, session, isOwn, isCovered, mayChange: isOwn || (isCovered && Boolean(session.role.mail_access)) };
  return [heading(subject), await sections(subject)];
}

/** @param {Subject} subject */
function heading({ account, role, session, isOwn, isCovered, mayChange }) {
  const { address, name, enabled, shared, source } = account;
  const below = h('div', { class: 'row small muted' },
    shared && badge(t('Shared'), 'good'), enabled ? !shared && badge(t('Active'), 'good') : badge(t('Suspended'), 'warn'),
    !!account.on_old_server && badge(t('On the old server'), 'warn'),
    (role.server || !!role.domains?.length) && badge(t('Administrator')), !!source && badge(t('Managed by {name}', { name: source })),
    !!name && h('span', { class: 'break' }, name));
  const actions = [
    mayChange && !enabled && !shared && handOverButton(address),
    h('a', { class: 'button', href: href(['trace'], { recipient: address }) }, t('Trace')),
    isCovered && session.role.mail_access && button(t('Rename'), () => rename(account)),
    isCovered && !isOwn && (enabled ? button(t('Suspend'), () => suspend(account)) : button(t('Enable'), () => attempt(() => enable(account)))),
    mayChange && !isOwn && button(t('Delete'), () => deleteAccount(account), 'danger'),
  ];
  return head(readable(address), { crumb: [t('Accounts'), '#/accounts'], below, actions });
}

/** @param {Subject} subject */
async function sections(subject) {
  const { account, role, session, isOwn, mayChange } = subject;
  const { address, shared } = account;
  const mayOpenMail = isOwn || (mayChange && (shared || !account.enabled));
  const shares = mayOpenMail && { name: 'sharing', title: shared ? t('Members') : t('Sharing'), show: () => sharing(account, isOwn) };
  const mayForget = isOwn || (subject.isCovered && Boolean(session.may_destroy_mail));
  const spam = async () => [mayChange && senders(address), await spamFilter(address, mayChange, mayForget)];
  return tabs([
    shared && shares,
    { name: 'settings', title: t('Settings'), show: () => general(subject) },
    await pausedTab(address, isOwn),
    !shared && { name: 'security', title: t('Security'), show: () => security(subject) },
    !shared && mayChange && { name: 'role', title: t('Role'), show: () => roleCard(address, role, session) },
    !shared && shares,
    mayChange && { name: 'filters', title: t('Filters'), show: () => filters(subject) },
    { name: 'senders', title: t('Senders'), show: spam },
    mayOpenMail && { name: 'calendars', title: t('Calendars'), show: () => calendars(address, isOwn) },
    { name: 'addresses', title: t('Addresses'), show: () => addresses(address, mayChange) },
    (mayChange || session.role.server) && { name: 'storage', title: t('Stored mail'), show: () => storedMail(subject) },
    mayChange && { name: 'transfer', title: t('Import and export'), show: () => transfer(address, session) },
    mayOpenMail && { name: 'deleted', title: t('Deleted mail'), show: () => deletedMail(address) },
  ]);
}

/** @param {Subject} subject */
async function general({ account, session, isOwn, isCovered, mayChange }) {
  const { source, shared } = account;
  const domain = await unless(call('GET /domains/{name}', { path: { name: domainOf(account.address) } }), 403, 404);
  const conversion = shared ? t('Make it a personal account') : t('Make it a shared mailbox');
  return [
    storageTiles(account, tile({ label: t('Created'), value: date(account.created) })),
    !!source && h('p', { class: 'message' }, t('The directory {name} manages this account. Change its name, address and state there.', { name: source })),
    !!account.sending_held && h('p', { class: 'message' }, t('It has exceeded its hourly limit. Its mail waits in the queue until an administrator releases or cancels it.')),
    !!account.filter_forwards && h('p', { class: 'message break' },
      t('Its own mail filter is set to forward to {targets}.', { targets: account.filter_forwards.join(', ') })),
    isCovered ? await settings(account, session, Boolean(domain?.relay_to)) : h('p', { class: 'message' }, t('You cannot change this account, because it has rights that you lack.')),
    mayChange && !isOwn && !source && h('div', {}, button(conversion, () => convert(account), 'plain')),
  ];
}

/** @param {Subject} subject */
async function security({ account, role, session, isOwn, mayChange }) {
  const { address } = account;
  return [
    h('div', { class: 'columns' },
      h('div', { class: 'stack' }, isOwn ? ownPassword(account) : await passwords(account, mayChange),
        secondFactor(address, isOwn, undefined, { mayRemove: mayChange })),
      h('div', { class: 'stack' }, await identity(address, mayChange), await recoveryAddress(address, isOwn, mayChange),
        mayChange && loginNetworks(account))),
    appPasswords(address, isOwn, mayChange),
    (role.server || !!role.domains?.length) && tokens(address, session),
    devices(address),
  ];
}

/** @param {Subject} subject */
async function filters({ account, isOwn }) {
  const { address } = account;
  const filter = await call('GET /accounts/{address}/filter', { path: { address } });
  return [
    h('div', { class: 'columns' }, absence(account, filter), forwarding(account, filter)),
    rulesCard(account, filter, async () => (isOwn ? ownFolders(address) : [])),
    scripts(address, filter),
  ];
}

/** @param {Subject} subject */
async function storedMail({ account: { address }, session: { role }, mayChange }) {
  return h('div', { class: 'columns' },
    role.server && await legalHold(address, Boolean(role.mail_access)),
    role.server && role.mail_access && backupLink(address),
    mayChange && searchIndex(address));
}
