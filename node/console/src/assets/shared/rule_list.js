// @ts-check
// Rules in their order, with the buttons that move, edit and delete them. Accounts and domains have such lists.

import { fill, h } from '../dom.js';
import { host, t } from './host.js';

/** @typedef {import('./host.js').Content} Content */

/**
 * A rule in words. `conditions` is left out if the name states them. `note` says why the rule does nothing.
 * @typedef {{name: string, conditions?: string, actions?: string, note?: string | false, isOff?: boolean}} Words
 */

/**
 * @template T
 * @typedef {object} Options
 * @property {() => T[]} rules returns the stored rules
 * @property {(rules: T[], edited?: number) => Promise<unknown>} store `edited` is the position of a new or edited rule
 * @property {(rule: T, index: number) => Words} describe
 * @property {(rule: T | undefined, save: (rule: T) => Promise<unknown>) => unknown} edit opens the dialog
 * @property {(rule: T) => T} [toggled] switches a rule on or off. Without it, the rules are numbered
 * @property {() => Content} [warnings]
 * @property {string} empty
 */

/**
 * Each change is saved at once.
 * @template T
 */
export class RuleList {
  /** @type {HTMLElement} */
  element = h('div');
  #options;

  /** @param {Options<T>} options */
  constructor(options) {
    this.#options = options;
    this.#show();
  }

  /** Returns the button that adds a rule at the end. */
  adder() {
    return host.button(t('Add a rule'), () => this.#edit(this.#options.rules().length), 'primary');
  }

  /**
   * @param {T[]} rules
   * @param {{focus?: string, edited?: number}} [after] `focus` selects the element that then gets the focus
   */
  async save(rules, { focus, edited } = {}) {
    this.element.inert = true;
    try {
      await this.#options.store(rules, edited);
    } finally {
      this.element.inert = false;
      this.#show();
      if (focus) /** @type {HTMLElement | null} */ (this.element.querySelector(focus))?.focus();
    }
  }

  /** @param {number} index */
  #edit(index) {
    const { rules, edit } = this.#options;
    const stored = rules()[index];
    const save = (/** @type {T} */ rule) => {
      // An earlier request may have added a rule since the dialog was opened.
      const edited = stored === undefined ? rules().length : index;
      return this.save(rules().toSpliced(edited, 1, rule), { edited });
    };
    return host.attempt(() => edit(stored, save));
  }

  #show() {
    const { rules, warnings, empty } = this.#options;
    const shown = [warnings?.()].flat().filter(Boolean);
    fill(this.element,
      shown.length > 0 && h('div', { class: 'body stack' }, shown),
      rules().length ? h('ol', { class: 'rules' }, rules().map((_, index) => this.#row(index))) : h('div', { class: 'empty' }, empty));
  }

  /** @param {number} index */
  #row(index) {
    const { describe, toggled } = this.#options;
    const rules = this.#options.rules();
    const rule = /** @type {T} */ (rules[index]);
    const { name, conditions, actions, note, isOff } = describe(rule, index);
    const replace = (/** @type {T[]} */ all, /** @type {number} */ at, /** @type {string} */ part) =>
      host.attempt(() => this.save(all, { focus: `li:nth-child(${at + 1}) ${part}` }));
    const mover = (/** @type {number} */ to, /** @type {string} */ arrow, /** @type {string} */ label) => h('button', {
      type: 'button', class: 'button plain', 'aria-label': label, title: label, disabled: !rules[to],
      onclick: () => replace(rules.with(index, /** @type {T} */ (rules[to])).with(to, rule), to, 'button:enabled'),
    }, arrow);
    const remove = () => host.confirm({
      title: t('Delete this rule?'), text: name, label: t('Delete'), submit: () => this.save(rules.toSpliced(index, 1)),
    });
    const lead = toggled
      ? h('input', {
        type: 'checkbox', checked: !isOff, 'aria-label': t('Use the rule: {name}', { name }),
        onchange: () => replace(rules.with(index, toggled(rule)), index, 'input'),
      })
      : h('span', { class: 'muted number' }, index + 1);
    return h('li', { class: isOff && 'off' }, lead,
      h('div', { class: 'break' }, h('strong', {}, name), conditions && h('span', { class: 'muted' }, conditions),
        actions && h('span', {}, `→ ${actions}`), note && h('span', { class: 'small note' }, note)),
      h('div', { class: 'row' }, mover(index - 1, '↑', t('Move up')), mover(index + 1, '↓', t('Move down')),
        host.button(t('Edit'), () => this.#edit(index), 'plain'), host.button(t('Delete'), remove, 'plain danger')));
  }
}
