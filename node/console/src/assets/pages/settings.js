// @ts-check
// What concerns the whole server: its settings, administrators and storage.

import { call } from '../client.js';
import { domainChoice } from '../domain_choice.js';
import { h } from '../dom.js';
import { form } from '../forms.js';
import { t } from '../i18n.js';
import { head, tabs } from '../layout.js';
import { reloadPage } from '../location.js';
import { card, changed, field } from '../ui.js';
import { administrators } from './settings/administrators.js';
import { storage } from './settings/storage.js';

/** @param {Visit} visit */
export async function show({ session }) {
  return [head(t('Settings')), await tabs([
    { name: 'general', title: t('General'), show: () => general(session) },
    { name: 'administrators', title: t('Administrators'), show: administrators },
    { name: 'storage', title: t('Storage'), show: () => storage(session) },
  ])];
}

/** @param {Visit['session']} session */
async function general({ role }) {
  const settings = await call('GET /settings');
  const domain = await domainChoice({ value: settings.default_domain ?? undefined });
  domain.name = 'default_domain';
  if (!settings.default_domain) domain.value = '';
  const postmaster = h('input', { name: 'postmaster', 'data-targets': true, inputmode: 'email', value: settings.postmaster ?? '' });
  const content = [
    h('div', { class: 'fields' },
      field(t('Default domain'), domain, t('For login names without a domain')),
      field(t('Postmaster'), postmaster, t('Gets the mail to postmaster without a domain'))),
    h('p', { class: 'small' }, h('a', { href: '#/configuration' }, t('Limits, filters and connections to other services'))),
  ];
  if (!role.mail_access) {
    domain.disabled = true;
    postmaster.disabled = true;
    return card(t('General'), h('div', { class: 'body stack' }, content, h('p', {}, t('Changing this needs the right to access mail.'))));
  }
  const submit = async (/** @type {FormValues} */ given) => {
    const body = { default_domain: given.default_domain || undefined, postmaster: given.postmaster || null };
    changed(t('Saved.'), await call('PATCH /settings', { body, unchanged: settings }));
    reloadPage();
  };
  return card(t('General'), form({ content, submit, label: t('Save'), class: 'body' }));
}
