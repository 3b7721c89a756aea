// @ts-check
// The settings that the cluster stores for all nodes, and their history. Auditors only read.

import { call } from '../client.js';
import { h } from '../dom.js';
import { time } from '../format.js';
import { dialog, fieldError } from '../forms.js';
import { t } from '../i18n.js';
import { body, head, tabs } from '../layout.js';
import { list } from '../list.js';
import { reloadPage } from '../location.js';
import { attempt, badge, button, card, checkbox, field, notice } from '../ui.js';

/** @typedef {Schema<'ConfigView'>} Config */
/** @typedef {Schema<'ConfigSettingView'>} Setting */

/** @param {Visit} visit */
export async function show({ session: { role } }) {
  const config = await call('GET /config');
  const mayChange = Boolean(role.server && role.mail_access);
  return [
    head(t('Configuration'), { below: t('These values hold for all nodes, unless the file of a node has another.') }),
    !!role.server && !mayChange && h('p', { class: 'message' }, t('Changing this needs the right to access mail.')),
    nodeStates(config),
    await tabs([
      { name: 'values', title: t('Values'), show: () => values(config, mayChange) },
      { name: 'history', title: t('History'), show: () => history(config, mayChange) },
    ]),
  ];
}

/** @param {string} text */
const code = (text) => h('code', { class: 'break' }, text);

/** @param {unknown} value */
const shown = (value) => (value === null || value === undefined ? '–' : JSON.stringify(value));

/** @param {Config} config */
function nodeStates({ revision, nodes, differences, silent_nodes: silent }) {
  const lines = [
    ...nodes.flatMap(({ name: node, seen, problem, awaiting_restart: keys }) => [
      problem && t('{node} keeps its last good settings: {problem}', { node, problem }),
      seen < revision && t('Not yet applied on nodes: {nodes}', { nodes: node }),
      keys.length > 0 && t('{node} needs a restart for {keys}.', { node, keys: keys.join(', ') }),
    ]),
    ...differences.map(({ key, values: all }) => `${key}: ${all.map((one) => `${one.value ?? '–'} (${one.nodes.join(', ')})`).join('; ')}`),
    silent > 0 && t('Nodes that report no settings: {number}', { number: silent }),
  ].filter(Boolean);
  return lines.length > 0 && card(t('Nodes that differ'), body(lines.map((line) => h('p', { class: 'message warn break' }, line))));
}

/**
 * @param {Config} config
 * @param {boolean} mayChange
 */
function values({ revision, settings, nodes }, mayChange) {
  const inFiles = (/** @type {Setting} */ { key }) => nodes.filter((node) => key in node.in_file);
  /** Returns the value on which the files of all nodes agree. */
  const inAllFiles = (/** @type {Setting} */ { key }) => nodes.every((node) => node.in_file[key] === nodes[0].in_file[key]) && nodes[0]?.in_file[key];
  const isStored = (/** @type {Setting} */ one) => one.value !== null;
  const value = (/** @type {Setting} */ one) => inAllFiles(one) || shown(one.value ?? one.default);
  const origin = (/** @type {Setting} */ one) => (inAllFiles(one) && t('File')) || (isStored(one) ? t('Cluster') : t('Default'));
  /** @param {Setting} one */
  const name = (one) => [
    code(one.key), ' ', one.needs_restart && badge(t('Needs a restart'), 'warn'), ' ', one.needs_token && badge(t('Admin token only')),
    h('span', { class: 'sub', lang: 'en' }, one.description),
  ];
  /** @param {Setting} one */
  const others = (one) => (inAllFiles(one) ? isStored(one) && h('span', { class: 'sub' }, `${t('Cluster')}: ${shown(one.value)}`)
    : inFiles(one).map((node) => h('span', { class: 'sub' }, `${node.name}: ${node.in_file[one.key]}`)));
  /** @param {Setting} one */
  const actions = (one) => !one.needs_token && [
    button(t('Edit'), () => edit(one, revision), 'plain'),
    isStored(one) && button(t('Reset'), () => attempt(() => save({ unset: [one.key], based_on: revision })), 'plain'),
  ];
  return list({
    title: t('Settings'),
    items: async () => settings,
    filters: [
      { name: 'search', label: t('Search') },
      { name: 'origin', label: t('Origin'), options: [['', t('All')], ['set', t('Not the default')]], matches: (one) => isStored(one) || inFiles(one).length > 0 },
    ],
    columns: [
      { title: t('Name'), cell: name, value: (one) => one.key },
      { title: t('Value'), cell: (one) => [code(value(one)), others(one)], value },
      { title: t('Origin'), value: origin },
      { title: t('Description'), value: (one) => one.description, kind: 'export' },
      mayChange && { title: '', cell: actions, kind: 'actions' },
    ],
    empty: t('Nothing matches.'),
  });
}

/**
 * Returns the type of a setting's values. An example that is no JSON is a table, or a list of them.
 * @param {Setting} setting
 */
function typeOf(setting) {
  try {
    return typeof (setting.value ?? setting.default ?? JSON.parse(setting.example));
  } catch {
    return 'object';
  }
}

/**
 * @param {Setting} setting
 * @param {number} revision
 */
function edit(setting, revision) {
  const { key, description, example } = setting;
  const now = setting.value ?? setting.default;
  const type = typeOf(setting);
  const input = type === 'object'
    ? h('textarea', { name: 'value', class: 'code', rows: 10, required: true, spellcheck: 'false', value: now ? JSON.stringify(now, null, 2) : '' })
    : h('input', { name: 'value', autocomplete: 'off', value: now, ...type === 'number' && { type, step: 'any', required: true } });
  const control = type === 'boolean' ? checkbox(key, 'value', now === true)
    : field(type === 'object' ? t('Value as JSON') : t('Value'), input, example && t('Example in TOML: {example}', { example }));
  const submit = (/** @type {FormValues} */ given) => {
    let { value } = given;
    try {
      if (type === 'number') value = Number(value);
      if (type === 'object') value = JSON.parse(value);
    } catch {
      throw fieldError('value', t('This is not valid JSON.'));
    }
    return save({ set: { [key]: value }, based_on: revision });
  };
  dialog({ title: key, content: [h('p', { lang: 'en' }, description), control], submit, label: t('Save'), isWide: type === 'object' });
}

/** @param {Schema<'ConfigChange'>} change */
async function save(change) {
  report(await call('PATCH /config', { body: change }));
}

/** @param {Schema<'ConfigChangedView'>} reply */
function report({ warnings, exceptions }) {
  const nodes = exceptions.map((node) => node.name).join(', ');
  notice([t('Saved.'), nodes && t('Not yet applied on nodes: {nodes}', { nodes }), ...warnings].join(' ').trim());
  reloadPage();
}

/** @param {Schema<'ConfigValueView'>[]} changes */
function changeLines(changes) {
  const side = (/** @type {unknown} */ value) => (value === null ? t('Default') : shown(value));
  const line = (/** @type {Schema<'ConfigValueView'>} */ one) => (side(one.old) === side(one.new) ? t('another secret') : `${side(one.old)} → ${side(one.new)}`);
  return changes.map((one) => h('p', {}, code(`${one.key}: ${line(one)}`)));
}

/** @param {Schema<'ConfigRevisionView'>} one */
function revisionMark({ unreadable, rollback_to: revision, merged }) {
  if (unreadable) return badge(t('Unreadable'), 'bad');
  if (typeof revision === 'number') return badge(t('Rollback to revision {revision}', { revision }));
  return merged ? badge(t('Merged from the former primary region')) : '';
}

/**
 * @param {Config} config
 * @param {boolean} mayChange
 */
function history({ revision: newest }, mayChange) {
  /** @param {number} revision */
  const rollBack = async (revision) => {
    const { changes } = await call('POST /config/rollback', { body: { revision, dry_run: true } });
    dialog({
      title: t('Return to revision {revision}?', { revision }),
      content: changes.length ? changeLines(changes) : h('p', {}, t('It has the same values as now.')),
      submit: async () => report(await call('POST /config/rollback', { body: { revision } })),
      label: t('Roll back'),
    });
  };
  /** @param {Schema<'ConfigRevisionView'>} one */
  const action = ({ revision }) => (revision === newest ? button(t('Undo'), () => attempt(() => rollBack(revision - 1)), 'plain')
    : button(t('Roll back'), () => attempt(() => rollBack(revision)), 'plain'));
  return list({
    title: t('History'),
    load: (_, query) => call('GET /config/history', { query }),
    columns: [
      { title: t('Revision'), value: (one) => one.revision },
      { title: t('Changes'), cell: (one) => [revisionMark(one), ...changeLines(one.changes)] },
      { title: t('Changed by'), cell: (one) => h('span', { class: 'break' }, one.author === 'admin token' ? t('Admin token') : one.author) },
      { title: t('Time'), cell: (one) => (one.unreadable ? '' : time(one.at)), kind: 'muted when' },
      mayChange && { title: '', cell: action, kind: 'actions' },
    ],
    empty: t('No revision is stored yet.'),
  });
}
