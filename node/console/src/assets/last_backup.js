// @ts-check
// Names the state of the last backup, which the server judges by its schedule.

import { t } from './i18n.js';

/**
 * Returns the name and the colour of a state.
 * @param {Schema<'LastBackupState'>} state
 */
export function lastBackupState(state) {
  /** @type {Record<typeof state, [string, 'good' | 'warn' | 'bad']>} */
  const states = {
    off: [t('Not set up'), 'warn'],
    missing: [t('None yet'), 'warn'],
    failed: [t('Failed'), 'bad'],
    incomplete: [t('Incomplete'), 'bad'],
    damaged: [t('Damaged'), 'bad'],
    late: [t('Overdue'), 'bad'],
    good: [t('Good'), 'good'],
  };
  return states[state];
}
