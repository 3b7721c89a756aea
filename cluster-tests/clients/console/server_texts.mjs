// Compares the messages in the server's source with their translations in `zh_server.js`. A message is a string literal
// of several words, outside of tests, log lines and panics.

import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';

const TOP = new URL('../../../', import.meta.url);
const read = (path) => readFileSync(new URL(path, TOP), 'utf8');

/** The files and folders whose messages the console shows, and the literals in them that are no messages. */
const [SOURCES, EXCEPTIONS] = read('cluster-tests/tests/console/server_texts.txt').split(/^\[\w+\]$/m).slice(1)
  .map((section) => section.split('\n').filter((line) => line && !line.startsWith('//')));

/** A comment, raw string, character, string, call, attribute or parenthesis of Rust. */
const TOKEN = /\/\/.*|(?<!\w)b?r(#*)"[^]*?"\1|b?'(?:\\.|[^'\\])'|b?"(?:\\[^]|[^"\\])*"|[\w:]+!?\(|#\[\w+\(|[()]/g;
/** Calls whose texts reach no client, or have their own translations. */
const HIDDEN = /(^|::)(trace!|debug!|info!|warn!|error!|expect|panic!|unreachable!|\w*assert\w*!|Corrupt|internal|on_failure|text!|describe_\w+!)\($|^#\[(?!error)/;
/** The fates of tables that give a reason, which is written for developers. */
const FATE = /^(Dropped|OnlyLive|Expires|Kept|Cleared)\($/;

/** Returns the string literals of a Rust file that a client may get. */
function literals(path) {
  const calls = [];
  const found = [];
  for (const [token] of read(path).split(/^#\[cfg\(test\)\]\nmod tests \{/m)[0].matchAll(TOKEN)) {
    if (token === ')') calls.pop();
    else if (token.endsWith('(') && !token.startsWith('//')) calls.push(token);
    else if (token.startsWith('"') && !calls.some((call) => HIDDEN.test(call) || FATE.test(call))) found.push(token.slice(1, -1));
  }
  return found.map((text) => text.replaceAll(/\\\n\s*/g, '').replaceAll(/\\(["\\])/g, '$1'));
}

function files(source) {
  if (source.endsWith('.rs')) return [source];
  const names = readdirSync(new URL(source, TOP), { recursive: true }).sort();
  return names.filter((name) => name.endsWith('.rs') && !/tests|fuzzing/.test(name)).map((name) => `${source}/${name}`);
}

/** Loads a module of the console that imports nothing. Node.js would take a `.js` file for CommonJS. */
const load = (name) => import(`data:text/javascript,${encodeURIComponent(read(`node/console/src/assets/${name}`))}`);
const { chineseTemplates } = await load('zh_server.js');
const { chineseActions } = await load('zh_actions.js');

// The API replaces the flags of the command line in the messages about an imported file.
const replacements = [...read('node/admin/src/http/api/file_import/job.rs').matchAll(/\.replace\((".*"), (".*")\)/g)];
const asSent = (text) => replacements.reduce((sent, [, flag, option]) => sent.replaceAll(JSON.parse(flag), JSON.parse(option)), text);
const all = SOURCES.flatMap(files).flatMap((path) => literals(path).map((text) => (path.includes('directory_files') ? asSent(text) : text)));

const isMessage = (text) => text.includes(' ') && /[a-z]{2}/i.test(text.replaceAll(/\{[^}]*\}/g, '')) && !/^[A-Z]+ [/{]/.test(text);
const isExcepted = (text, start) => (start.endsWith('…') ? text.startsWith(start.slice(0, -1)) : text.trim() === start);
// Literals that differ only in the names of their values need one translation. A leading space follows a value.
const shape = (text) => text.replace(/^ /, '{} ').replaceAll(/\{\w*(:[^}]*)?\}/g, '{}');
const translated = new Set(Object.keys(chineseTemplates).map(shape));
const untranslated = [...new Set(all)].filter((text) => isMessage(text) && !translated.has(shape(text)) && !(text in chineseActions));
const missing = untranslated.filter((text) => !EXCEPTIONS.some((start) => isExcepted(text, start)));
assert.ok(all.length > 500, `only ${all.length} literals`);
assert.ok(!missing.length, `add these to zh_server.js, or to the exceptions in server_texts.txt:\n${missing.join('\n')}\n`);
assert.deepEqual(EXCEPTIONS.filter((start) => !untranslated.some((text) => isExcepted(text, start))), [], 'unused exceptions');
const used = new Set(all.map(shape));
assert.deepEqual([...translated].filter((text) => !used.has(text)), [], 'unused templates');

for (const [english, chinese] of Object.entries(chineseTemplates)) {
  const names = [...english.matchAll(/\{(\w*)(?::[^}]*)?\}/g)].map(([, name]) => name);
  const unknown = [...chinese.matchAll(/\{\*?(\w+)\}/g)].filter(([, name]) => !names.includes(name) && !(Number(name) < names.length));
  assert.deepEqual(unknown.map(([whole]) => whole), [], `values that "${english}" lacks`);
  assert.match(chinese, /[\u3000-\u9fff\uff00-\uffef]/, `the translation of "${english}"`);
}
console.log(`${Object.keys(chineseTemplates).length} messages of the server are translated`);
