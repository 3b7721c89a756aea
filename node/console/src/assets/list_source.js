// @ts-check
// Where the items of a list come from: pages of the server, or an array that the browser sorts and filters.

/**
 * What a list shows: the value of each filter by its name, and `sort`, which begins with `-` if the order descends.
 * @typedef {Record<string, string>} ListState
 */

/**
 * Reads one page. `total` counts all matches.
 * @template T
 * @typedef {(state: ListState, page: {after?: string, limit: number}) => Promise<{items: T[], next?: string | null, total?: number | null}>} Load
 */

/**
 * Yields the pages of a list.
 * @template T
 * @param {Load<T>} load
 * @param {ListState} state
 */
export async function* pagesOf(load, state) {
  let after;
  do {
    const page = await load(state, { after, limit: 1000 });
    yield page.items;
    after = page.next ?? undefined;
  } while (after);
}

/**
 * Makes pages of an array. The filter `search` looks at the `value` of all columns, and other filters call `matches`.
 * @template T
 * @param {() => Promise<T[]>} items
 * @param {{sort?: string, value?: (item: T) => string | number | null | undefined}[]} columns
 * @param {{name: string, matches?: (item: T, value: string) => boolean}[]} filters
 * @returns {Load<T>}
 */
export function loadFrom(items, columns, filters) {
  const collator = new Intl.Collator(document.documentElement.lang, { numeric: true });
  return async (state, { after, limit }) => {
    const search = (state.search ?? '').toLowerCase();
    const found = (await items())
      .filter((item) => !search || columns.some((column) => String(column.value?.(item) ?? '').toLowerCase().includes(search)))
      .filter((item) => filters.every(({ name, matches }) => !state[name] || !matches || matches(item, state[name])));
    const value = columns.find((column) => column.sort === state.sort.replace(/^-/, ''))?.value;
    if (value) {
      const sign = state.sort.startsWith('-') ? -1 : 1;
      found.sort((one, other) => {
        const first = value(one) ?? '';
        const second = value(other) ?? '';
        const isNumeric = typeof first === 'number' && typeof second === 'number';
        return sign * (isNumeric ? first - second : collator.compare(String(first), String(second)));
      });
    }
    const end = Number(after ?? 0) + limit;
    return { items: found.slice(end - limit, end), next: end < found.length ? String(end) : null, total: found.length };
  };
}
