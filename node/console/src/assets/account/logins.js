// @ts-check
// How an account logs in, as an administrator sets it: passwords, single sign-on, and allowed networks.

import { domainOf } from '../address_fields.js';
import { call } from '../client.js';
import { h } from '../dom.js';
import { date, time } from '../format.js';
import { confirm, dialog, form, showSecret, words } from '../forms.js';
import { t } from '../i18n.js';
import { body, facts } from '../layout.js';
import { reloadPage } from '../location.js';
import { generatePassword } from '../password.js';
import { attempt, button, card, changed, checkbox, field, notice } from '../ui.js';

/** @param {Schema<'ChangedSecuredView'>} found */
function showFindings({ app_passwords: passwords = [], tokens = [], recovery_address: recovery, second_factor: hadFactor, held_messages: held = 0, paused = [] }) {
  const deleted = [...passwords, ...tokens, recovery, hadFactor && t('Second factor')].filter(Boolean).join(', ');
  const text = t('Messages on hold in the queue: {held}. Paused forwards, filters and shares: {paused}.', { held, paused: paused.length });
  dialog({ title: t('The account is secured'), content: [h('p', {}, text), !!deleted && h('p', { class: 'break' }, t('Deleted credentials: {names}', { names: deleted }))] });
}

/** @param {string} address */
function setPassword(address) {
  const path = { address };
  const input = h('input', { name: 'password', type: 'password', autocomplete: 'new-password' });
  const submit = async (/** @type {FormValues} */ { password, revoke }) => {
    const secret = password || generatePassword();
    const change = { password: secret };
    if (revoke) showFindings(await call('POST /accounts/{address}/secure', { path, body: change }));
    else changed(t('The password is changed. Other logins have ended.'), await call('PATCH /accounts/{address}', { path, body: change }));
    if (!password) showSecret(address, t('This is the password. It is not shown again.'), secret);
    reloadPage();
  };
  const content = [
    field(t('New password'), input, t('Leave empty for a random password')),
    checkbox(t('The account was stolen: revoke all credentials, hold its queued mail, and pause its forwards, filters and shares'), 'revoke', false),
  ];
  dialog({ title: t('Set a password'), content, submit, label: t('Save') });
}

/**
 * Returns whether LDAP or SQL checks the passwords of a domain. An account without a password then gets no link.
 * @param {string} name
 */
export function hasExternalPasswords(name) {
  // The domain may be mistyped.
  return call('GET /domains/{name}/logins', { path: { name } }).then((logins) => logins.external_passwords, () => false);
}

/** @param {Schema<'PasswordLinkView'>} link */
export function urlOf(link) {
  return link.url ?? new URL(`.${link.path}`, location.href).href;
}

/**
 * Creates a link with which the user sets a password, and shows it.
 * @param {string} address
 */
export async function showPasswordLink(address) {
  const link = await call('POST /accounts/{address}/password-link', { path: { address } });
  const text = t('With this link the user sets a password. It works once, until {date}.', { date: date(link.expires) });
  showSecret(address, text, urlOf(link));
}

/**
 * A button that sends a link to the account's recovery address, if it has one that can get links.
 * @param {string} address
 */
export async function sendResetLink(address) {
  const path = { address };
  const { allowed, confirmed } = await call('GET /accounts/{address}/recovery-address', { path });
  const send = () => call('POST /accounts/{address}/reset-link', { path }).then(() => notice(t('The link is sent to the recovery address.')));
  return Boolean(allowed && confirmed) && button(t('Send a reset link'), () => attempt(send));
}

/**
 * A button that ends the account's locks after wrong passwords.
 * @param {string} address
 */
export function unlock(address) {
  const send = async () => changed(t('The account is unlocked.'), await call('POST /accounts/{address}/unlock', { path: { address } }));
  return button(t('Unlock'), () => attempt(send));
}

/**
 * Sets a temporary password and shows it, or ends it with `null`.
 * @param {string} address
 * @param {string | null} secret
 */
async function setTemporary(address, secret) {
  changed(t('Saved.'), await call('PATCH /accounts/{address}', { path: { address }, body: { temporary_password: secret } }));
  if (secret) showSecret(address, t('This second password works for one day. The user sees each login with it.'), secret);
  reloadPage();
}

/**
 * A card with the passwords of another account.
 * @param {Schema<'AccountView'>} account
 * @param {boolean} mayChange
 */
export async function passwords({ address, enabled, shared, has_password: hasPassword, temporary_password_expires: expires }, mayChange) {
  const until = expires && expires > Date.now() ? expires : undefined;
  const isExternal = !hasPassword && await hasExternalPasswords(domainOf(address));
  return card(t('Password'), body(
    h('p', {}, hasPassword ? t('The account has a password on this server.') : t('The account has no password on this server.')),
    isExternal && h('p', { class: 'muted' }, t('LDAP or SQL checks the password.')),
    until && h('p', { class: 'message warn' }, t('A temporary password works until {date}.', { date: time(until) })),
    mayChange && h('div', { class: 'row' },
      button(t('Set a password'), () => setPassword(address)),
      enabled && !shared && !isExternal && button(t('Password link'), () => attempt(() => showPasswordLink(address))),
      enabled && await sendResetLink(address),
      enabled && unlock(address),
      until
        ? button(t('End the temporary password'), () => attempt(() => setTemporary(address, null)), 'danger')
        : enabled && button(t('Temporary password'), () => attempt(() => setTemporary(address, generatePassword()))))));
}

/**
 * A card with the user of an identity provider to which the account is bound, if there is one.
 * @param {string} address
 * @param {boolean} mayChange
 */
export async function identity(address, mayChange) {
  const path = { address };
  const { issuer, subject } = await call('GET /accounts/{address}/identity', { path });
  const reset = () => confirm({
    title: t('Reset single sign-on?'),
    text: t('All sessions end. The next user of the provider that logs in with this address is bound to the account.'),
    label: t('Reset'),
    submit: async () => {
      changed(t('Saved.'), await call('DELETE /accounts/{address}/identity', { path }));
      reloadPage();
    },
  });
  return issuer && card(t('Single sign-on'), body(
    facts([[t('Provider'), issuer], [t('Id of the user'), subject]]), mayChange && h('div', {}, button(t('Reset'), reset, 'danger'))));
}

/**
 * A card with the networks from which the account may log in.
 * @param {Schema<'AccountView'>} account
 */
export function loginNetworks(account) {
  const { address, login_networks: networks = [] } = account;
  const input = h('textarea', { name: 'login_networks', rows: 2, value: networks.join('\n'), placeholder: '192.0.2.0/24', spellcheck: 'false' });
  const content = field(t('Logins only from these networks'), input, t('One on each line. Empty: the setting of the domain applies.'));
  const submit = async (/** @type {FormValues} */ given) => {
    const change = { login_networks: words(given.login_networks) };
    changed(t('Saved.'), await call('PATCH /accounts/{address}', { path: { address }, body: change, unchanged: account }));
  };
  return card(t('Networks'), form({ content, submit, label: t('Save'), class: 'body' }));
}
