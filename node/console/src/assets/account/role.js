// @ts-check
// What an account administers.

import { call } from '../client.js';
import { h } from '../dom.js';
import { form, words } from '../forms.js';
import { t } from '../i18n.js';
import { reloadPage } from '../location.js';
import { card, changed, checkbox, field } from '../ui.js';

/**
 * Returns whether the role `own` has every right of `other`. Only then may it change that account.
 * @param {Schema<'RoleView'>} own
 * @param {Schema<'RoleView'>} other
 * @returns {boolean}
 */
export function covers(own, other) {
  if (other.limited) {
    const { roles = [], server, domains } = other.limited;
    const isLegal = roles.includes('legal');
    return covers(own, { server: server || isLegal, domains, mail_access: isLegal || roles.includes('password-links') });
  }
  const hasScope = own.server || (!other.server && (other.domains ?? []).every((name) => own.domains?.includes(name)));
  return Boolean(hasScope && (own.mail_access || !other.mail_access));
}

/**
 * Returns the limited roles, each with its label.
 * @returns {[Schema<'LimitedRoleName'>, string][]}
 */
export function limitedRoles() {
  return [
    ['helpdesk', t('Helpdesk')],
    ['password-links', t('Is shown password links, and so can read mail')],
    ['auditor', t('Auditor')],
    ['legal', t('Legal: holds, searches and reads mail')],
  ];
}

/**
 * A card that changes the role of an account. It also names the role that an identity provider's groups give.
 * @param {string} address
 * @param {Schema<'RoleView'>} role
 * @param {Visit['session']} session
 */
export async function roleCard(address, role, session) {
  const path = { address };
  const { role: given } = await call('GET /accounts/{address}/identity', { path });
  const scope = given?.server ? t('the whole server') : given?.domains?.join(', ');
  const reach = role.limited ?? role;
  const offered = limitedRoles().filter(([name]) => covers(session.role, { limited: { roles: [name] } }));
  const domains = h('input', { name: 'domains', value: reach.domains?.join(' '), placeholder: t('none'), autocapitalize: 'none' });
  const content = [
    !!scope && h('p', { class: 'message' }, t('By its groups at the identity provider, the account also administers: {scope}', { scope })),
    session.role.server && checkbox(t('Administers the whole server'), 'server', reach.server),
    field(t('Administers these domains'), domains, t('Separate names with spaces')),
    session.role.mail_access && checkbox(t('May set passwords and forwarding of others, and so read their mail'), 'mail_access', role.mail_access),
    h('p', { class: 'muted' }, t('With one of these roles the account is no administrator, and may do there only what the role allows:')),
    offered.map(([name, label]) => checkbox(label, name, role.limited?.roles?.includes(name))),
  ];
  const submit = async (/** @type {FormValues} */ { server = reach.server, domains: names, mail_access, ...given }) => {
    const roles = offered.map(([name]) => name).filter((name) => given[name]);
    const body = roles.length ? { limited: { roles, server, domains: words(names) } } : { server, domains: words(names), mail_access };
    changed(t('Saved.'), await call('PUT /accounts/{address}/role', { path, body, unchanged: role }));
    reloadPage();
  };
  return card(t('Role'), form({ content, submit, label: t('Save'), class: 'body readable' }));
}
