// Absence note and simple rules of an account.

import { get, path, put } from './api.js';
import { fill, h } from './dom.js';
import { EMPTY, SCRIPT, read, write } from './filter_script.js';
import { t } from './i18n.js';
import { form, values } from './forms.js';
import { badge, button, card, changed, checkbox, choice, field } from './ui.js';

/** A card with the absence note and the rules of an account. */
export function absence(address) {
  const content = h('div', {}, h('p', { class: 'body muted' }, t('Loading …')));
  load(address)
    .then((stored) => fill(content, editor(address, stored)))
    .catch((error) => fill(content, h('p', { class: 'body' }, error.message)));
  return card(t('Absence note and rules'), content);
}

/**
 * Reads the Sieve script in which the console stores the note and the rules. If another Sieve script is
 * active, the console's script will include that script, so that both run.
 */
async function load(address) {
  const scripts = await get(path(['accounts', address, 'scripts']));
  const other = scripts.find((one) => one.active && one.name !== SCRIPT)?.name ?? null;
  const own = scripts.some((one) => one.name === SCRIPT);
  const stored = own && read((await get(path(['accounts', address, 'scripts', SCRIPT]))).text);
  if (!stored) return { ...EMPTY, include: other };
  return { ...stored, include: other ?? stored.include };
}

function editor(address, { note, rules, include }) {
  const list = h('div', { class: 'stack' }, rules.map(rule));
  const content = [
    checkbox(t('Answer mail with this note'), 'active', note.active),
    h('div', { class: 'fields' },
      field(t('First day'), h('input', { name: 'from', type: 'date', value: note.from })),
      field(t('Last day'), h('input', { name: 'until', type: 'date', value: note.until }))),
    field(t('Subject'), h('input', { name: 'subject', value: note.subject, placeholder: t('Away until 15 July') })),
    field(t('Text'), h('textarea', { name: 'text', value: note.text }), t('Each sender gets the note at most once in seven days.')),
    h('div', { class: 'row between' }, h('h3', {}, t('Rules')), button(t('Add a rule'), () => list.append(rule({})), 'plain')),
    list,
    include && h('p', { class: 'small muted row' }, badge(include), t('This filter from another program also stays active.')),
  ];
  const submit = async (given, element) => {
    const { active, from, until, subject, text } = given;
    const rows = [...element.querySelectorAll('fieldset')].map(values);
    const complete = rows.filter((one) => one.contains && one.folder);
    if (active && !text) throw new Error(t('The note needs a text.'));
    // The HTML that a mail program has set stays until the text is changed here.
    const { html, isTextGenerated } = text.replace(/\r/g, '') === note.text.replace(/\r/g, '') ? note : EMPTY.note;
    const script = write({ note: { active, from, until, subject, text, html, isTextGenerated }, rules: complete, include });
    await put(path(['accounts', address, 'scripts', SCRIPT]), { text: script });
    changed(t('Saved.'), await put(path(['accounts', address, 'active-script']), { name: SCRIPT }));
  };
  return form({ content, submit, label: t('Save'), class: 'body' });
}

/** One rule: if the chosen field of a message contains the given text, the message goes to a folder. */
function rule({ field: where = 'from', contains = '', folder = '' }) {
  const labelled = (label, input) => {
    input.setAttribute('aria-label', label);
    return input;
  };
  const row = h('fieldset', { class: 'rule' },
    h('legend', { class: 'hidden' }, t('Rule')),
    labelled(t('Field'), choice('field', [['from', t('From')], ['to', t('To')], ['subject', t('Subject')]], where)),
    labelled(t('contains'), h('input', { name: 'contains', value: contains, placeholder: t('contains') })),
    labelled(t('Folder'), h('input', { name: 'folder', value: folder, placeholder: t('Folder') })),
    button(t('Remove'), () => row.remove(), 'plain danger'));
  return row;
}
