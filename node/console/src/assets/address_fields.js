// @ts-check
// The domain that a page shows, and the field for a new address in one of the user's domains.

import { h } from './dom.js';
import { domainChoice } from './domain_choice.js';
import { t } from './i18n.js';
import { href, place } from './location.js';
import { field } from './ui.js';

/** @param {string} address */
export function domainOf(address) {
  return address.slice(address.lastIndexOf('@') + 1);
}

/**
 * Returns the domain that the URL names, or else the user's own, and a field that opens the page for another one. The
 * domain is empty if there is none.
 * @param {Visit} visit
 */
export async function pageDomain({ session, query }) {
  const input = await domainChoice({ value: query.domain || domainOf(session.address) });
  input.addEventListener('change', () => {
    location.hash = href([place().name], { tab: query.tab, domain: input.value });
  });
  return { domain: input.value, chooser: input.value && h('div', { class: 'filters' }, field(t('Domain'), input)) };
}

/**
 * A local part with a choice of domain. `addressOf` reads its value.
 * @param {string} domain
 * @param {string} placeholder
 * @returns {Promise<HTMLElement>}
 */
export async function addressField(domain, placeholder) {
  const domains = await domainChoice({ value: domain });
  domains.setAttribute('aria-label', t('Domain'));
  const attributes = { name: 'address', required: true, autocapitalize: 'none', autocomplete: 'off', spellcheck: 'false' };
  const input = h('input', { ...attributes, placeholder, autofocus: true });
  const element = field(t('Address'), input);
  const pair = h('div', { class: 'joined address' });
  input.replaceWith(pair);
  pair.append(input, h('span', { class: 'muted' }, '@'), domains);
  // A whole address needs no domain.
  input.addEventListener('input', () => pair.classList.toggle('whole', input.value.includes('@')));
  return element;
}

/**
 * Returns the address in a form with an `addressField`.
 * @param {FormValues} values
 * @returns {string}
 */
export function addressOf({ address, domain }) {
  return address.includes('@') ? address : `${address}@${domain}`;
}
