// @ts-check
// Translates the English messages of the server, by finding the format string that has produced them.

import { section } from './i18n.js';

/** Number of messages that can be nested, as in `invalid: line 3: the address is missing`. */
const DEPTH = 4;

/** @type {ReturnType<typeof parsed>[]} */
let templates = [];
/**
 * The section from which they were made.
 * @type {object | undefined}
 */
let source;

/** @param {[string, string]} template */
function parsed([english, translation]) {
  const parts = english.split(/\{(\w*)(?::[^}]*)?\}/);
  const fixed = parts.filter((_, at) => at % 2 === 0);
  // A template of punctuation alone translates nothing by itself.
  const length = /[a-z]/i.test(fixed.join('')) ? fixed.join('').length : 0;
  return { fixed, names: parts.filter((_, at) => at % 2 === 1), translation, length };
}

/**
 * Returns what a message has between these fixed parts, or `undefined` if it lacks one of them.
 * @param {string} message
 * @param {string[]} fixed
 */
function valuesIn(message, fixed) {
  if (!message.startsWith(fixed[0])) return undefined;
  const [first, ...rest] = fixed;
  const last = rest.pop();
  if (last === undefined) return message === first ? [] : undefined;
  if (message.length < first.length + last.length || !message.endsWith(last)) return undefined;
  let remaining = message.slice(first.length, message.length - last.length);
  const values = [];
  for (const part of rest) {
    const at = remaining.indexOf(part);
    if (at < 0) return undefined;
    values.push(remaining.slice(0, at));
    remaining = remaining.slice(at + part.length);
  }
  return [...values, remaining];
}

/**
 * Returns the translation that replaces the most characters, and their number. Several templates may fit a message.
 * @param {string} message
 * @param {number} depth
 * @returns {{text: string, length: number}}
 */
function bestTranslation(message, depth) {
  let best = { text: message, length: 0 };
  for (const { fixed, names, translation, length: own } of depth > 0 ? templates : []) {
    const values = valuesIn(message, fixed);
    if (!values) continue;
    let length = own;
    const text = translation.replace(/\{(\*?)(\w+)\}/g, (whole, isMessage, name) => {
      const inner = bestTranslation(values[names.includes(name) ? names.indexOf(name) : Number(name)] ?? whole, isMessage ? depth - 1 : 0);
      length += inner.length;
      return (name === 'setting' && section('fields')[inner.text]) || inner.text;
    });
    if (length > best.length) best = { text, length };
  }
  return best;
}

/**
 * Returns a message of the server in the user's language, or unchanged if no template fits.
 * @param {string} message
 */
export function serverText(message) {
  const messages = section('messages');
  if (source !== messages) templates = Object.entries(messages).filter(([, translation]) => translation).map(parsed);
  source = messages;
  return bestTranslation(message, DEPTH).text;
}
