// Loads grid.js when the first grid is shown.

import { signal } from "@preact/signals";
import { RequestError } from "../core/errors";
import { persist } from "../core/http";
import type * as Library from "./grid_library";

export type GridLibrary = typeof Library;

const library = signal<GridLibrary | undefined>(undefined);
let isRequested = false;
let attempts = 0;

const isLibrary = (module: unknown): module is GridLibrary => module !== undefined;

async function load(): Promise<GridLibrary> {
  // A browser does not import a URL again that has failed.
  const url = `/mail/grid.js?attempt=${attempts++}`;
  const module: unknown = await import(url).catch(() => undefined);
  if (!isLibrary(module)) throw new RequestError(0);
  return module;
}

/** Returns the library, or `undefined` while it loads. It is reactive. */
export function gridLibrary(): GridLibrary | undefined {
  if (!isRequested) void persist(load, false, {}).then((loaded) => (library.value = loaded));
  isRequested = true;
  return library.value;
}
