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

function follow(depthOfNewEntry: number): void {
  const state: unknown = history.state;
  depth = isObject(state) && typeof state.depth === "number" ? state.depth : depthOfNewEntry;
  if (!isObject(state)) history.replaceState({ depth }, "");
  if (location.hash !== current.peek().hash) current.value = parseRoute(location.hash);
}

export function startRouter(): void {
  follow(0);
  addEventListener("popstate", () => follow(depth + 1));
  addEventListener("hashchange", () => follow(depth + 1));
}

export function navigate(hash: string, options: { replace?: boolean } = {}): void {
  if (options.replace || hash === location.hash) history.replaceState({ depth }, "", hash || "#/");
  else history.pushState({ depth: depth + 1 }, "", hash || "#/");
  follow(depth);
}

/** Goes back, or to `fallback` if that would leave the webmail. */
export function goBack(fallback: string): void {
  if (depth > 0) history.back();
  else navigate(fallback, { replace: true });
}
