// @ts-check
// The login page.

import { ApiError, call } from './client.js';
import { fill, h } from './dom.js';
import { form } from './forms.js';
import { languages } from './frame.js';
import { t } from './i18n.js';
import { field } from './ui.js';

/**
 * Returns the content of the login page.
 * @param {() => void} restart called after the login, and after a change of language
 * @returns {Promise<Child>}
 */
export async function loginPage(restart) {
  const codeField = h('div');
  const submit = async (/** @type {FormValues} */ { login, password, code }) => {
    try {
      await call('POST /session', { body: { login, password, code } });
    } catch (error) {
      if (!(error instanceof ApiError) || error.kind !== 'code_needed' || code) throw error;
      const input = h('input', { name: 'code', autocomplete: 'one-time-code', required: true });
      fill(codeField, field(t('Code'), input, t('From the authenticator app')));
      input.focus();
      return;
    }
    restart();
  };
  const content = [
    h('div', { class: 'brand row between' }, h('h1', { class: 'row' }, h('img', { src: 'console/icon.svg', alt: '', width: 28, height: 28 }), 'Sterna')),
    field(t('Address'), h('input', { name: 'login', type: 'text', autocomplete: 'username', inputmode: 'email', autocapitalize: 'none', required: true })),
    field(t('Password'), h('input', { name: 'password', type: 'password', autocomplete: 'current-password', required: true })),
    codeField,
  ];
  return [form({ content, submit, label: t('Log in'), class: 'card' }), languages(restart)];
}
