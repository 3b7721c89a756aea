// @ts-check
// What the forms of these pages have in common.

import { h } from '../dom.js';
import { host, t } from './host.js';

/**
 * A drop-down list.
 * @param {string} name
 * @param {string[][]} options pairs of value and text
 * @param {string} [value]
 */
export function choice(name, options, value) {
  return h('select', { name }, options.map(([key, text]) => h('option', { value: key, selected: key === value }, text)));
}

/**
 * Returns the error of a request for an input. `nameOf` finds its name from the field that the server has named.
 * @param {Error & {field?: string | null}} error
 * @param {(field: string) => string | undefined} nameOf
 */
export function atInput(error, nameOf) {
  return Object.assign(new Error(error.message), { field: nameOf(error.field ?? '') ?? '' });
}

/**
 * Reports that a change is saved.
 * @param {object} reply
 * @param {string | false | null} [whyOff] a sentence that says why the saved setting does nothing
 */
export function saved(reply, whyOff) {
  host.changed(whyOff ? `${t('Saved, but off.')} ${whyOff}` : t('Saved.'), reply);
}
