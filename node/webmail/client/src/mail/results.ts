// The part of a query's results that the client has, and how pages and changes update it.

/** Consecutive results. */
export interface Rows {
  /** The position of the first id. */
  start: number;
  ids: readonly string[];
  /** The number of all results. While it is unknown, one more than those up to the last id. */
  total: number;
}

export interface Results extends Rows {
  state: string;
  isTotalKnown: boolean;
}

interface Page {
  position: number;
  ids: readonly string[];
  queryState: string;
  total?: number | undefined;
}

interface Changes {
  removed: readonly string[];
  added: readonly { id: string; index: number }[];
  newQueryState: string;
  total?: number | undefined;
}

/** Maximum ids that pages add up to. Each change of the account makes the list look at all of them. */
const JOINED_IDS = 5_000;

export const endOf = (rows: Rows): number => rows.start + rows.ids.length;

/** Adds a page that was asked for with `limit`. It replaces the results, unless it continues them. */
export function withPage(results: Results | undefined, page: Page, limit: number): Results {
  const pageEnd = page.position + page.ids.length;
  const touches = results?.state === page.queryState && page.position <= endOf(results) && pageEnd >= results.start;
  const joined = touches && results.ids.length < JOINED_IDS ? results : undefined;
  const before = joined?.ids.slice(0, Math.max(0, page.position - joined.start)) ?? [];
  const isLast = page.ids.length < limit;
  const after = isLast ? [] : (joined?.ids.slice(pageEnd - joined.start) ?? []);
  const part = { start: page.position - before.length, ids: [...before, ...page.ids, ...after], state: page.queryState };
  if (isLast) {
    // An empty page may lie far behind the last result.
    const total = Math.min(page.total ?? pageEnd, pageEnd);
    return { ...part, start: Math.min(part.start, total), total, isTotalKnown: true };
  }
  const total = page.total ?? (joined?.isTotalKnown === true ? joined.total : undefined);
  return { ...part, total: total ?? part.start + part.ids.length + 1, isTotalKnown: total !== undefined };
}

/** Applies the response of `/queryChanges` (RFC 8620 §5.6). Returns nothing if the new positions are unknown. */
export function withChanges(results: Results, changes: Changes): Results | undefined {
  const removed = new Set(changes.removed);
  const ids = results.ids.filter((id) => !removed.has(id));
  // An id that is not among ours may have stood before them.
  if (results.start > 0 && results.ids.length - ids.length < removed.size) return undefined;
  let start = results.start;
  let hasEnd = results.isTotalKnown && endOf(results) === results.total;
  for (const { id, index } of changes.added) {
    if (index < start) start += 1;
    else if (index <= start + ids.length) ids.splice(index - start, 0, id);
    else hasEnd = false;
  }
  const end = start + ids.length;
  const total = changes.total ?? (hasEnd ? end : undefined);
  return { start, ids, state: changes.newQueryState, total: total ?? end + 1, isTotalKnown: total !== undefined };
}

/** Returns by how many rows the first of `count` rows at `first` has moved that both lists have. */
export function displacement(before: Rows, after: Rows, first: number, count: number): number {
  for (let index = first; index < first + count; index += 1) {
    const id = before.ids[index - before.start];
    const at = id === undefined ? -1 : after.ids.indexOf(id);
    if (at >= 0) return after.start + at - index;
  }
  return 0;
}

/** Returns the ids of `after`, with the `retained` ones of `before` that it lacks, each before the id that has followed it. */
export function interleaved(before: readonly string[], after: Rows, retained: (id: string) => boolean): string[] {
  const present = new Set(after.ids);
  const preceding = new Map<string, string[]>();
  let run: string[] = [];
  let hasOverlap = after.start === 0 && after.ids.length === after.total;
  for (const id of before) {
    if (present.has(id)) {
      preceding.set(id, run);
      run = [];
      hasOverlap = true;
    } else if (retained(id)) run.push(id);
  }
  const last = hasOverlap && endOf(after) === after.total ? run : [];
  return [...after.ids.flatMap((id) => [...(preceding.get(id) ?? []), id]), ...last];
}
