// @ts-check
// The name and the logo of the user's domain in the top bar, and the links to the webmail beside them.

import { call } from './client.js';
import { fill, h } from './dom.js';
import { t } from './i18n.js';

/** @type {Schema<'BrandView'>} */
const PLAIN = { has_webmail: false, has_calendars: false };

/** @type {{address: string, name: HTMLElement, link: HTMLElement} | undefined} */
let shown;
let loaded = Promise.resolve(PLAIN);

/** Returns what the top bar has last asked for. */
export function currentBrand() {
  return loaded;
}

/** Reads the name and the logo anew. If that fails, the top bar shows those of Sterna. */
export async function refreshBrand() {
  if (!shown) return;
  const { address, name, link } = shown;
  name.setAttribute('aria-busy', 'true');
  loaded = call('GET /accounts/{address}/brand', { path: { address } }).catch(() => PLAIN);
  const brand = await loaded;
  fill(name, h('img', { src: brand.logo ?? 'console/icon.svg', alt: '' }), h('bdi', {}, brand.name ?? 'Sterna')).removeAttribute('aria-busy');
  const parts = brand.has_calendars ? [['calendar', t('Calendar')], ['contacts', t('Contacts')]] : [];
  fill(link, h('a', { class: 'button', href: 'mail/' }, t('Mail')),
    parts.map(([part, title]) => h('a', { class: 'button further', href: `mail/#/${part}` }, title))).hidden = !brand.has_webmail;
}

/**
 * Returns the elements for the top bar, which fill themselves.
 * @param {string} address
 */
export function brandElements(address) {
  shown = { address, name: h('div', { class: 'brand' }), link: h('div', { class: 'to-mail', hidden: true }) };
  refreshBrand();
  return shown;
}
