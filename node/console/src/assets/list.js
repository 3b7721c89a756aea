// @ts-check
// A card with a table that sorts, filters, counts and exports, and that acts on a selection.

import { exportAll } from './bulk.js';
import { messageOf } from './client.js';
import { fill, h } from './dom.js';
import { number } from './format.js';
import { t } from './i18n.js';
import { loadFrom, pagesOf } from './list_source.js';
import { place, remember } from './location.js';
import { Selection } from './selection.js';
import { attempt, button, choice, field, searchInput } from './ui.js';

/** Rows that a list shows at first, and that "Show more" adds. */
export const PAGE_ITEMS = 50;

/**
 * A column. `cell` is what the page shows, by default `value`, which is exported. With `sort` the heading sorts by that
 * key; `isDescending` makes the first click sort downwards. `kind` is a CSS class: `number right`, `actions`, or
 * `export` for a column that only the exported file has. A compact list on a phone leaves out a `detail` unless it is
 * sorted by it, omits the good badges of a `state`, and puts the title before a `named` value.
 * @template T
 * @typedef {{title: string, cell?: (item: T) => Child, value?: (item: T) => string | number | null | undefined, sort?: string, isDescending?: boolean, kind?: string}} Column
 */

/**
 * A filter: a choice between `options`, which are pairs of value and text, the given `input`, or else a search field.
 * @template T
 * @typedef {{name: string, label: string, options?: string[][], input?: HTMLInputElement | HTMLSelectElement, placeholder?: string, matches?: (item: T, value: string) => boolean}} Filter
 */

/**
 * @template T
 * @typedef {object} ListOptions
 * @property {string} title
 * @property {(Column<T> | false | null | undefined)[]} columns
 * @property {import('./list_source.js').Load<T>} [load] reads a page that the server has sorted and filtered
 * @property {() => unknown} [forget] drops what `load` has cached, before a reload
 * @property {() => Promise<T[]>} [items] instead of `load`: reads all items, which the browser sorts and filters
 * @property {(Filter<T> | false | null | undefined)[]} [filters]
 * @property {string} [sort] the order at first
 * @property {(import('./bulk.js').AnyAction<T> | false | null | undefined)[]} [actions] on a selection
 * @property {boolean} [isCompact] on a phone, a row has two lines: its name, and the other cells
 * @property {Child} [buttons] beside the title
 * @property {Child} empty shown if the list has no items without any filter
 */

/**
 * Returns a list. Its filters and order are parameters of the page's URL. The first `value` names an item.
 * @template T
 * @param {ListOptions<T>} options
 * @returns {HTMLElement & {reload: () => void, refresh: () => void, matches: () => import('./bulk.js').Items<T>, state: import('./list_source.js').ListState}}
 */
export function list(options) {
  const made = new List(options);
  return Object.assign(made.element, { reload: () => made.reload(), refresh: () => made.refresh(), matches: () => made.matches(), state: made.state });
}

/** @template T */
class List {
  #table = h('table', { class: 'cards' });
  #rows = h('tbody');
  #count = h('span', { class: 'muted number count', role: 'status' });
  #more = h('div', { class: 'more' });
  #content = h('div', {}, h('div', { class: 'scroll' }, this.#table), this.#more);
  /** Rises with each change of the state, so that a late reply to an earlier request is dropped. */
  #generation = 0;
  /** @type {string | undefined} */
  #next;
  /** @type {number | undefined} */
  #total;
  /** @type {Promise<T[]> | undefined} */
  #cached;

  /** @param {ListOptions<T>} options */
  constructor(options) {
    const { title, items, sort = '' } = options;
    const { query } = place();
    const actions = (options.actions ?? []).filter((action) => !!action);
    this.options = options;
    this.columns = options.columns.filter((column) => !!column);
    this.shown = this.columns.filter((column) => column.kind !== 'export');
    this.filters = (options.filters ?? []).filter((filter) => !!filter);
    this.load = options.load ?? loadFrom(async () => (await (this.#cached ??= items?.())) ?? [], this.columns, this.filters);
    const isSortKey = this.columns.some((column) => column.sort && column.sort === query.sort?.replace(/^-/, ''));
    /** @type {import('./list_source.js').ListState} */
    this.state = { sort: isSortKey ? query.sort : sort };
    const hasMore = () => this.#next !== undefined;
    this.selection = actions.length ? new Selection({ actions, matches: () => this.matches(), hasMore, done: () => this.reload() }) : undefined;
    const fields = this.filters.map((filter) => this.#filterField(filter, query[filter.name]));
    const exported = this.columns.flatMap(({ title: heading, value }) => (value ? [{ title: heading, value }] : []));
    const save = exported.length > 1 && button(t('Export'), () => attempt(() => exportAll(title, exported, this.matches())), 'plain export');
    /** @type {HTMLElement} */
    this.element = h('section', { class: `card list ${options.isCompact ? 'compact' : ''}` },
      h('div', { class: 'title' }, h('h2', {}, title), this.#count, h('span', { class: 'push' }), save, options.buttons),
      fields.length > 0 && h('div', { class: 'filters body' }, fields), this.selection?.bar, this.#content);
    const isFoldable = fields.length > 2 || (options.isCompact && (fields.length > 1 || this.shown.some((column) => column.sort)));
    if (isFoldable) fields[0]?.after(this.#folder(this.filters.slice(1).some(({ name }) => query[name])));
    this.#restart();
  }

  /** Reads the items again. */
  reload() {
    this.#cached = undefined;
    this.options.forget?.();
    this.#restart();
  }

  /** Shows the first page again, from cached items if there are any. */
  refresh() {
    this.#restart();
  }

  /** @returns {import('./bulk.js').Items<T>} */
  matches() {
    const state = { ...this.state };
    const value = this.columns.find((column) => column.value)?.value;
    return { pages: () => pagesOf(this.load, state), total: this.#total, name: (item) => String(value?.(item) ?? '') };
  }

  /**
   * @param {Filter<T>} filter
   * @param {string | undefined} value
   */
  #filterField({ name, label, options, input: given, placeholder }, value) {
    const change = (/** @type {string} */ text) => this.#change(name, text);
    const chooser = given ?? (options && choice(name, options));
    const input = chooser ?? searchInput(change, { name, placeholder });
    if (value !== undefined) input.value = value;
    if (input.selectedIndex < 0) input.selectedIndex = 0;
    chooser?.addEventListener('change', () => change(input.value));
    this.state[name] = input.value;
    return field(label, input);
  }

  /**
   * Returns the button with which a phone shows the filters after the first, and the headings.
   * @param {boolean} isOpen
   */
  #folder(isOpen) {
    const toggle = () => element.setAttribute('aria-expanded', String(element.getAttribute('aria-expanded') === 'false'));
    const element = button(t('Filter'), toggle, 'folder');
    element.setAttribute('aria-expanded', String(isOpen));
    return element;
  }

  /**
   * @param {string} name
   * @param {string} value
   */
  #change(name, value) {
    this.state[name] = value;
    remember({ [name]: value });
    this.#restart();
  }

  /** @param {Column<T>} column */
  #heading({ title, sort, isDescending, kind }) {
    if (!sort) return h('th', { scope: 'col', class: kind }, title || h('span', { class: 'hidden' }, t('Actions')));
    const order = { [sort]: 'ascending', [`-${sort}`]: 'descending' }[this.state.sort];
    const next = (order ? order === 'ascending' : isDescending) ? `-${sort}` : sort;
    const onclick = () => {
      this.#change('sort', next);
      this.#table.querySelector('[aria-sort] button').focus();
    };
    return h('th', { scope: 'col', class: `sorts ${kind ?? ''}`, 'aria-sort': order }, h('button', { type: 'button', onclick }, title));
  }

  /** @param {T} item */
  #row(item) {
    const cells = this.shown.map(({ title, cell, value, sort, kind = '' }, index) => {
      const content = cell ? cell(item) : h('span', { class: 'break' }, value?.(item) === '' ? null : value?.(item));
      const isSorted = sort === this.state.sort.replace(/^-/, '');
      return h('td', { class: isSorted ? `${kind} sorted` : kind, 'data-label': index > 0 && title ? title : undefined }, h('div', {}, content));
    });
    return h('tr', {}, this.selection && h('td', { class: 'select' }, this.selection.box(item)), cells);
  }

  /** Reads the first page. The old rows stay until it has arrived. */
  #restart() {
    this.#generation += 1;
    this.#next = undefined;
    this.#total = undefined;
    this.selection?.clear();
    const select = this.selection && h('th', { scope: 'col', class: 'select' }, this.selection.headBox, h('span', { class: 'hidden' }, t('Selection')));
    const headings = this.shown.map((column) => this.#heading(column));
    fill(this.#table, h('caption', { class: 'hidden' }, this.options.title), h('thead', {}, h('tr', {}, select, headings)), this.#rows);
    this.#readMore(true);
  }

  /** @param {boolean} isFirst */
  async #readMore(isFirst) {
    const generation = this.#generation;
    this.#content.setAttribute('aria-busy', 'true');
    if (!isFirst || !this.#rows.children.length) this.#footer(h('span', { class: 'muted' }, t('Loading …')));
    // The old rows stay until the new ones arrive, but their "Show more" would add the first page twice.
    else this.#more.querySelector('button')?.setAttribute('disabled', '');
    /** @type {T[]} */
    const items = [];
    let after = this.#next;
    try {
      // A search may return short pages, even empty ones.
      do {
        const page = await this.load({ ...this.state }, { after, limit: PAGE_ITEMS });
        if (generation !== this.#generation) return;
        items.push(...page.items);
        after = page.next ?? undefined;
        this.#total = page.total ?? this.#total;
      } while (after && items.length < PAGE_ITEMS / 2 && this.element.isConnected);
      this.#next = after;
      if (isFirst) fill(this.#rows);
      this.#append(items);
    } catch (error) {
      if (generation !== this.#generation) return;
      this.#cached = undefined;
      if (isFirst) fill(this.#rows);
      this.#footer([h('p', { class: 'message bad', role: 'alert' }, messageOf(error)), button(t('Try again'), () => this.#readMore(isFirst))]);
    }
    this.#content.removeAttribute('aria-busy');
  }

  /** @param {T[]} items */
  #append(items) {
    this.#rows.append(...items.map((item) => this.#row(item)));
    const loaded = this.#rows.children.length;
    if (!this.#next) this.#total = loaded;
    fill(this.#count, this.#total === undefined ? `${number(loaded)}+` : number(this.#total));
    const isFiltered = this.filters.some(({ name, options, input }) => !input && this.state[name] !== (options?.[0][0] ?? ''));
    const empty = !loaded && h('div', { class: 'empty' }, isFiltered ? t('Nothing matches.') : this.options.empty);
    this.#footer(this.#next ? button(t('Show more'), () => this.#readMore(false)) : empty);
  }

  /** @param {Child} content */
  #footer(content) {
    this.#table.hidden = !this.#rows.children.length;
    this.#more.hidden = !content;
    fill(this.#more, content);
  }
}
