// @ts-check
// A list that the server sends in one order only. The browser sorts, filters and counts it if it is short.

import { t } from './i18n.js';
import { list } from './list.js';
import { pagesOf } from './list_source.js';

/** Number of items up to which the browser holds the whole list. */
const SHORT_LIST = 1000;

/**
 * Returns the list. A long one is read page by page, and has a search field only if `read` searches.
 * @template T
 * @param {(query: {search?: string, after?: string, limit: number}) => Promise<{items: T[], next?: string | null}>} read
 * @param {import('./list.js').ListOptions<T> & {canSearch?: boolean}} options
 */
export async function pagedList(read, { canSearch, ...options }) {
  const search = { name: 'search', label: t('Search') };
  const first = await read({ limit: SHORT_LIST });
  /** @type {import('./list_source.js').Load<T>} */
  const load = (state, page) => read({ search: state.search, ...page });
  if (first.next) {
    const columns = options.columns.map((column) => column && { ...column, sort: undefined });
    return list({ ...options, columns, filters: [canSearch && search], load });
  }
  const unused = [first.items];
  const items = async () => {
    if (unused.length) return unused.splice(0)[0];
    const all = [];
    for await (const page of pagesOf(load, {})) all.push(...page);
    return all;
  };
  return list({ ...options, filters: [search, ...options.filters ?? []], items });
}
