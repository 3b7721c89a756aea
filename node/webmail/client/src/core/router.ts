// The user's place, which is the fragment of the URL: `#/segment/segment?name=value`.

import { type ReadonlySignal, signal } from "@preact/signals";
import { isObject } from "./json";

export interface Route {
  /** The decoded segments. */
  path: string[];
  query: URLSearchParams;
  hash: string;
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function parseRoute(hash: string): Route {
  const [path = "", ...query] = hash.replace(/^#/, "").split("?");
  return { path: path.split("/").filter(Boolean).map(decode), query: new URLSearchParams(query.join("?")), hash };
}

export function href(path: string[], query: Record<string, string | undefined> = {}): string {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) if (value !== undefined) parameters.set(name, value);
  const search = parameters.toString();
  return `#/${path.map(encodeURIComponent).join("/")}${search && "?"}${search}`;
}

const current = signal(parseRoute(typeof location === "undefined" ? "" : location.hash));

export const route: ReadonlySignal<Route> = current;

/** How many entries of the webmail precede the current one in the history. Each entry stores its own. */
let depth = 0;

/** Whether the current entry only repeats the one before it, with the same depth. See `catchBack`. */
let isRepeated = false;
let onBack: (() => void) | undefined;

function follow(depthOfNewEntry: number): void {
  const state: unknown = history.state;
  depth = isObject(state) && typeof state.depth === "number" ? state.depth : depthOfNewEntry;
  isRepeated = isObject(state) && state.isRepeated === true;
  if (!isObject(state)) history.replaceState({ depth }, "");
  if (location.hash !== current.peek().hash) current.value = parseRoute(location.hash);
}

function followHistory(): void {
  const state: unknown = history.state;
  const hasLeftRepetition = isRepeated && isObject(state) && state.depth === depth && !state.isRepeated;
  if (!hasLeftRepetition) return follow(depth + 1);
  // The place may have been replaced since it was repeated.
  history.replaceState({ depth }, "", current.peek().hash || "#/");
  follow(depth);
  if (onBack) onBack();
  else history.back();
}

export function startRouter(): void {
  follow(0);
  addEventListener("popstate", followHistory);
  addEventListener("hashchange", followHistory);
}

/**
 * Makes Back call `handler` and stay at the current place, until the returned function is called.
 * The entry that this adds to the history cannot be removed, so Back skips it afterwards.
 */
export function catchBack(handler: () => void): () => void {
  if (!isRepeated) history.pushState({ depth, isRepeated: true }, "");
  isRepeated = true;
  onBack = handler;
  return () => {
    if (onBack === handler) onBack = undefined;
  };
}

export function navigate(hash: string, options: { replace?: boolean } = {}): void {
  if (options.replace || hash === location.hash) history.replaceState({ depth, isRepeated }, "", hash || "#/");
  else history.pushState({ depth: depth + 1 }, "", hash || "#/");
  follow(depth);
}

/** Goes back, or to `fallback` if that would leave the webmail. */
export function goBack(fallback: string): void {
  if (depth > 0) history.go(isRepeated ? -2 : -1);
  else navigate(fallback, { replace: true });
}
