// @ts-check
// The rules of an account.

import { h } from '../dom.js';
import { bypassReason, editsWarning } from './edits.js';
import { saved } from './forms.js';
import { host, t } from './host.js';
import { editRule } from './rule_editor.js';
import { RuleList } from './rule_list.js';
import { actionsInWords, conditionsInWords } from './rule_words.js';

/** @typedef {import('./host.js').Account} Account */
/** @typedef {import('./host.js').Filter} Filter */
/** @typedef {import('./host.js').Rule} Rule */

/**
 * Returns why no message reaches a rule, if that is so.
 * @param {Rule[]} rules
 * @param {number} index
 */
function unreachedReason(rules, index) {
  const first = rules.findIndex(({ enabled, conditions, actions }) => enabled && !conditions.length && actions.some(({ kind }) => kind === 'stop'));
  return first >= 0 && first < index && t('An earlier rule for all mail skips this one.');
}

/**
 * Saves all rules, and reports that.
 * @param {Account} account
 * @param {Filter} filter which is kept current
 * @param {Rule[]} rules
 * @param {number} [edited] the position of a new or edited rule
 */
export async function saveRules(account, filter, rules, edited) {
  const reply = await host.changeFilter(account.address, { rules }, filter);
  Object.assign(filter, reply);
  const whyOff = edited !== undefined && (rules[edited]?.enabled ? unreachedReason(rules, edited) : t('Tick the rule to use it.'));
  saved(reply, bypassReason(account) || whyOff);
}

/**
 * A card with the rules of an account.
 * @param {Account} account
 * @param {Filter} filter which is kept current
 * @param {() => Promise<string[]>} folders returns the names that the editor suggests
 */
export function rulesCard(account, filter, folders) {
  const bypass = bypassReason(account);
  const switchOn = () => host.attempt(() => rules.save(filter.rules));
  /** @type {RuleList<Rule>} */
  const rules = new RuleList({
    rules: () => filter.rules,
    store: async (wanted, edited) => {
      const wasActive = filter.active;
      await saveRules(account, filter, wanted, edited);
      // The list of scripts has changed too.
      if (!wasActive) host.reloadPage();
    },
    describe: (rule, index) => ({
      name: rule.name || conditionsInWords(rule),
      conditions: rule.name ? conditionsInWords(rule) : undefined,
      actions: actionsInWords(rule),
      note: rule.enabled && unreachedReason(filter.rules, index),
      isOff: !rule.enabled,
    }),
    edit: async (rule, save) => editRule(rule, { folders: await folders(), save }),
    toggled: (rule) => ({ ...rule, enabled: !rule.enabled }),
    warnings: () => [
      editsWarning(filter),
      bypass && h('p', { class: 'message warn' }, bypass),
      !filter.active && filter.rules.length > 0
        && h('p', { class: 'message warn row between' }, t('Another program has switched these rules off.'), host.button(t('Switch them on'), switchOn)),
    ],
    empty: t('Rules sort, mark, forward or refuse incoming mail, also while your devices are off.'),
  });
  return host.card(t('Rules'), rules.adder(), rules.element);
}
