// The state of an account: its storage, and whether it can log in.

import { h } from './dom.js';
import { size } from './format.js';
import { t } from './i18n.js';
import { badge } from './ui.js';

/** Used and allowed storage of an account. */
export function usage({ used_octets: used, quota_octets: quota }) {
  if (quota === null) return size(used);
  const label = `${size(used)} / ${size(quota)}`;
  return [label, h('meter', { min: 0, max: quota, high: quota * 0.9, optimum: 0, value: used, 'aria-label': label })];
}

export function state(account) {
  if (!account.enabled) return badge(t('Suspended'), 'warn');
  return account.has_password ? badge(t('Active'), 'good') : badge(t('No password'));
}
