// One account: storage, password, forwarding, aliases, filters and role.

import { absence } from '../absence.js';
import { aliasesOf } from '../aliases.js';
import { appPasswords } from '../app_passwords.js';
import { get, patch, path, post, put, remove } from '../api.js';
import { devices } from '../devices.js';
import { h } from '../dom.js';
import { date, number, readQuota, size } from '../format.js';
import { t } from '../i18n.js';
import { readable } from '../names.js';
import { generatePassword } from '../password.js';
import { secondFactor } from '../second_factor.js';
import { confirm, dialog, form, showSecret } from '../forms.js';
import { head } from '../layout.js';
import { attempt, button, card, changed, checkbox, field } from '../ui.js';
import { state, usage } from '../usage.js';

export async function show({ session, parts: [address] }) {
  const [account, role] = await Promise.all([get(path(['accounts', address])), get(path(['accounts', address, 'role']))]);
  const below = h('div', { class: 'row small muted' }, state(account), account.name && h('span', {}, account.name), h('span', {}, t('created {date}', { date: date(account.created) })));
  const refresh = () => dispatchEvent(new HashChangeEvent('hashchange'));
  const suspend = () => attempt(async () => {
    const answer = await patch(path(['accounts', address]), { enabled: !account.enabled });
    changed(answer.enabled ? t('The account can log in again.') : t('The account cannot log in. It still receives mail.'), answer);
    refresh();
  });
  const actions = [
    h('a', { class: 'button', href: `#/${path(['trace'], { recipient: address })}` }, t('Trace')),
    session.role.mail_access && address !== session.address && button(t('Set a password'), () => setPassword(address)),
    session.role.mail_access && address !== session.address && !account.shared && button(t('Password link'), () => attempt(() => showPasswordLink(address))),
    button(account.enabled ? t('Suspend') : t('Enable'), suspend),
    button(t('Delete'), () => deleteAccount(account), 'danger'),
  ];
  return [
    head(readable(address), { crumb: [t('Accounts'), '#/accounts'], below, actions }),
    h('div', { class: 'columns' },
      h('div', { class: 'stack' }, settings(account, session), aliasesOf(address)),
      h('div', { class: 'stack' }, storage(account), (session.role.mail_access || address === session.address) && absence(address), secondFactor(address, address === session.address), appPasswords(address, address === session.address), roleCard(address, role, session))),
    devices(address),
  ];
}

function storage(account) {
  return card(t('Storage'), h('dl', { class: 'facts body' },
    h('dt', {}, t('Used')), h('dd', { class: 'number' }, usage(account)),
    h('dt', {}, t('Messages')), h('dd', { class: 'number' }, number(account.messages))));
}

function settings(account, session) {
  const quota = () => (account.quota_octets === null ? '' : size(account.quota_octets));
  const content = [
    h('div', { class: 'fields' },
      field(t('Name'), h('input', { name: 'name', value: account.name })),
      field(t('Quota'), h('input', { name: 'quota', value: quota(), placeholder: t('none') })),
      session.role.server && field(t('External recipients per day'), h('input', { name: 'recipients', inputmode: 'numeric', value: account.recipients_per_day ?? '', placeholder: t('Server default') }))),
    field(t('Forward mail to'), h('textarea', { name: 'forward', rows: 2, value: account.forward.join('\n') }), t('One address on each line')),
    checkbox(t('Keep a copy of forwarded mail'), 'keep_copy', account.keep_copy),
  ];
  const submit = async (given) => {
    const change = { name: given.name, keep_copy: given.keep_copy, forward: given.forward.split(/[\s,]+/).filter(Boolean) };
    if (given.quota !== quota()) change.quota_octets = readQuota(given.quota);
    if (session.role.server) change.recipients_per_day = given.recipients ? Number(given.recipients) : null;
    const answer = await patch(path(['accounts', account.address]), change);
    Object.assign(account, answer);
    changed(t('Saved.'), answer);
  };
  return card(t('Settings'), form({ content, submit, label: t('Save'), class: 'body' }));
}

function roleCard(address, role, session) {
  const content = [
    session.role.server && checkbox(t('Administers the whole server'), 'server', role.server),
    field(t('Administers these domains'), h('input', { name: 'domains', value: role.domains.join(' '), placeholder: t('none') }), t('Separate names with spaces')),
    session.role.mail_access && checkbox(t('May set passwords and forwarding of others, and so read their mail'), 'mail_access', role.mail_access),
  ];
  const submit = async (given) => {
    const domains = given.domains.split(/[\s,]+/).filter(Boolean);
    await put(path(['accounts', address, 'role']), { server: given.server ?? role.server, domains, mail_access: given.mail_access });
    changed(t('Saved.'));
  };
  return card(t('Role'), form({ content, submit, label: t('Save'), class: 'body' }));
}

function setPassword(address) {
  const input = h('input', { name: 'password', type: 'password', autocomplete: 'new-password' });
  const submit = async ({ password, revoke }) => {
    const secret = password || generatePassword();
    changed(t('The password is changed. Other logins have ended.'), await patch(path(['accounts', address]), { password: secret }));
    if (!password) showSecret(address, t('This is the password. It is not shown again.'), secret);
    if (!revoke) return;
    await remove(path(['accounts', address, 'credentials']));
    dispatchEvent(new HashChangeEvent('hashchange'));
  };
  const content = [field(t('New password'), input, t('Leave empty for a random password')), checkbox(t('Also revoke all app passwords and tokens'), 'revoke', false)];
  dialog({ title: t('Set a password'), content, submit, label: t('Save') });
}

async function showPasswordLink(address) {
  const link = await post(path(['accounts', address, 'password-link']));
  showSecret(address, t('With this link the user sets a password. It works once, until {date}.', { date: date(link.expires) }), link.url ?? new URL(`.${link.path}`, location.href).href);
}

function deleteAccount({ address, messages, used_octets: used }) {
  confirm({
    title: t('Delete {name}?', { name: address }),
    text: t('{count} messages ({size}) are deleted with it. The operator can restore the account for 14 days.', { count: number(messages), size: size(used) }),
    label: t('Delete the account'),
    word: address,
    submit: async () => {
      changed(t('{name} is deleted.', { name: address }), await remove(path(['accounts', address])));
      location.hash = '#/accounts';
    },
  });
}
