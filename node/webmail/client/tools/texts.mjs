// @ts-check
// Checks that each text of `t` and `plural` has one Chinese translation with the same placeholders, and that each
// translation is used.

import { transformSync } from "esbuild";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { client, sources } from "./bundle.mjs";

const LITERAL = String.raw`"(?:[^"\\\n]|\\.)*"|'(?:[^'\\\n]|\\.)*'`;
const TEXT = new RegExp(String.raw`(?<![\w.$]|function )t\(\s*(?:(${LITERAL})\s*[,)])?`, "g");
const PLURAL = new RegExp(String.raw`(?<![\w.$]|function )plural\((?:[^"';]*?,\s*(?:${LITERAL}),\s*(${LITERAL}))?`, "g");

/** @param {string} file */
const read = (file) => readFileSync(join(client, file), "utf8");
/** @param {string} text */
const placeholders = (text) => [...new Set(text.match(/\{\w+\}/g))].sort().join();

/** @type {string[]} */
const problems = [];

/** @type {Map<string, string>} A file that uses each text. */
const used = new Map();
for (const file of sources(/(?<!\.test|\/zh|\/i18n)\.tsx?$/)) {
  const code = read(file).replace(/^\s*(\/\/|\/?\*).*$/gm, "");
  for (const match of [...code.matchAll(TEXT), ...code.matchAll(PLURAL)]) {
    if (match[1]) used.set(new Function(`return ${match[1]}`)(), file);
    else problems.push(`${file}: not a string literal: ${code.slice(match.index).split("\n", 1)[0]}`);
  }
}

/** @type {Map<string, {file: string, chinese: string}>} */
const translated = new Map();
for (const file of sources(/\/zh\.ts$/)) {
  const { code } = transformSync(read(file), { loader: "ts" });
  /** @type {{zh: Record<string, string>}} */
  const { zh } = await import(`data:text/javascript,${encodeURIComponent(code)}`);
  for (const [english, chinese] of Object.entries(zh)) {
    const other = translated.get(english);
    if (!used.has(english)) problems.push(`${file}: unused: "${english}"`);
    if (placeholders(english) !== placeholders(chinese)) problems.push(`${file}: other placeholders: "${english}"`);
    if (other && other.chinese !== chinese) problems.push(`${file}: "${english}" is ${chinese}, but ${other.chinese} in ${other.file}`);
    if (!other) translated.set(english, { file, chinese });
  }
}
for (const [english, file] of used) if (!translated.has(english)) problems.push(`${file}: no Chinese: "${english}"`);

for (const problem of problems) console.log(problem);
process.exitCode = problems.length ? 1 : 0;
