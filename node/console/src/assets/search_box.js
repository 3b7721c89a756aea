// @ts-check
// The box at the top of every page that finds any address, domain or message.

import { domainOf } from './address_fields.js';
import { call, messageOf } from './client.js';
import { fill, h } from './dom.js';
import { time } from './format.js';
import { t } from './i18n.js';
import { href } from './location.js';
import { readable } from './names.js';

/** Pause in typing before a search begins, in milliseconds. */
const SEARCH_PAUSE = 150;

/** @typedef {{text: string, detail?: string, kind: string, target: string}} Result */

/**
 * @param {Schema<'FoundView'>} found
 * @returns {Result}
 */
function result({ kind, name, detail, created }) {
  const places = {
    account: [t('Account'), href(['accounts', name])],
    deleted_account: [t('Deleted account'), href(['accounts'], { tab: 'deleted', domain: domainOf(name), search: name })],
    alias: [t('Alias'), href(['aliases'], { domain: domainOf(name), search: name })],
    group: [t('Group'), href(['groups', name])],
    domain: [t('Domain'), href(['domains', name])],
    domain_alias: [t('Domain alias'), href(['domains', detail])],
    message: [t('Message'), href(['trace', name])],
  };
  const [label, target] = places[kind];
  return { text: readable(name), detail: created ? time(created) : detail, kind: label, target };
}

/**
 * Returns what the server has found, and searches on other pages that may find more.
 * @param {string} search
 * @param {Schema<'LookupView'>} found
 * @returns {Result[]}
 */
function results(search, { items, more }) {
  const exact = items.some((item) => item.kind === 'message') ? undefined : /^[^\s@<]+@[^\s@]+\.[^\s@]+$/.exec(search)?.[0];
  const addresses = items.filter((item) => item.name.includes('@'));
  const address = addresses.length === 1 && !exact ? addresses[0].name : exact;
  const further = [
    address && { text: t('Messages of {address}', { address }), kind: t('Trace'), target: href(['trace'], { search: address }) },
    more && items.some((item) => item.kind === 'account') && { text: t('All accounts that match'), kind: t('Accounts'), target: href(['accounts'], { search }) },
  ];
  return [...items.map(result), ...further.filter((one) => !!one)];
}

/** A combobox with a list of results (WAI-ARIA Authoring Practices, "Combobox"). */
class SearchBox {
  /** @type {HTMLInputElement} */
  input = h('input', {
    type: 'text', role: 'combobox', autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', maxlength: 300,
    placeholder: t('Find an address, name, domain or message'), 'aria-label': t('Find an address, name, domain or message'),
    'aria-autocomplete': 'list', 'aria-controls': 'found', 'aria-expanded': 'false', 'aria-keyshortcuts': '/',
  });
  #list = h('ul', { id: 'found', role: 'listbox', 'aria-label': t('Results') });
  #status = h('p', { class: 'muted', role: 'status' });
  // The press of a mouse button must not take the focus from the field, which would close the list.
  #popup = h('div', { class: 'found', hidden: true, onmousedown: (/** @type {Event} */ event) => event.preventDefault() }, this.#list, this.#status);
  element = h('div', { role: 'search', 'aria-label': t('Search') }, this.input, h('kbd', { 'aria-hidden': 'true' }, '/'), this.#popup);
  /** @type {Result[]} */
  #results = [];
  #active = 0;
  #request = new AbortController();
  #pause = 0;
  /** The text that `#results` are for. */
  #searched = '';

  constructor() {
    this.input.addEventListener('input', () => {
      this.#cancel();
      this.#pause = setTimeout(() => this.#search(), SEARCH_PAUSE);
    });
    this.input.addEventListener('focus', () => this.#search());
    this.input.addEventListener('blur', () => this.#close());
    this.input.addEventListener('keydown', (event) => this.#press(event));
  }

  #cancel() {
    clearTimeout(this.#pause);
    this.#request.abort();
    this.#request = new AbortController();
  }

  #close() {
    this.#cancel();
    this.#show('', [], '');
  }

  /** Returns whether the results are shown, which they are not if the text has changed meanwhile. */
  async #search() {
    this.#cancel();
    const search = this.input.value.trim();
    const { signal } = this.#request;
    try {
      const found = search ? await call('GET /lookup', { query: { search }, signal }) : { items: [], more: false };
      const hint = found.more ? t('Type more, or the whole address, for further results.') : '';
      if (!signal.aborted) this.#show(search, results(search, found), hint || (search && !found.items.length ? t('Nothing matches.') : ''));
    } catch (error) {
      if (!signal.aborted) this.#show(search, [], messageOf(error));
    }
    return !signal.aborted;
  }

  /**
   * @param {string} search
   * @param {Result[]} found
   * @param {string} status
   */
  #show(search, found, status) {
    this.#searched = search;
    this.#results = found;
    const option = (/** @type {Result} */ one, /** @type {number} */ index) =>
      h('li', { id: `found-${index}`, role: 'option', onclick: () => this.#open(one), onmousemove: () => this.#activate(index) },
        h('span', { class: 'break' }, one.text, one.detail && h('span', { class: 'sub' }, one.detail)), h('span', { class: 'kind' }, one.kind));
    fill(this.#list, found.map(option)).hidden = !found.length;
    fill(this.#status, status).hidden = !status;
    this.#popup.hidden = !found.length && !status;
    this.input.setAttribute('aria-expanded', String(found.length > 0));
    this.#activate(0);
  }

  /** @param {number} index */
  #activate(index) {
    this.#active = index;
    [...this.#list.children].forEach((option, at) => option.setAttribute('aria-selected', String(at === index)));
    if (this.#results[index]) this.input.setAttribute('aria-activedescendant', `found-${index}`);
    else this.input.removeAttribute('aria-activedescendant');
  }

  /** @param {KeyboardEvent} event */
  async #press(event) {
    if (event.isComposing) return;
    const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
    const count = this.#results.length;
    if (step) {
      event.preventDefault();
      if (count) this.#activate((this.#active + step + count) % count);
      else this.#search();
      this.#list.children[this.#active]?.scrollIntoView({ block: 'nearest' });
    } else if (event.key === 'Escape') {
      if (this.#popup.hidden) this.input.value = '';
      this.#close();
    } else if (event.key === 'Enter' && (this.#searched === this.input.value.trim() || await this.#search())) {
      this.#open(this.#results[this.#active]);
    }
  }

  /** @param {Result | undefined} chosen */
  #open(chosen) {
    if (!chosen) return;
    this.input.value = '';
    this.input.blur();
    location.hash = chosen.target;
  }
}

/** @type {SearchBox | undefined} */
let current;

addEventListener('keydown', (event) => {
  const isTyping = event.target instanceof Element && event.target.closest('input:not([type=checkbox]), textarea, select, dialog');
  if (event.key !== '/' || event.ctrlKey || event.metaKey || isTyping || !current?.input.isConnected) return;
  event.preventDefault();
  current.input.focus();
});

/** @returns {HTMLElement} */
export function searchBox() {
  current = new SearchBox();
  return current.element;
}
