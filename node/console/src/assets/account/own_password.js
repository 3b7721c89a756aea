// @ts-check
// The form in which users change their own password.

import { call } from '../client.js';
import { h } from '../dom.js';
import { fieldError, form } from '../forms.js';
import { t } from '../i18n.js';
import { reloadPage } from '../location.js';
import { card, changed, checkbox, field } from '../ui.js';

/** @param {Schema<'AccountView'>} account */
export function ownPassword({ address, has_password: hasPassword, temporary_password_expires: temporary }) {
  if (!hasPassword && !temporary) {
    const text = t('This server does not store your password. Change it in the directory of your organization, or ask an administrator.');
    return card(t('Password'), h('p', { class: 'body muted' }, text));
  }
  const path = { address };
  const input = (/** @type {string} */ name, autocomplete = 'new-password') => h('input', { name, type: 'password', autocomplete, required: true });
  const content = [
    h('input', { type: 'text', autocomplete: 'username', value: address, hidden: true }),
    field(t('Current password'), input('current', 'current-password')),
    field(t('New password'), input('new')),
    field(t('New password again'), input('again')),
    h('p', { class: 'muted' }, t('Check your recovery address afterwards. If you did not choose your current password yourself, the app passwords that were set up with it can end, and filters and shares can pause until you confirm them.')),
    checkbox(t('Somebody else gave me the old password, or may know it: end all app passwords, tokens and scheduled messages, and pause my filters and shares'), 'was_given', false),
  ];
  const submit = async (/** @type {FormValues} */ given) => {
    if (given.new !== given.again) throw fieldError('again', t('The new passwords differ.'));
    const reply = await call('PUT /accounts/{address}/password', { path, body: { current: given.current, new: given.new, was_given: Boolean(given.was_given) } });
    changed(t('The password is changed. Other logins have ended.'), reply);
    reloadPage();
  };
  return card(t('Password'), form({ content, submit, label: t('Change the password'), class: 'body' }));
}
