// @ts-check
// The large parts of a page: heading, tabs, tiles, icons, and lists of facts.

import { h } from './dom.js';
import { t } from './i18n.js';
import { href, place } from './location.js';

const SVG = 'http://www.w3.org/2000/svg';
/** A phone shows up to this many tabs. Of more it shows the current one, and the others on request. */
const PHONE_TABS = 5;

/**
 * An icon beside a text.
 * @param {string} path an SVG path in a square of 24
 */
export function icon(path) {
  const image = document.createElementNS(SVG, 'svg');
  image.setAttribute('class', 'icon');
  image.setAttribute('viewBox', '0 0 24 24');
  image.setAttribute('aria-hidden', 'true');
  image.appendChild(document.createElementNS(SVG, 'path')).setAttribute('d', path);
  return image;
}

/**
 * The header of a page. `crumb` is the text and the target of a link to the page above.
 * @param {Child} title
 * @param {{crumb?: [string, string], below?: Child, actions?: Child}} [parts]
 * @returns {HTMLElement}
 */
export function head(title, { crumb, below, actions } = {}) {
  return h('div', { class: 'head' },
    h('div', {}, crumb && h('a', { class: 'crumb', href: crumb[1] }, `← ${crumb[0]}`), h('h1', { tabindex: -1 }, title),
      typeof below === 'string' ? h('p', { class: 'muted' }, below) : below),
    h('div', { class: 'row' }, actions));
}

/** @typedef {{name: string, title: string, show: () => Child | Promise<Child>}} Tab */

/**
 * Links to the tabs of a page, and the content of the tab that the parameter `tab` names. The first is the default.
 * @param {(Tab | false | null | undefined)[]} candidates
 * @param {object} [kept] parameters that all tabs share
 * @returns {Promise<Child>}
 */
export async function tabs(candidates, kept) {
  const { name, parts, query } = place();
  const shown = candidates.filter((tab) => !!tab);
  const current = shown.find((tab) => tab.name === query.tab) ?? shown[0];
  const links = shown.map((tab) => h('a', { href: href([name, ...parts], { ...kept, tab: tab.name }), 'aria-current': tab === current && 'page' }, tab.title));
  const unfold = h('button', { type: 'button', class: 'button unfold', 'aria-expanded': 'false' }, t('All sections'), icon('M6 9l6 6 6-6'));
  unfold.addEventListener('click', () => unfold.setAttribute('aria-expanded', unfold.ariaExpanded !== 'true'));
  return [h('nav', { class: 'tabs', 'aria-label': t('Sections') }, shown.length > PHONE_TABS && unfold, links), await current.show()];
}

/**
 * A figure with its label. `kind` colours the figure.
 * @param {{label: string, value: Child, below?: Child, link?: string, kind?: 'good' | 'warn' | 'bad'}} tile
 * @returns {HTMLElement}
 */
export function tile({ label, value, below, link, kind }) {
  return h(link ? 'a' : 'div', { class: 'card tile', href: link },
    h('span', { class: 'label' }, label), h('span', { class: `value ${kind ?? ''}` }, value), below && h('span', { class: 'small muted' }, below));
}

/**
 * Names with their values.
 * @param {([string, Child] | false | null | undefined | '' | 0)[]} rows
 * @returns {HTMLElement}
 */
export function facts(rows) {
  return h('dl', { class: 'facts' }, rows.map((row) => (row ? [h('dt', {}, row[0]), h('dd', {}, row[1])] : null)));
}

/**
 * The padded content of a card.
 * @param {Child[]} content
 * @returns {HTMLElement}
 */
export function body(...content) {
  return h('div', { class: 'body stack' }, content);
}
