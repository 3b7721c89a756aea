// @ts-check
// Refuses an import between two folders of `src` that closes a circle. Imports of types and on demand count too.

import { readFileSync } from "node:fs";
import { join, posix } from "node:path";
import ts from "typescript";
import { client, sources } from "./bundle.mjs";

/** The imports on circles that are older than this check. This list may only get shorter. */
const EXCEPTIONS = [
  "calendar > contacts",
  "compose > contacts", "compose > mail",
  "contacts > calendar", "contacts > compose", "contacts > mail",
  "mail > compose", "mail > reader",
  "reader > calendar", "reader > compose", "reader > contacts", "reader > mail",
];

/** @type {Map<string, Map<string, string>>} For each folder, the folders that it imports, each with a file that does. */
const imports = new Map();
for (const file of sources(/^src\/.*\/.*(?<!\.test)\.tsx?$/)) {
  const from = file.split("/")[1] ?? "";
  const targets = imports.get(from) ?? new Map();
  imports.set(from, targets);
  for (const { fileName } of ts.preProcessFile(readFileSync(join(client, file), "utf8")).importedFiles) {
    const to = fileName.startsWith(".") && posix.join(posix.dirname(file), fileName).split("/")[1];
    if (to && to !== from) targets.set(to, file);
  }
}

/**
 * Returns the shortest chain of imports between two folders, if there is one.
 * @param {string} from
 * @param {string} to
 */
function chain(from, to) {
  const chains = new Map([[from, [from]]]);
  for (const [folder, way] of chains) {
    for (const next of imports.get(folder)?.keys() ?? []) if (!chains.has(next)) chains.set(next, [...way, next]);
  }
  return chains.get(to);
}

const unused = new Set(EXCEPTIONS);
const problems = [];
for (const [from, targets] of imports) {
  for (const [to, file] of targets) {
    const back = chain(to, from);
    if (back && !unused.delete(`${from} > ${to}`)) problems.push(`${file} closes a circle: ${[from, ...back].join(" > ")}`);
  }
}
for (const edge of unused) problems.push(`"${edge}" is on no circle any more: remove it from tools/circles.mjs`);
for (const problem of problems) console.error(problem);
process.exitCode = problems.length > 0 ? 1 : 0;
