// @ts-check
// The tokens with which programs use the admin API in the name of an administrator.

import { all, call } from '../client.js';
import { confirmationFields } from '../confirmation.js';
import { h } from '../dom.js';
import { date } from '../format.js';
import { confirm, dialog, showSecret, words } from '../forms.js';
import { t } from '../i18n.js';
import { list } from '../list.js';
import { attempt, badge, button, changed, checkbox, choice, field } from '../ui.js';

/**
 * @param {Visit['session']} session
 * @param {() => void} done
 */
async function create({ address, role }, done) {
  const content = [
    field(t('Name'), h('input', { name: 'name', required: true, placeholder: 'Ansible' })),
    field(t('Expires'), choice('days', [30, 90, 365].map((days) => [days, t('After {days} days', { days })]), '90')),
    field(t('Only for these domains'), h('input', { name: 'domains', autocapitalize: 'none' }), t('Empty: all that you administer')),
    checkbox(t('May only read'), 'read_only', false),
    role.mail_access && checkbox(t('May set passwords and forwarding of others, and so read their mail'), 'mail_access', false),
    await confirmationFields(address),
  ];
  const submit = async (/** @type {FormValues} */ { name, days, domains, read_only, mail_access, password, code }) => {
    const body = { name, days: Number(days), domains: domains ? words(domains) : null, read_only, mail_access, password, code };
    const { token } = await call('POST /accounts/{address}/tokens', { path: { address }, body });
    done();
    showSecret(name, t('This is the token. It is not shown again.'), token);
  };
  dialog({ title: t('Create an API token'), content, submit, label: t('Create') });
}

/**
 * A list of the API tokens of an account. Only the account itself can create one.
 * @param {string} address
 * @param {Visit['session']} session
 */
export function tokens(address, session) {
  const isOwn = address === session.address;
  const remove = (/** @type {Schema<'ApiTokenView'>} */ { id, name }) => confirm({
    title: t('Delete {name}?', { name }),
    text: t('Programs can no longer use this token.'),
    label: t('Delete'),
    submit: async () => {
      changed(t('{name} is deleted.', { name }), await call('DELETE /accounts/{address}/tokens/{id}', { path: { address, id } }));
      element.reload();
    },
  });
  const scope = (/** @type {Schema<'ApiTokenView'>} */ { role, domains, read_only, mail_access }) => {
    const names = role && !role.server ? role.domains ?? [] : domains;
    if (names?.length === 0) return badge(t('Has lost its rights'), 'bad');
    return [
      h('span', { class: 'break' }, names?.join(', ') ?? t('All domains of the role')), ' ',
      read_only && badge(t('May only read')), mail_access && badge(t('Access to mail'), 'warn'),
    ];
  };
  const element = list({
    title: t('API tokens'),
    items: () => all('GET /accounts/{address}/tokens', { path: { address } }),
    columns: [
      { title: t('Name'), value: (token) => token.name },
      { title: t('Works for'), cell: scope },
      { title: t('Expires'), cell: ({ expires }) => (expires <= Date.now() ? badge(t('Expired'), 'bad') : date(expires)) },
      (isOwn || session.role.mail_access) && { title: '', cell: (token) => button(t('Delete'), () => remove(token), 'plain danger'), kind: 'actions' },
    ],
    buttons: isOwn && button(t('Create a token'), () => attempt(() => create(session, () => element.reload())), 'plain'),
    empty: t('With a token, a program uses the admin API with the role of this account.'),
  });
  return element;
}
