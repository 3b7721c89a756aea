// @ts-check
// The dialog that edits one rule.

import { messageOf } from '../client.js';
import { fill, h } from '../dom.js';
import { dialog, fieldError } from '../forms.js';
import { t } from '../i18n.js';
import { button, choice, field } from '../ui.js';
import { actionNames, comparisonNames, fieldNames } from './rule_words.js';

/**
 * The inputs of a condition or an action. `inputs` has them by the name of their field in the API.
 * @template T
 * @typedef {{content: Child, inputs: Record<string, HTMLInputElement>, read: () => T}} Row
 */

/**
 * Wraps an input whose label only screen readers get, because its row reads as a sentence.
 * @param {string} label
 * @param {HTMLElement} input
 * @returns {HTMLElement}
 */
function bare(label, input) {
  input.setAttribute('aria-label', label);
  return h('div', { class: 'field' }, input);
}

/**
 * @param {Schema<'RuleCondition'>} condition
 * @returns {Row<Schema<'RuleCondition'>>}
 */
function conditionRow({ field: part, header: name = '', comparison: relation, value: text = '', octets: limit }) {
  const where = choice('', Object.entries(fieldNames()), part);
  const header = h('input', { value: name, placeholder: 'X-Priority' });
  const comparison = choice('', []);
  const value = h('input', { value: text });
  const octets = h('input', { type: 'number', min: 0, step: 'any', value: limit ? limit / 1e6 : '', placeholder: t('Size in MB') });
  const cells = { header: bare(t('Header field'), header), value: bare(t('Text'), value), octets: bare(t('Size in MB'), octets) };
  cells.octets.classList.add('with-unit');
  cells.octets.append(h('span', { class: 'unit' }, 'MB'));
  const update = () => {
    const isSize = where.value === 'size';
    const chosen = comparison.value || relation;
    const options = Object.entries(comparisonNames()).filter(([key]) => ['over', 'under'].includes(key) === isSize);
    fill(comparison, options.map(([key, label]) => h('option', { value: key, selected: key === chosen }, label)));
    cells.header.hidden = where.value !== 'header';
    cells.value.hidden = isSize;
    cells.octets.hidden = !isSize;
  };
  where.addEventListener('change', update);
  update();
  const operand = () => (where.value === 'size'
    ? { octets: octets.value ? Math.round(octets.value * 1e6) : undefined }
    : { value: value.value, header: where.value === 'header' ? header.value.trim() : undefined });
  return {
    content: [bare(t('Field'), where), cells.header, bare(t('Comparison'), comparison), cells.value, cells.octets],
    inputs: { header, value, octets },
    read: () => ({ field: where.value, comparison: comparison.value, ...operand() }),
  };
}

/**
 * @param {Schema<'RuleAction'>} action
 * @returns {Row<Schema<'RuleAction'>>}
 */
function actionRow({ kind: chosen, value: text = '' }) {
  /** @type {Record<string, string>} */
  const labels = { move: t('Folder'), copy: t('Folder'), forward: t('Address'), reject: t('Reason') };
  const kind = choice('', Object.entries(actionNames()), chosen);
  const value = h('input', { value: text, autocapitalize: 'none' });
  const cell = bare('', value);
  const update = () => {
    const label = labels[kind.value] ?? '';
    cell.hidden = !label;
    Object.assign(value, { ariaLabel: label, placeholder: label, required: Boolean(label) });
    value.setAttribute('list', ['move', 'copy'].includes(kind.value) ? 'folders' : '');
  };
  kind.addEventListener('change', update);
  update();
  return {
    content: [bare(t('Action'), kind), cell],
    inputs: { value },
    read: () => ({ kind: kind.value, value: cell.hidden ? undefined : value.value.trim() }),
  };
}

/**
 * Rows that the user adds and removes. `read` names each input after its place, such as `actions-0-value`.
 * @template T
 * @param {{name: string, items: T[], blank: T, row: (item: T) => Row<T>, more: string}} options
 */
function rows({ name, items, blank, row, more }) {
  /** @type {Set<Row<T>>} */
  const shown = new Set();
  const box = h('div', { class: 'stack rule-rows' });
  const add = (/** @type {T} */ item) => {
    const made = row(item);
    const remove = () => {
      shown.delete(made);
      line.remove();
      adder.focus();
    };
    const line = h('div', { class: 'rule-row' }, made.content, button(t('Remove'), remove, 'plain danger'));
    shown.add(made);
    box.append(line);
    return line;
  };
  const adder = button(more, () => add(blank).querySelector('select').focus(), 'plain');
  items.forEach(add);
  const read = () => [...shown].map((one, index) => {
    for (const [part, input] of Object.entries(one.inputs)) input.name = `${name}-${index}-${part}`;
    return one.read();
  });
  return { content: [box, h('div', {}, adder)], read };
}

/** @type {Schema<'RuleCondition'>} */
const NEW_CONDITION = { field: 'from', comparison: 'contains' };
/** @type {Schema<'RuleAction'>} */
const NEW_ACTION = { kind: 'move' };

/**
 * Opens the dialog for a rule, or for a new one. `folders` are suggested as the targets of actions.
 * @param {Schema<'FilterRule'> | undefined} rule
 * @param {string[]} folders
 * @param {(rule: Schema<'FilterRule'>) => Promise<unknown>} save
 */
export function editRule(rule, folders, save) {
  const conditions = rows({
    name: 'conditions', items: rule?.conditions ?? [NEW_CONDITION], blank: NEW_CONDITION, row: conditionRow, more: t('Add a condition'),
  });
  const actions = rows({
    name: 'actions', items: rule?.actions ?? [NEW_ACTION, { kind: 'stop' }], blank: NEW_ACTION, row: actionRow, more: t('Add an action'),
  });
  const joins = [['all', t('all of these conditions')], ['any', t('any of these conditions')]];
  const content = [
    h('div', { class: 'fields' },
      field(t('Name'), h('input', { name: 'name', value: rule?.name, placeholder: t('Optional') })),
      field(t('A message must meet'), choice('join', joins, rule?.any ? 'any' : 'all'))),
    h('fieldset', { class: 'rule-part' }, h('legend', {}, t('If')), conditions.content),
    h('fieldset', { class: 'rule-part' }, h('legend', {}, t('Then')), actions.content),
    h('datalist', { id: 'folders' }, folders.map((value) => h('option', { value }))),
  ];
  const submit = (/** @type {FormValues} */ { name, join }) =>
    save({ name, enabled: rule?.enabled ?? true, any: join === 'any', conditions: conditions.read(), actions: actions.read() })
      .catch((error) => {
        throw fieldError(/^rules\[\d+\]\.(\w+)\[(\d+)\]\.(\w+)$/.exec(error.field)?.slice(1).join('-') ?? '', messageOf(error));
      });
  dialog({ title: rule ? t('Edit the rule') : t('Add a rule'), content, submit, label: t('Save'), isWide: true });
}
