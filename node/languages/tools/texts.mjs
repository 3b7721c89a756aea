// @ts-check
// Lists the missing, unused and wrong texts of catalogues. Usage: texts.mjs [--fix] [--all] [--folder FOLDER] [TAG...]
//
// Without a tag it checks each catalogue for what its field `required` promises. A named language must have what users
// read, and with --all also what administrators read. --fix removes unused texts, adds missing ones as empty entries, and
// sorts the file.

import { readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';

import { compare, problemsOfLanguage, serialized } from './catalogue.mjs';
import { sections } from './sources.mjs';

const OWN_FOLDER = fileURLToPath(new URL('..', import.meta.url));

const { values: options, positionals: named } = parseArgs({
  options: { fix: { type: 'boolean' }, all: { type: 'boolean' }, folder: { type: 'string' } },
  allowPositionals: true,
});
const folder = options.folder ?? OWN_FOLDER;
const tagsIn = (/** @type {string} */ place) => readdirSync(place).flatMap((name) => /^(.+)\.json$/.exec(name)?.[1] ?? []);

/** @type {string[]} */
const problems = [];
const actions = tagsIn(OWN_FOLDER).flatMap((tag) => Object.keys(JSON.parse(readFileSync(join(OWN_FOLDER, `${tag}.json`), 'utf8')).actions ?? {}));
const used = sections((text) => actions.includes(text), problems);

for (const tag of named.length ? named : tagsIn(folder)) {
  const path = join(folder, `${tag}.json`);
  const file = readFileSync(path, 'utf8');
  /** @type {import('./catalogue.mjs').Catalogue} */
  const catalogue = JSON.parse(file);
  const { translation, required = named.length ? 'users' : undefined } = catalogue.language;
  const isWanted = (/** @type {{isForUsers: boolean}} */ { isForUsers }) =>
    translation !== 'original' && (Boolean(options.all) || required === 'all' || (required === 'users' && isForUsers));
  let result = compare(catalogue, used, isWanted);
  if (options.fix) {
    writeFileSync(path, serialized(result.fixed));
    result = compare(result.fixed, used, isWanted);
  }
  const found = [
    ...problemsOfLanguage(catalogue.language, tag),
    ...result.wrong,
    ...result.unused.map((place) => `unused: ${place}`),
    ...result.missing.map(({ section, text }) => `missing: ${section}: ${JSON.stringify(text)}`),
    ...(options.fix || file === serialized(catalogue) ? [] : ['not sorted, or has a text twice: run with --fix']),
  ];
  problems.push(...found.map((problem) => `${tag}.json: ${problem}`));
}

for (const problem of problems) console.log(problem);
process.exitCode = problems.length ? 1 : 0;
