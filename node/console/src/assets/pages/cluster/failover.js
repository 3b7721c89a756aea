// @ts-check
// Changes of the primary region: the rehearsal of a promotion, and a planned switch.

import { call } from '../../client.js';
import { h } from '../../dom.js';
import { ago, number } from '../../format.js';
import { confirm, dialog, withProgress } from '../../forms.js';
import { t } from '../../i18n.js';
import { facts } from '../../layout.js';
import { attempt, badge, button, notice } from '../../ui.js';

/** Returns a button that shows what a promotion of this standby would lose. */
export function drillButton() {
  const label = t('Rehearse a promotion');
  return button(label, () => attempt(async () => showDrill(label, await withProgress(label, (_, signal) => call('GET /region/drill', { signal })))));
}

/**
 * @param {string} title
 * @param {Schema<'DrillView'>} drill
 */
function showDrill(title, drill) {
  /** @type {(seconds?: number | null) => Child} */
  const age = (seconds) => (typeof seconds === 'number' ? ago(Date.now() - seconds * 1000) : badge(t('not yet'), 'bad'));
  const missing = drill.missing_messages ?? 0;
  const problems = [drill.bodies_problem, ...drill.damaged_bodies ?? []].filter(Boolean);
  const content = [
    facts([
      drill.reached_by_leader === false && [t('Primary region'), badge(t('Unreachable'), 'bad')],
      [t('Metadata copy last complete'), age(drill.copy_age_seconds)],
      drill.has_own_bodies && [t('Body copy last complete'), age(drill.bodies_age_seconds)],
      [t('Messages without a body'), missing ? badge(number(missing), 'bad') : '0'],
      [t('Bodies read as a sample'), drill.has_bodies && !drill.read_bodies ? badge('0', 'bad') : number(drill.read_bodies)],
      [t('Seconds that a promotion takes'), number(drill.promotion_seconds)],
    ]),
    problems.map((problem) => h('p', { class: 'message bad' }, problem)),
  ];
  dialog({ title, content });
}

/**
 * Returns a button that makes this region the primary one.
 * @param {string} region
 */
export function switchButton(region) {
  const submit = async () => {
    await call('POST /region/switch', { body: { region } });
    notice(t('The switch has begun. Reload the page in a minute.'));
  };
  const text = t('All nodes restart, and mail programs reconnect. No mail is lost. The region needs a standby.');
  return button(t('Make primary'), () => confirm({ title: t('Make primary'), text, word: region, label: t('Make primary'), submit }), 'plain');
}
