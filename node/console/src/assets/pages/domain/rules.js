// @ts-check
// The rules of a domain for incoming mail, and the dialog that edits one. Rules that are not edited keep their text.

import { RuleList } from '../../account/filters.js';
import { ApiError, call } from '../../client.js';
import { fill, h } from '../../dom.js';
import { dialog, fieldError } from '../../forms.js';
import { t } from '../../i18n.js';
import { saved } from '../../saved.js';
import { card, cardTitle, choice, field } from '../../ui.js';
import { actionNames, inWords, partsOf, textOf } from './rule_text.js';
import { disabledReason } from './settings_form.js';

/** @typedef {import('./rule_text.js').Parts} Parts */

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
    empty: t('Rules act on incoming mail by its sender, its attachments or its header.'),
  });
  const title = [t('Rules for incoming mail'), h('span', { class: 'sub' }, t('The first rule that matches decides'))];
  return card(cardTitle(title, list.adder()), list.element);
}

/**
 * Returns the inputs of one kind of condition.
 * @param {string} test
 * @param {Parts} [parts]
 */
function conditionFields(test, parts) {
  const plain = { autocapitalize: 'none', spellcheck: 'false' };
  if (test === 'header') {
    const name = { name: 'header', value: parts?.header, required: true, pattern: ' *[!-9;-~]+:? *', placeholder: 'Subject', ...plain };
    return h('div', { class: 'fields' },
      field(t('Header field'), h('input', name)),
      field(t('Contains the text'), h('input', { name: 'values', value: parts?.values }), t('Empty: any text')));
  }
  const [label, placeholder, hint] = test === 'sender'
    ? [t('Addresses or domains'), 'news@shop.example\npartner.example', t('One on each line. A domain includes its subdomains')]
    : [t('File types'), '.exe\nvideo/*', t('Extensions or media types, one on each line')];
  const value = parts?.values.replaceAll(' ', '\n');
  return field(label, h('textarea', { name: 'values', rows: 4, required: true, value, placeholder, ...plain }), hint);
}

/**
 * Returns the inputs of a rule.
 * @param {Parts} [parts]
 */
function ruleFields(parts) {
  const tests = [['sender', t('Sender')], ['attachment', t('Attachment')], ['header', t('Header field')]];
  const inputs = Object.fromEntries(tests.map(([name]) => [name, conditionFields(name, name === parts?.test ? parts : undefined)]));
  const test = choice('test', tests, parts?.test);
  const action = choice('action', Object.entries(actionNames()), parts?.action);
  const condition = h('div');
  let chosen = action.value;
  action.addEventListener('change', () => (chosen = action.value));
  const update = () => {
    fill(condition, inputs[test.value]);
    action.querySelector('[value=accept]').disabled = test.value !== 'sender';
    // A look at another condition must not turn an accepted sender into junk.
    action.value = chosen;
    if (action.selectedOptions[0].disabled) action.selectedIndex = 0;
  };
  test.addEventListener('change', update);
  update();
  return [
    h('fieldset', { class: 'rule-part' }, h('legend', {}, t('If')), field(t('Condition'), test), condition),
    h('fieldset', { class: 'rule-part' }, h('legend', {}, t('Then')),
      field(t('Action'), action, t('Only senders that SPF or DKIM confirms can be exempted from the spam filter'))),
  ];
}

/**
 * Opens the dialog for a rule, or for a new one. A rule of an unknown kind is edited as text.
 * @param {string | undefined} rule
 * @param {(rule: string) => Promise<unknown>} save
 */
function editRule(rule, save) {
  const parts = rule ? partsOf(rule) : undefined;
  const isUnknown = Boolean(rule) && !parts;
  const content = isUnknown ? field(t('Text'), h('input', { name: 'values', class: 'code', required: true, value: rule })) : ruleFields(parts);
  let isEdited = false;
  const submit = (/** @type {FormValues} */ { action, test, header = '', values }) => {
    const text = isUnknown ? values : textOf({ action, test, header, values });
    return save(rule && !isEdited ? rule : text).catch((error) => {
      throw error instanceof ApiError && error.kind === 'invalid' ? fieldError('values', error.message) : error;
    });
  };
  dialog({ title: rule ? t('Edit the rule') : t('Add a rule'), content, submit, label: t('Save') })
    .addEventListener('input', () => (isEdited = true));
}
