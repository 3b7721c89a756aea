// @ts-check
// The rules of an account, in their order. Each change is saved at once.

import { all, call } from '../client.js';
import { fill, h } from '../dom.js';
import { confirm } from '../forms.js';
import { t } from '../i18n.js';
import { reloadPage } from '../location.js';
import { attempt, button, card, cardTitle, changed } from '../ui.js';
import { editsWarning } from './edits.js';
import { editRule } from './rule_editor.js';
import { actionsInWords, conditionsInWords } from './rule_words.js';

/** @typedef {Schema<'FilterRule'>} Rule */

/**
 * @typedef {object} Editing
 * @property {Rule[]} rules
 * @property {(rules: Rule[], focus?: string) => Promise<void>} save `focus` selects the element that then gets the focus
 * @property {(index: number) => void} edit
 */

/**
 * @param {Editing} editing
 * @param {number} index
 */
function row({ rules, save, edit }, index) {
  const rule = rules[index];
  const name = rule.name || conditionsInWords(rule);
  const toggle = () => attempt(() => save(rules.with(index, { ...rule, enabled: !rule.enabled }), `li:nth-child(${index + 1}) input`));
  const mover = (/** @type {number} */ to, /** @type {string} */ arrow, /** @type {string} */ label) => h('button', {
    type: 'button', class: 'button plain', 'aria-label': label, title: label, disabled: !rules[to],
    onclick: () => attempt(() => save(rules.with(index, rules[to]).with(to, rule), `li:nth-child(${to + 1}) button:enabled`)),
  }, arrow);
  const remove = () => confirm({
    title: t('Delete this rule?'), text: name, label: t('Delete'), submit: () => save(rules.toSpliced(index, 1)),
  });
  return h('li', { class: !rule.enabled && 'off' },
    h('input', { type: 'checkbox', checked: rule.enabled, onchange: toggle, 'aria-label': t('Use the rule: {name}', { name }) }),
    h('div', { class: 'break' }, h('strong', {}, name), rule.name && h('span', { class: 'muted' }, conditionsInWords(rule)),
      h('span', {}, `→ ${actionsInWords(rule)}`)),
    h('div', { class: 'row' }, mover(index - 1, '↑', t('Move up')), mover(index + 1, '↓', t('Move down')),
      button(t('Edit'), () => edit(index), 'plain'), button(t('Delete'), remove, 'plain danger')));
}

/**
 * A card with the rules of an account.
 * @param {string} address
 * @param {Schema<'FilterView'>} filter which is kept current
 * @param {boolean} isOwn only the account itself can list its folders
 */
export function rulesCard(address, filter, isOwn) {
  const path = { address };
  const content = h('div');
  /** @type {Editing['save']} */
  const save = async (rules, focus) => {
    const wasActive = filter.active;
    content.inert = true;
    try {
      const reply = await call('PATCH /accounts/{address}/filter', { path, body: { rules }, unchanged: filter });
      Object.assign(filter, reply);
      changed(t('Saved.'), reply);
      // The list of scripts has changed too.
      if (!wasActive) reloadPage();
    } finally {
      content.inert = false;
      show();
      if (focus) content.querySelector(focus)?.focus();
    }
  };
  const edit = (/** @type {number} */ index) => attempt(async () => {
    const folders = isOwn ? await all('GET /accounts/{address}/mailboxes', { path }) : [];
    editRule(filter.rules[index], folders.map((folder) => folder.name), (rule) => save(filter.rules.toSpliced(index, 1, rule)));
  });
  const show = () => {
    const { rules, active } = filter;
    const isOff = !active && rules.length > 0;
    const warning = editsWarning(filter);
    fill(content,
      warning && h('div', { class: 'body' }, warning),
      isOff && h('div', { class: 'body' }, h('p', { class: 'message warn row between' }, t('Another program has switched these rules off.'),
        button(t('Switch them on'), () => attempt(() => save(rules))))),
      rules.length
        ? h('ol', { class: 'rules' }, rules.map((_, index) => row({ rules, save, edit }, index)))
        : h('div', { class: 'empty' }, t('Rules sort, mark, forward or refuse incoming mail, also while your devices are off.')));
  };
  show();
  return card(cardTitle(t('Rules'), button(t('Add a rule'), () => edit(filter.rules.length), 'primary')), content);
}
