// @ts-check
// A list that the server sends in one order only. The browser sorts, filters and counts it. It reads the rest of a long
// list only when the user asks for something that needs all items.

import { withProgress } from './forms.js';
import { t } from './i18n.js';
import { list } from './list.js';
import { loadFrom } from './list_source.js';
import { attempt, button } from './ui.js';

/** Number of items that are read when the list is opened. */
const FIRST_ITEMS = 5000;
/** The largest page of the server. */
const PAGE_ITEMS = 1000;
/** Marks a cursor of the server's search. The others are positions. */
const SEARCHED = 'searched:';

/**
 * @template T
 * @typedef {(query: {search?: string, after?: string, limit: number}) => Promise<{items: T[], next?: string | null}>} Read
 */

/**
 * The items that have been read so far, in the server's order.
 * @template T
 */
class Loaded {
  /** @type {T[]} */
  items = [];
  isComplete = false;
  /** @type {string | undefined} */
  #next;
  /** @type {Promise<void> | undefined} */
  #running;

  /** @param {Read<T>} read */
  constructor(read) {
    this.read = read;
  }

  /** @param {number} count */
  async readUpTo(count) {
    while (!this.isComplete && this.items.length < count) {
      // Concurrent callers wait for the same page.
      await (this.#running ??= this.#readPage().finally(() => (this.#running = undefined)));
    }
  }

  /** Reads the rest in a dialog that can stop it. */
  readAll() {
    return withProgress(t('Reading the whole list'), async (report, signal) => {
      while (!this.isComplete) {
        signal.throwIfAborted();
        report(this.items.length);
        await this.readUpTo(this.items.length + 1);
      }
    });
  }

  async #readPage() {
    const { items, next } = await this.read({ after: this.#next, limit: PAGE_ITEMS });
    this.items.push(...items);
    this.#next = next ?? undefined;
    this.isComplete = !next;
  }
}

/**
 * Returns the list. `options.sort` is the server's order, and `canSearch` says whether `read` searches.
 * @template T
 * @param {Read<T>} read
 * @param {import('./list.js').ListOptions<T> & {canSearch?: boolean}} options
 */
export function pagedList(read, { canSearch, ...options }) {
  let loaded = new Loaded(read);
  const others = (options.filters ?? []).filter((filter) => !!filter);
  const columns = options.columns.filter((column) => !!column);
  const counter = button(t('Count all'), () => attempt(() => loaded.readAll().then(element.refresh)), 'plain');
  counter.hidden = true;
  /** @type {import('./list_source.js').Load<T>} */
  const load = async (state, { after, limit }) => {
    const current = loaded;
    await current.readUpTo(FIRST_ITEMS);
    const hasServerOrder = state.sort === options.sort && others.every(({ name }) => !state[name]);
    if (!current.isComplete && !(hasServerOrder && (canSearch || !state.search))) await current.readAll();
    counter.hidden = current.isComplete;
    if (after ? after.startsWith(SEARCHED) : state.search && !current.isComplete) {
      const { items, next } = await read({ search: state.search, after: after?.slice(SEARCHED.length), limit });
      return { items, next: next && SEARCHED + next };
    }
    if (state.search || !hasServerOrder) return loadFrom(async () => current.items, columns, others)(state, { after, limit });
    const end = Number(after ?? 0) + limit;
    await current.readUpTo(end + 1);
    const { items, isComplete } = current;
    return { items: items.slice(end - limit, end), next: end < items.length ? String(end) : null, total: isComplete ? items.length : null };
  };
  const filters = [{ name: 'search', label: t('Search') }, ...others];
  const element = list({ ...options, filters, load, buttons: [counter, options.buttons], forget: () => (loaded = new Loaded(read)) });
  return element;
}
