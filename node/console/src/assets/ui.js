// Parts that several pages use: fields, tables and notices.

import { fill, h } from './dom.js';
import { t } from './i18n.js';

let fields = 0;

/** A labelled field. `input` is the element that takes the value. */
export function field(label, input, hint) {
  const id = `field-${fields += 1}`;
  input.id = id;
  if (hint) input.setAttribute('aria-describedby', `${id}-hint`);
  return h('div', { class: 'field' }, h('label', { for: id }, label), input, hint && h('span', { class: 'hint', id: `${id}-hint` }, hint));
}

export function checkbox(label, name, checked) {
  return h('label', { class: 'check' }, h('input', { type: 'checkbox', name, checked }), label);
}

/** Pause in typing before a search begins, in milliseconds. */
const SEARCH_PAUSE = 250;

/** A field that calls `search` with its text after a pause in typing. Leaving the page cancels the call. */
export function searchInput(search, attributes) {
  const input = h('input', { type: 'search', autocomplete: 'off', ...attributes });
  // `isConnected` alone does not show that the user has left the page, because the URL changes shortly before
  // the page is replaced. So the URL is compared as well.
  const page = () => location.hash.split('?')[0];
  let pause;
  input.addEventListener('input', () => {
    const typedOn = page();
    clearTimeout(pause);
    pause = setTimeout(() => input.isConnected && page() === typedOn && search(input.value.trim()), SEARCH_PAUSE);
  });
  return input;
}

/** A drop-down list. `options` are pairs of value and text. */
export function choice(name, options, value) {
  const select = h('select', { name }, options.map(([key, text]) => h('option', { value: key }, text)));
  select.value = value ?? options[0]?.[0] ?? '';
  return select;
}

export function button(text, onclick, kind = '') {
  return h('button', { type: 'button', class: `button ${kind}`, onclick }, text);
}

export function badge(text, kind = '') {
  return h('span', { class: `badge ${kind}` }, text);
}

/** Shows a QR code that the server has drawn as SVG. */
export function qrCode(image) {
  return h('img', { src: `data:image/svg+xml,${encodeURIComponent(image)}`, alt: t('QR code'), width: 200, height: 200 });
}

export function card(title, ...content) {
  return h('section', { class: 'card' }, title && h('div', { class: 'title' }, typeof title === 'string' ? h('h2', {}, title) : title), content);
}

/** The title of a card with a button or link at its right. */
export function cardTitle(text, action) {
  return [h('h2', {}, text), h('span', { class: 'push' }), action];
}

/** Shows a short message for six seconds. Screen readers announce it. */
export function notice(text) {
  const element = h('div', { class: 'appear' }, text);
  document.getElementById('notices').append(element);
  setTimeout(() => element.remove(), 6000);
}

/** Shows a notice about a change. In a cluster it also says which nodes have not applied the change yet. */
export function changed(text, answer) {
  const pending = answer?.in_force?.not_yet ?? [];
  notice(pending.length ? `${text} ${t('Not yet applied on nodes: {nodes}', { nodes: pending.map((one) => one.node).join(', ') })}` : text);
}

/** Runs a change, and shows its error as a notice. Returns whether it has succeeded. */
export async function attempt(work) {
  try {
    await work();
    return true;
  } catch (error) {
    notice(error.message);
    return false;
  }
}

/** Copies a text to the clipboard. */
export async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    notice(t('Copied.'));
  } catch {
    // Browsers offer the clipboard only to secure origins, and the user can deny it.
    notice(t('The browser does not allow copying. Select the text, and copy it yourself.'));
  }
}

/**
 * A table. `columns` are triples of heading, function from item to cell, and CSS class.
 */
export function table(columns, items, caption) {
  const heading = ([text, , kind]) => h('th', { scope: 'col', class: kind }, text || h('span', { class: 'hidden' }, t('Actions')));
  const rows = items.map((item) => row(columns, item));
  return h('div', { class: 'scroll' }, h('table', { class: 'cards' }, h('caption', { class: 'hidden' }, caption), h('thead', {}, h('tr', {}, columns.map(heading))), h('tbody', {}, rows)));
}

function row(columns, item) {
  const cell = ([text, read, kind], index) => h('td', { class: kind, 'data-label': index > 0 && text ? text : undefined }, h('div', {}, read(item)));
  return h('tr', {}, columns.map(cell));
}

/**
 * A list that is read page by page: `load` gets the parameter `after` and returns `items` and `next`. After a
 * short page, more pages are loaded until there are enough items.
 */
export function pages({ load, show, empty, least = 40 }) {
  const content = h('div', { 'aria-busy': true });
  const more = h('div', { class: 'more' });
  let [items, next, wasShown] = [[], undefined, false];
  const hasLeft = () => {
    wasShown ||= element.isConnected;
    return wasShown && !element.isConnected;
  };
  const read = async () => {
    fill(more, h('span', { class: 'muted' }, t('Loading …')));
    const before = items.length;
    do {
      const page = await load(next);
      items.push(...page.items);
      next = page.next;
    } while (next && items.length - before < least && !hasLeft());
    content.removeAttribute('aria-busy');
    fill(content, items.length ? show(items) : h('div', { class: 'empty' }, empty));
    fill(more, next && button(t('Show more'), run));
    more.hidden = !next;
  };
  const run = () => read().catch((error) => {
    fill(more, h('p', { class: 'message bad' }, error.message), button(t('Try again'), run));
  });
  const element = h('div', {}, content, more);
  queueMicrotask(run);
  return element;
}
