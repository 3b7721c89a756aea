// @ts-check
// What the pages in this folder need from the application that shows them: the console, or the webmail, which bundles
// them (docs/develop/decisions.md#settings-pages). They import nothing else but `dom.js`, and use no type of the console.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | (Leaf | (Leaf | Leaf[])[])[]} Content */

/**
 * The values of a form by name: booleans of checkboxes, otherwise trimmed texts.
 * @typedef {Record<string, any>} Values
 */

/**
 * @typedef {'from' | 'to' | 'to_or_cc' | 'subject' | 'body' | 'header' | 'list' | 'size'} RuleField
 * @typedef {'contains' | 'not_contains' | 'is' | 'is_not' | 'begins_with' | 'ends_with' | 'over' | 'under'} Comparison
 * @typedef {'mark_read' | 'flag' | 'copy' | 'move' | 'forward' | 'discard' | 'reject' | 'stop'} ActionKind
 * @typedef {{field: RuleField, header?: string, comparison: Comparison, value?: string, octets?: number | null}} Condition
 * @typedef {{kind: ActionKind, value?: string}} Action
 * @typedef {{name: string, enabled: boolean, any: boolean, conditions: Condition[], actions: Action[]}} Rule
 * @typedef {{active: boolean, subject: string, text: string, from?: number | null, until?: number | null}} Note
 * @typedef {{note: Note, forwarding: {to: string[], keep_copy: boolean}, rules: Rule[]}} Settings
 * @typedef {Settings & {active: boolean, external_forwarding: boolean, other_rules: number, other_note: boolean, overridden: boolean}} Filter
 * @typedef {{address: string, enabled: boolean, forward: string[], keep_copy: boolean}} Account
 * @typedef {{allowed: string[], blocked: string[]}} Senders
 * @typedef {{allow?: string[], block?: string[], remove?: string[]}} SendersChange
 * @typedef {{id: string, kind: 'forward' | 'filter' | 'folder' | 'collection' | 'identity' | 'device' | 'members', name: string, to: string[]}} Paused
 * @typedef {{id: string, confirm: boolean}} Decision
 */

/**
 * A failed request throws an error with a message for the user, and with the `field` that the server has named.
 * @typedef {object} Requests
 * @property {(address: string, change: Partial<Settings>, filter: Filter) => Promise<Filter>} changeFilter fails if `filter` is outdated
 * @property {(address: string) => Promise<Senders>} senders
 * @property {(address: string, change: SendersChange) => Promise<Senders>} changeSenders
 * @property {(address: string) => Promise<Paused[]>} paused
 * @property {(address: string, decision: Decision) => Promise<unknown>} decidePaused
 */

/**
 * @typedef {object} Texts
 * @property {(text: string, values?: Record<string, string | number>) => string} t
 * @property {(value: number) => string} number
 * @property {(octets: number) => string} size
 * @property {(time: number) => string} date
 * @property {(time: number) => string} dayOf returns the day in the user's zone, such as `2027-07-14`
 * @property {(day: string, days: number) => number} midnight returns the start of the day that is `days` later
 */

/**
 * @template T
 * @typedef {object} Table
 * @property {string} title
 * @property {() => Promise<T[]>} items
 * @property {{title: string, cell?: (item: T) => Content, value?: (item: T) => string, sort?: string, kind?: string}[]} columns
 * @property {{name: string, label: string, matches: (item: T, text: string) => boolean}[]} filters search fields
 * @property {string} sort names the column that gives the order at first
 * @property {Content} buttons
 * @property {string} empty
 */

/**
 * `submit` may throw. The error is shown at the input that its `field` names.
 * @typedef {{content: Content, submit: (values: Values) => unknown, label: string}} Form
 */

/**
 * @typedef {object} Widgets
 * @property {(label: string, input: HTMLElement, hint?: string) => HTMLElement} field
 * @property {(label: string, name: string, day: string, hint: string) => HTMLElement} dayField its day may be empty
 * @property {(label: string, name: string, isChecked: boolean) => HTMLElement} checkbox
 * @property {(text: string, run: () => unknown, kind?: string) => HTMLElement} button
 * @property {(text: string, kind: string) => HTMLElement} badge
 * @property {(title: string, action: Content, content: Content) => HTMLElement} card
 * @property {<T>(table: Table<T>) => HTMLElement & {reload: () => void}} table
 * @property {(form: Form) => HTMLFormElement} form
 * @property {(form: Form & {title: string, isWide?: boolean}) => unknown} dialog closes when `submit` has succeeded
 * @property {(question: {title: string, text: string, label: string, submit: () => unknown}) => unknown} confirm
 * @property {(work: () => unknown) => Promise<unknown>} attempt reports a failure in a notice
 * @property {(text: string, reply: object) => unknown} changed reports a change in a notice
 * @property {() => void} reloadPage
 */

/** @typedef {Requests & Texts & Widgets} Host */

/** @type {Host} */
export let host;

/** @param {Host} given */
export function setHost(given) {
  host = given;
}

/** @type {Texts['t']} */
export const t = (text, values) => host.t(text, values);
