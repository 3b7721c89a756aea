// @ts-check
// The rules of a domain, and the dialog that edits one. Rules that are not edited keep their text.

import { RuleList } from '../../account/filters.js';
import { ApiError, call } from '../../client.js';
import { fill, h } from '../../dom.js';
import { dialog, fieldError } from '../../forms.js';
import { t } from '../../i18n.js';
import { saved } from '../../saved.js';
import { button, card, cardTitle, checkbox, choice, field } from '../../ui.js';
import { actionNames, directionNames, inWords, partsOf, textOf } from './rule_text.js';
import { disabledReason } from './settings_form.js';

/**
 * @typedef {import('./rule_text.js').Condition} Condition
 * @typedef {import('./rule_text.js').Parts} Parts
 */

/**
 * @param {Schema<'DomainView'>} domain which is kept current
 * @param {string | false} whyOff why the server applies no rules
 */
export function rulesCard(domain, whyOff) {
  const list = new RuleList({
    rules: () => domain.rules ?? [],
    store: async (rules) => {
      const reply = await call('PATCH /domains/{name}', { path: { name: domain.name }, body: { rules }, unchanged: domain });
      domain.rules = reply.rules;
      saved(reply, disabledReason(reply) || whyOff);
    },
    describe: inWords,
    edit: editRule,
    empty: t('Rules act on mail by its sender, its recipients, its attachments or its header.'),
  });
  const title = [t('Rules'), h('span', { class: 'sub' }, t('The first rule that matches decides'))];
  return card(cardTitle(title, list.adder()), list.element);
}

/**
 * Returns the inputs of one kind of condition.
 * @param {string} test
 * @param {Condition} [parts]
 */
function conditionFields(test, parts) {
  const plain = { autocapitalize: 'none', spellcheck: 'false' };
  if (test === 'header') {
    const name = { name: 'header', value: parts?.header, required: true, pattern: ' *[!-9;-~]+:? *', placeholder: 'Subject', ...plain };
    return h('div', { class: 'fields' },
      field(t('Header field'), h('input', name)),
      field(t('Contains the text'), h('input', { name: 'values', value: parts?.values }), t('Empty: any text')));
  }
  const [label, placeholder, hint] = test !== 'attachment'
    ? [t('Addresses or domains'), 'news@shop.example\npartner.example', t('One on each line. A domain includes its subdomains')]
    : [t('File types'), '.exe\nvideo/*', t('Extensions or media types, one on each line')];
  const value = parts?.values.replaceAll(' ', '\n');
  return field(label, h('textarea', { name: 'values', rows: 4, required: true, value, placeholder, ...plain }), hint);
}

/**
 * Returns the inputs of a condition.
 * @param {Condition} [parts]
 */
function conditionRow(parts) {
  const tests = [['sender', t('Sender')], ['recipient', t('Recipient')], ['attachment', t('Attachment')], ['header', t('Header field')]];
  const inputs = Object.fromEntries(tests.map(([name]) => [name, conditionFields(name, name === parts?.test ? parts : undefined)]));
  const test = choice('test', tests, parts?.test);
  const fields = h('div', {}, inputs[test.value]);
  test.addEventListener('change', () => fill(fields, inputs[test.value]));
  const remove = () => {
    const list = row.parentElement;
    row.remove();
    list?.dispatchEvent(new Event('input', { bubbles: true }));
  };
  /** @type {HTMLFieldSetElement} */
  const row = h('fieldset', { class: 'rule-part' }, h('legend', {}, t('If')), field(t('Condition'), test), fields,
    h('div', { class: 'row' }, checkbox(t('Must not match'), 'not', parts?.isNegated), button(t('Remove'), remove, 'plain')));
  return row;
}

/**
 * @param {Element} row
 * @returns {Condition}
 */
function readCondition(row) {
  const input = (/** @type {string} */ name) => /** @type {HTMLInputElement | null} */ (row.querySelector(`[name=${name}]`));
  const text = (/** @type {string} */ name) => input(name)?.value.trim() ?? '';
  return { isNegated: Boolean(input('not')?.checked), test: text('test'), header: text('header'), values: text('values') };
}

/**
 * Returns the inputs of a rule, and a function that reads its conditions.
 * @param {Parts} [parts]
 */
function ruleFields(parts) {
  const direction = choice('direction', Object.entries(directionNames()), parts?.direction);
  const rows = h('div', { class: 'stack' }, parts ? parts.conditions.map(conditionRow) : conditionRow());
  const conditions = () => [...rows.children].map(readCondition);
  const action = choice('action', Object.entries(actionNames()), parts?.action);
  const address = field(t('Address'), h('input', { name: 'target', required: true, value: parts?.target, autocapitalize: 'none' }));
  const target = h('div');
  let chosen = action.value;
  action.addEventListener('change', () => (chosen = action.value));
  const update = () => {
    const hasSender = conditions().some((one) => one.test === 'sender' && !one.isNegated);
    const barred = { incoming: hasSender ? [] : ['accept'], outgoing: ['junk', 'quarantine'] }[/** @type {'incoming'} */ (direction.value)] ?? [];
    for (const option of action.options) option.disabled = barred.includes(option.value);
    // A look at another condition must not turn an accepted sender into junk.
    action.value = barred.includes(chosen) ? action.querySelector('option:enabled').value : chosen;
    fill(target, ['copy', 'redirect'].includes(action.value) && address);
  };
  const add = () => {
    rows.append(conditionRow());
    rows.dispatchEvent(new Event('input', { bubbles: true }));
  };
  const content = h('div', { class: 'stack' },
    field(t('Applies to'), direction), rows, h('div', {}, button(t('Add a condition'), add)),
    h('fieldset', { class: 'rule-part' }, h('legend', {}, t('Then')),
      field(t('Action'), action, t('Only senders that SPF or DKIM confirms can be exempted from the spam filter')), target,
      checkbox(t('Trial: matches only show in the trace'), 'trial', parts?.isTrial)));
  content.addEventListener('change', update);
  rows.addEventListener('input', update);
  update();
  return { content, conditions };
}

/**
 * Opens the dialog for a rule, or for a new one. A rule of an unknown kind is edited as text.
 * @param {string | undefined} rule
 * @param {(rule: string) => Promise<unknown>} save
 */
function editRule(rule, save) {
  const parts = rule ? partsOf(rule) : undefined;
  const isUnknown = Boolean(rule) && !parts;
  const { content, conditions } = ruleFields(parts);
  let isEdited = false;
  const submit = (/** @type {FormValues} */ { trial, direction, action, target = '', values }) => {
    const text = isUnknown ? values : textOf({ isTrial: Boolean(trial), direction, action, target, conditions: conditions() });
    return save(rule && !isEdited ? rule : text).catch((error) => {
      throw error instanceof ApiError && error.kind === 'invalid' ? fieldError('values', error.message) : error;
    });
  };
  const asText = isUnknown && field(t('Text'), h('input', { name: 'values', class: 'code', required: true, value: rule }));
  dialog({ title: rule ? t('Edit the rule') : t('Add a rule'), content: asText || content, submit, label: t('Save') })
    .addEventListener('input', () => (isEdited = true));
}
