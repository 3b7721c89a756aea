// @ts-check
// The choice of one of the domains that the user administers.

import { call } from './client.js';
import { h } from './dom.js';
import { t } from './i18n.js';
import { readable } from './names.js';
import { choice } from './ui.js';

/**
 * Returns a drop-down list named `domain`, or a text field if the domains are too many for a list. With `hasAll` the
 * empty value stands for all domains.
 * @param {{value?: string, hasAll?: boolean}} [options]
 * @returns {Promise<HTMLSelectElement | HTMLInputElement>}
 */
export async function domainChoice({ value, hasAll } = {}) {
  const { items, next } = await call('GET /domains', { query: { limit: 500 } });
  const names = items.map((domain) => domain.name).sort();
  if (next) return h('input', { name: 'domain', value: value ?? (hasAll ? '' : names[0]), placeholder: hasAll && t('All domains') });
  const options = names.map((name) => [name, readable(name)]);
  return choice('domain', hasAll ? [['', t('All domains')], ...options] : options, names.find((name) => name === value));
}
