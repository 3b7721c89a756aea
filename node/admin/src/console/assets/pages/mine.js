// The logged-in account's own page: password, devices, aliases, absence note, deleted mail and message trace.

import { get, path, put, remove } from '../api.js';
import { absence } from '../absence.js';
import { aliasesOf } from '../aliases.js';
import { appPasswords } from '../app_passwords.js';
import { changesByOthers } from '../changes.js';
import { clientSetup } from '../client_setup.js';
import { deletedMail } from '../deleted.js';
import { devices } from '../devices.js';
import { fill, h } from '../dom.js';
import { groupsOfOwner } from '../groups.js';
import { t } from '../i18n.js';
import { secondFactor } from '../second_factor.js';
import { messages } from '../steps.js';
import { usage } from '../usage.js';
import { form } from '../forms.js';
import { head } from '../layout.js';
import { card, changed, checkbox, choice, field } from '../ui.js';

export async function show({ session }) {
  const { address } = session;
  const account = await get(path(['accounts', address]));
  const below = h('p', { class: 'muted number' }, t('{name}, storage used: ', { name: account.name || address }), usage(account));
  return [
    head(t('My account'), { below }),
    h('div', { class: 'columns' },
      h('div', { class: 'stack' }, absence(address), clientSetup(address)),
      h('div', { class: 'stack' }, password(account), secondFactor(address, true), appPasswords(address, true), aliasesOf(address), groupsOfOwner(address))),
    devices(address),
    changesByOthers(address),
    deletedMail(address),
    mail(address),
  ];
}

function password({ address, has_password, temporary_password_expires }) {
  if (!has_password && !temporary_password_expires) {
    const text = t('This server does not store your password. Change it in the directory of your organization, or ask an administrator.');
    return card(t('Password'), h('p', { class: 'body muted' }, text));
  }
  const input = (name, autocomplete) => h('input', { name, type: 'password', autocomplete, required: true });
  const content = [
    h('input', { type: 'text', autocomplete: 'username', value: address, hidden: true }),
    field(t('Current password'), input('current', 'current-password')),
    field(t('New password'), input('new', 'new-password')),
    field(t('New password again'), input('again', 'new-password')),
    checkbox(t('Also revoke all app passwords and tokens'), 'revoke', false),
  ];
  const submit = async (given, element) => {
    if (given.new !== given.again) throw new Error(t('The new passwords differ.'));
    const answer = await put(path(['accounts', address, 'password']), { current: given.current, new: given.new });
    element.reset();
    changed(t('The password is changed. Other logins have ended.'), answer);
    if (!given.revoke) return;
    await remove(path(['accounts', address, 'credentials']));
    dispatchEvent(new HashChangeEvent('hashchange'));
  };
  return card(t('Password'), form({ content, submit, label: t('Change the password'), class: 'body' }));
}

/** The trace of the account's own mail. */
function mail(address) {
  const results = h('div');
  const direction = choice('direction', [['recipient', t('Received')], ['sender', t('Sent')]]);
  direction.setAttribute('aria-label', t('My mail'));
  const list = () => fill(results, messages({ [direction.value]: address }));
  direction.addEventListener('change', list);
  list();
  return h('section', { class: 'stack' }, h('div', { class: 'row' }, h('h2', {}, t('My mail')), h('div', {}, direction)), results);
}
