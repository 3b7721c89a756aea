// @ts-check
// The dialog that edits one rule.

import { fill, h } from '../dom.js';
import { atInput, choice } from './forms.js';
import { host, t } from './host.js';
import { actionNames, comparisonNames, fieldNames } from './rule_words.js';

/** @typedef {import('./host.js').Action} Action */
/** @typedef {import('./host.js').Condition} Condition */
/** @typedef {import('./host.js').Content} Content */
/** @typedef {import('./host.js').Rule} Rule */
/** @typedef {import('./host.js').Values} Values */

/**
 * The inputs of a condition or an action. `inputs` has them by the name of their field in the API.
 * @template T
 * @typedef {{content: Content, inputs: Record<string, HTMLInputElement>, read: () => T}} Row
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
 * @param {Condition} condition
 * @param {Condition[]} examples
 * @returns {Row<Condition>}
 */
function conditionRow({ field: part, header: name = '', comparison: relation, value: text = '', octets: limit }, examples) {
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
  let offered = examples.find((one) => one.field === part)?.value;
  // A text that the user has typed stays.
  const offerExample = () => {
    const example = examples.find((one) => one.field === where.value);
    if (!examples.length || (value.value && value.value !== offered)) return;
    offered = example?.value;
    value.value = offered ?? '';
    if (example) comparison.value = example.comparison;
  };
  where.addEventListener('change', () => {
    update();
    offerExample();
  });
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
 * @param {Action} action
 * @returns {Row<Action>}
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
    const line = h('div', { class: 'rule-row' }, made.content, host.button(t('Remove'), remove, 'plain danger'));
    shown.add(made);
    box.append(line);
    return line;
  };
  const adder = host.button(more, () => add(blank).querySelector('select').focus(), 'plain');
  items.forEach(add);
  const read = () => [...shown].map((one, index) => {
    for (const [part, input] of Object.entries(one.inputs)) input.name = `${name}-${index}-${part}`;
    return one.read();
  });
  return { content: [box, h('div', {}, adder)], read };
}

/** @type {Condition} */
const NEW_CONDITION = { field: 'from', comparison: 'contains' };
/** @type {Action} */
const NEW_ACTION = { kind: 'move' };

/**
 * Opens the dialog for a rule, or for a new one. `folders` are suggested as the targets of actions. `examples` are
 * conditions that one message meets: a new rule begins with the first, and choosing a field fills in its text.
 * @param {Rule | undefined} rule
 * @param {{folders: string[], save: (rule: Rule) => Promise<unknown>, examples?: Condition[]}} options
 */
export function editRule(rule, { folders, save, examples = [] }) {
  const conditions = rows({
    name: 'conditions',
    items: rule?.conditions ?? [examples[0] ?? NEW_CONDITION],
    blank: NEW_CONDITION,
    row: (condition) => conditionRow(condition, examples),
    more: t('Add a condition'),
  });
  const actions = rows({
    name: 'actions', items: rule?.actions ?? [NEW_ACTION, { kind: 'stop' }], blank: NEW_ACTION, row: actionRow, more: t('Add an action'),
  });
  const joins = [['all', t('all of these conditions')], ['any', t('any of these conditions')]];
  const content = [
    h('div', { class: 'fields' },
      host.field(t('Name'), h('input', { name: 'name', value: rule?.name, placeholder: t('Optional') })),
      host.field(t('A message must meet'), choice('join', joins, rule?.any ? 'any' : 'all'))),
    h('fieldset', { class: 'rule-part' }, h('legend', {}, t('If')), conditions.content),
    h('fieldset', { class: 'rule-part' }, h('legend', {}, t('Then')), actions.content),
    h('datalist', { id: 'folders' }, folders.map((value) => h('option', { value }))),
  ];
  const submit = (/** @type {Values} */ { name, join }) =>
    save({ name, enabled: rule?.enabled ?? true, any: join === 'any', conditions: conditions.read(), actions: actions.read() })
      .catch((error) => {
        throw atInput(error, (field) => /^rules\[\d+\]\.(\w+)\[(\d+)\]\.(\w+)$/.exec(field)?.slice(1).join('-'));
      });
  host.dialog({ title: rule ? t('Edit the rule') : t('Add a rule'), content, submit, label: t('Save'), isWide: true });
}
