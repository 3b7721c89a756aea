// @ts-check
// The accounts of a move, with their states and problems.

import { h } from '../../../dom.js';
import { ago, number, size } from '../../../format.js';
import { t } from '../../../i18n.js';
import { list, PAGE_ITEMS } from '../../../list.js';
import { href } from '../../../location.js';
import { readable } from '../../../names.js';
import { ask } from '../../../selection.js';
import { serverText } from '../../../server_text.js';
import { button } from '../../../ui.js';
import { movingAccounts } from './requests.js';
import { admitAction, deletionsAction, switchAction } from './switch.js';
import { leftText, reasonText, stateBadge, stateName, stateNames } from './words.js';

/** @typedef {Schema<'MovingAccountView'>} Account */

/**
 * Returns the list, and the function that updates it unless the user works with its rows.
 * @param {string} name of the domain
 * @param {boolean} mayChange
 */
export function accountList(name, mayChange) {
  /**
   * What an update has read for the next reload.
   * @type {Account[] | undefined}
   */
  let fetched;
  const items = async () => {
    const accounts = fetched;
    fetched = undefined;
    return accounts ?? movingAccounts(name);
  };
  const [forth, back, decide] = [switchAction(name, false), switchAction(name, true), deletionsAction(name)];
  const askFor = (/** @type {typeof forth} */ action, /** @type {Account[]} */ accounts) =>
    ask(action, { pages: () => [accounts], total: accounts.length, name: (one) => readable(one.address) }, element.reload);
  const forAll = (/** @type {typeof forth} */ action) => () => ask(action, element.matches(), element.reload);
  const decision = (/** @type {Account} */ one) => mayChange && one.reason === 'source_suspicious' && h('div', {}, button(decide.label, () => askFor(decide, [one])));
  const states = [['', t('All')], ...Object.entries(stateNames()), ['no_login', t('Cannot log in here')]];
  /** @type {ReturnType<typeof list<Account>>} */
  const element = list({
    title: t('Accounts'),
    items,
    sort: 'address',
    filters: [
      { name: 'search', label: t('Search') },
      { name: 'state', label: t('State'), options: states, matches: (one, state) => (state === 'no_login' ? !one.has_login : [one.state, one.stage].includes(state)) },
    ],
    columns: [
      { title: t('Account'), sort: 'address', value: (one) => readable(one.address),
        cell: (one) => h('a', { class: 'break', href: href(['accounts', one.address]) }, readable(one.address)) },
      { title: t('State'), sort: 'state', value: (one) => stateName(one.state),
        cell: (one) => [stateBadge(one.state), one.state !== one.stage && h('span', { class: 'sub' }, stateName(one.stage))] },
      { title: t('Copied messages'), sort: 'messages', isDescending: true, kind: 'number right', value: (one) => one.progress.copied_messages,
        cell: ({ progress }) => [number(progress.copied_messages), h('span', { class: 'sub' }, size(progress.copied_octets))] },
      { title: t('Progress'), cell: progressText },
      { title: t('Remarks'), kind: 'remarks', value: (one) => remarks(one).join(' '),
        cell: (one) => [remarks(one).map((text, index) => h('span', { class: index ? 'sub' : 'break' }, text)), decision(one)] },
    ],
    actions: mayChange ? [forth, back, decide, admitAction(name)] : [],
    buttons: [
      button(t('Refresh'), () => element.reload(), 'plain'),
      mayChange && [button(t('Switch all back'), forAll(back)), button(t('Switch all'), forAll(forth), 'primary')],
    ],
    empty: t('No account of this domain is on the old server.'),
  });
  const update = async () => {
    if (isInUse(element)) return;
    const accounts = await movingAccounts(name);
    if (isInUse(element)) return;
    const heading = () => /** @type {HTMLElement | null} */ (element.querySelector('[aria-sort] button'));
    const hadFocus = document.activeElement === heading();
    fetched = accounts;
    element.reload();
    if (hadFocus) heading()?.focus({ preventScroll: true });
  };
  return { element, update };
}

/**
 * Returns whether a reload would take something from the user: a selection, the focus, or further pages.
 * @param {HTMLElement} element
 */
function isInUse(element) {
  const marked = getSelection();
  return Boolean(document.querySelector('dialog') || element.querySelector('[aria-busy], :checked:not(option), table :focus:not([aria-sort] button)')) ||
    element.querySelectorAll('tbody tr').length > PAGE_ITEMS || Boolean(marked && !marked.isCollapsed && element.contains(marked.anchorNode));
}

/** @param {Account} account */
function progressText({ progress, last_pass_seconds: age }) {
  return leftText(progress) ?? (typeof age === 'number' && t('last pass {age}', { age: ago(Date.now() - age * 1000) }));
}

/**
 * Returns what an administrator should know about an account, the most urgent first.
 * @param {Account} account
 */
function remarks({ stage, reason, problem, retry_seconds: retry, follows_deletions: followsDeletions, has_login: hasLogin, source_empty: isEmpty }) {
  return [
    reason && reasonText(reason),
    problem && serverText(problem),
    typeof retry === 'number' && t('Next attempt {time}.', { time: ago(Date.now() + retry * 1000) }),
    isEmpty && t('The old server shows no mail for this account, so its login there may be wrong.'),
    !hasLogin && t('Cannot log in here'),
    stage === 'following' && !followsDeletions && t('Follows no deletions'),
  ].filter((text) => typeof text === 'string');
}
