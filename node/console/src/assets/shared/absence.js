// @ts-check
// The out-of-office reply and the forwarding that a user sets.

import { fill, h } from '../dom.js';
import { bypassReason, editsWarning } from './edits.js';
import { atInput, saved } from './forms.js';
import { host, t } from './host.js';

/** @typedef {import('./host.js').Account} Account */
/** @typedef {import('./host.js').Filter} Filter */
/** @typedef {import('./host.js').Values} Values */

/**
 * Saves a part of the filter. An error about `note.text` is shown at the input `text`.
 * @param {string} address
 * @param {Filter} filter which is kept current for the other cards of the page
 * @param {Partial<import('./host.js').Settings>} change
 * @param {() => string | false} whyOff returns why the saved part does nothing
 */
async function save(address, filter, change, whyOff) {
  const reply = await host.changeFilter(address, change, filter).catch((error) => {
    throw atInput(error, (field) => field.split('.')[1]);
  });
  const isWarningOld = filter.overridden || filter.other_note !== reply.other_note;
  Object.assign(filter, reply);
  saved(reply, whyOff());
  if (isWarningOld) host.reloadPage();
}

/**
 * Returns whether the note is sent now or later, a label for that, and the reason if it is not.
 * @param {Account} account
 * @param {Filter} filter
 */
export function noteState(account, { note: { active, from, until } }) {
  const whyOff = (!active && t('No reply is sent until you tick the box.'))
    || ((until ?? Infinity) <= Date.now() && t('The last day is past, so no reply is sent.'))
    || bypassReason(account);
  if (whyOff) return { isOn: false, label: t('Off'), whyOff };
  return { isOn: true, label: from && from > Date.now() ? t('From {date}', { date: host.date(from) }) : t('On'), whyOff };
}

/**
 * A card with the out-of-office reply. Typing a note switches it on, unless the user has set the checkbox.
 * @param {Account} account
 * @param {Filter} filter
 */
export function absence(account, filter) {
  const { note } = filter;
  const first = note.from ? host.dayOf(note.from) : '';
  const last = note.until ? host.dayOf(note.until - 1) : '';
  const state = h('span');
  const warning = h('p', { class: 'message warn' });
  const showState = () => {
    const { isOn, label, whyOff } = noteState(account, filter);
    fill(state, host.badge(label, isOn ? 'good' : ''));
    fill(warning, whyOff).hidden = isOn || !filter.note.active;
  };
  const content = [
    editsWarning(filter),
    warning,
    host.checkbox(t('Send automatic replies'), 'active', note.active),
    h('div', { class: 'fields' },
      host.dayField(t('First day'), 'from', first, t('Empty: from now on')),
      host.dayField(t('Last day'), 'until', last, t('Empty: until you switch it off'))),
    host.field(t('Subject'), h('input', { name: 'subject', value: note.subject, placeholder: t('Away until 15 July') })),
    host.field(t('Text'), h('textarea', { name: 'text', rows: 6, value: note.text }), t('Each sender gets the reply at most once in seven days.')),
  ];
  const midnight = (/** @type {string} */ day, /** @type {number} */ days) => (day ? host.midnight(day, days) : null);
  const submit = async (/** @type {Values} */ { active, subject, text, ...days }) => {
    // A time of day that a mail program has set stays until its day is changed.
    const from = days.from === first ? note.from : midnight(days.from, 0);
    const until = days.until === last ? note.until : midnight(days.until, 1);
    const isSameText = text === note.text.replaceAll('\r', '').trim();
    const body = { note: { active, subject, text: isSameText ? note.text : text, from, until } };
    await save(account.address, filter, body, () => noteState(account, filter).whyOff);
    showState();
  };
  const element = host.form({ content, submit, label: t('Save') });
  let isSetByUser = false;
  element.addEventListener('input', ({ target }) => {
    const { active, subject, text } = element;
    isSetByUser ||= target === active;
    if (!isSetByUser) active.checked = filter.note.active || `${subject.value}${text.value}`.trim() !== '';
  });
  showState();
  return host.card(t('Out of office'), state, element);
}

/**
 * A card with the user's forwarding. It also names the addresses that an administrator has set.
 * @param {Account} account
 * @param {Filter} filter
 */
export function forwarding(account, filter) {
  const { address, enabled, forward } = account;
  const { forwarding: { to, keep_copy: keepsCopy }, external_forwarding: isOpen } = filter;
  const input = h('textarea', { name: 'to', rows: 3, value: to.join('\n'), autocapitalize: 'none', spellcheck: 'false' });
  const limit = !isOpen
    && (enabled ? t('The domain allows forwarding only to its own addresses.') : t('This suspended account forwards no mail to other systems.'));
  const content = [
    editsWarning(filter),
    forward.length > 0 && h('p', { class: 'message' }, t('An administrator forwards this mail to {names}.', { names: forward.join(', ') })),
    limit && h('p', { class: 'message warn' }, limit),
    host.field(t('Forward all mail to'), input, t('One address on each line. Junk is not forwarded.')),
    host.checkbox(t('Keep a copy of forwarded mail'), 'keep_copy', keepsCopy || !to.length),
  ];
  const whyOff = () => {
    const targets = filter.forwarding.to;
    if (!targets.length) return t('No address is entered.');
    // The server refuses only new addresses that the domain forbids.
    return bypassReason(account) || (targets.every((one) => to.includes(one) && !one.endsWith(address.slice(address.lastIndexOf('@')))) && limit);
  };
  const submit = (/** @type {Values} */ given) =>
    save(address, filter, { forwarding: { to: given.to.split(/[\s,;]+/).filter(Boolean), keep_copy: given.keep_copy } }, whyOff);
  return host.card(t('Forwarding'), null, host.form({ content, submit, label: t('Save') }));
}
