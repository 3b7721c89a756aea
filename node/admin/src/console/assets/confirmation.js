// @ts-check
// How a user confirms a new credential: with the password and a code, or by a recent login at the identity provider.

import { call, messageOf } from './client.js';
import { fill, h } from './dom.js';
import { t } from './i18n.js';
import { currentSession } from './session.js';
import { beginConfirmation, logins } from './single_sign_on.js';
import { button, field } from './ui.js';

/** A confirmation that ends sooner than this, in milliseconds, leaves too little time to fill in a form. */
const LEAST_TIME = 60_000;

/** @param {string} provider */
function providerConfirmation(provider) {
  const status = h('p', { class: 'muted', role: 'status' }, t('To confirm that it is you, log in again first.'));
  const again = button(t('Log in again'), async () => {
    const popup = window.open('', '_blank', 'popup,width=520,height=680');
    try {
      if (!popup) throw new Error(t('Allow pop-up windows for this site, or log out and in again.'));
      await beginConfirmation(provider, popup);
    } catch (error) {
      fill(status, messageOf(error));
    }
  });
  const showResult = async () => {
    const session = await currentSession();
    if (!session?.confirmed_until) return;
    fill(status, t('Confirmed.'));
    again.remove();
  };
  logins.addEventListener('message', () => status.isConnected && showResult());
  return h('div', { class: 'stack confirmation' }, status, h('div', {}, again));
}

/**
 * Returns what a dialog needs to confirm a new credential. Its form then has `password` and `code`, if they are needed.
 * @param {string} address
 * @param {{code?: boolean}} [options] `code: false` asks for no code of the second factor
 * @returns {Promise<Child>}
 */
export async function confirmationFields(address, { code = true } = {}) {
  const session = await currentSession();
  if ((session?.confirmed_until ?? 0) > Date.now() + LEAST_TIME) return [];
  if (session?.provider) return providerConfirmation(session.provider);
  const needsCode = code && (await call('GET /accounts/{address}/second-factor', { path: { address } })).active;
  const codeInput = h('input', { name: 'code', required: true, autocomplete: 'one-time-code' });
  return [
    field(t('Your password'), h('input', { name: 'password', type: 'password', required: true, autocomplete: 'current-password' })),
    needsCode && field(t('Code'), codeInput, t('From the authenticator app')),
  ];
}
