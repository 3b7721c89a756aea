// @ts-check
// The options of esbuild that the build and the unit tests share.

import { readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { eventCalendar } from "./event_calendar.mjs";

export const client = dirname(dirname(fileURLToPath(import.meta.url)));

/**
 * Returns the files below `src` whose paths match, sorted and relative to the client's folder.
 * @param {RegExp} pattern
 */
export function sources(pattern) {
  /** @type {(folder: string) => string[]} */
  const below = (folder) =>
    readdirSync(join(client, folder), { withFileTypes: true }).flatMap((entry) =>
      entry.isDirectory() ? below(`${folder}/${entry.name}`) : [`${folder}/${entry.name}`],
    );
  return below("src").filter((path) => pattern.test(path)).sort();
}

/** @satisfies {import("esbuild").BuildOptions} */
export const shared = {
  absWorkingDir: client,
  bundle: true,
  charset: "utf8",
  logLevel: "warning",
  plugins: [eventCalendar],
};
