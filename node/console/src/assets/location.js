// @ts-check
// The URL's fragment, such as `#/accounts/ann@example.org?tab=rules`, which selects the page and its state.

import { queryOf } from './client.js';

/** Returns the name of the page, the further parts of the path, and the parameters. */
export function place() {
  const [, path, query] = /^#?\/?([^?]*)(.*)$/.exec(location.hash) ?? [];
  const [name, ...parts] = path.split('/').map(decoded);
  return { name, parts, query: Object.fromEntries(new URLSearchParams(query)) };
}

/** @param {string} part */
function decoded(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/**
 * Returns the target of a link to a page.
 * @param {string[]} parts
 * @param {object} [query]
 */
export function href(parts, query = {}) {
  return `#/${parts.map(encodeURIComponent).join('/')}${queryOf(query)}`;
}

/**
 * Changes parameters of the current page without showing it anew, so that a reload or a bookmark keeps them.
 * @param {Record<string, string>} changes
 */
export function remember(changes) {
  const { name, parts, query } = place();
  history.replaceState(null, '', href([name, ...parts], { ...query, ...changes }));
}

/** Shows the current page anew. */
export function reloadPage() {
  dispatchEvent(new Event('hashchange'));
}
