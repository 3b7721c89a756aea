// @ts-check
// Shows the steps of a sync's plan, the problems with its entries, and what it leaves out.

import { h } from '../../dom.js';
import { number } from '../../format.js';
import { t } from '../../i18n.js';
import { list } from '../../list.js';
import { serverText } from '../../server_text.js';
import { badge } from '../../ui.js';

/** @type {Record<string, string>} */
const COLOURS = { suspend: 'bad', delete: 'bad', rename: 'warn', create: 'good', resume: 'good' };

/** @param {{action: string, kind: string}} step */
function stepName({ action, kind }) {
  /** @type {Record<string, string>} */
  const names = {
    'create account': t('Create account'),
    'adopt account': t('Adopt account'),
    'change account': t('Change account'),
    'rename account': t('Rename account'),
    'suspend account': t('Suspend account'),
    'resume account': t('Resume account'),
    'create alias': t('Create alias'),
    'delete alias': t('Delete alias'),
    'create group': t('Create group'),
    'adopt group': t('Adopt group'),
    'change group': t('Change group'),
    'rename group': t('Rename group'),
    'delete group': t('Delete group'),
  };
  return names[`${action} ${kind}`] ?? `${action} ${kind}`;
}

/** @param {Schema<'SyncPlanView'>} plan */
export function totals(plan) {
  return h('div', { class: 'row' }, plan.totals.map((total) => badge(`${stepName(total)}: ${number(total.count)}`, COLOURS[total.action])));
}

/** @param {Schema<'SyncPlanView'>} plan */
export function stepList(plan) {
  const count = plan.totals.reduce((sum, total) => sum + total.count, 0);
  const kinds = plan.totals.map((total) => [`${total.action} ${total.kind}`, stepName(total)]);
  return list({
    title: count > plan.steps.length ? t('The first of {count} changes', { count: number(count) }) : t('Planned changes'),
    items: async () => plan.steps,
    empty: t('Nothing to change.'),
    filters: [
      count > 0 && { name: 'search', label: t('Search'), matches: (step, text) => `${step.name} ${step.detail}`.toLowerCase().includes(text.toLowerCase()) },
      kinds.length > 1 && { name: 'step', label: t('Change'), options: [['', t('All')], ...kinds], matches: (step, kind) => `${step.action} ${step.kind}` === kind },
    ],
    columns: [
      { title: t('Address'), value: (step) => step.name, sort: 'address' },
      { title: t('Change'), value: stepName, cell: (step) => badge(stepName(step), COLOURS[step.action]) },
      { title: t('Details'), value: (step) => step.detail },
    ],
  });
}

/** @param {Schema<'SyncProblemView'>} problem */
function problemText({ reason, value, text }) {
  /** @type {Record<string, string>} */
  const texts = {
    no_id: t('The entry has no usable id.'),
    repeated_id: t('Several entries have the id {value}.', { value }),
    invalid_address: t('This is not an address: {value}', { value }),
    foreign_domain: t('{value} is outside the domains of this source.', { value }),
    unknown_domain: t('The domain of {value} does not exist. Add it.', { value }),
    repeated_address: t('Another entry has the address {value} too.', { value }),
    address_of_leaver: t('{value} is the account of a user who has left. Rename or delete it, or release it if this is the same person.', { value }),
    address_taken: t('{value} belongs to another account, alias or group.', { value }),
    reserved_address: t('{value} is reserved, or gets the mail of others. An administrator can add it as an alias.', { value }),
    hidden_state: t('Users without a readable userAccountControl: {value}. They are neither suspended nor resumed. Let search_login read the attribute.', { value }),
    not_forwarded: t('The directory sends the mail of this user to {value}, but here it stays in the mailbox. Set the forwarding of the account.', { value }),
    group_move: t('A group cannot move to the domain of {value}.', { value }),
    over_quota: t('The mail of the account exceeds the quota of the domain of {value}.', { value }),
    invalid_name: t('The name is too long or has control characters.'),
    too_many_aliases: t('Only the first {value} aliases are used.', { value }),
    edited_group: t('The deletion of {value} needs approval: it has settings or members of its own.', { value }),
    administrator: t('The change of {value} needs approval: it administers more than this source.', { value }),
    no_groups: t('The search finds no groups, so groups stay as they are.'),
    disabled_user: t('{value} gets no account: the user is disabled.', { value }),
    no_address: t('The entry has no address.'),
    other_recipient: t('{value} is a contact, public folder or dynamic group. Add it by hand.', { value }),
    unread_recipients: t('The search for contacts has failed: {value}', { value }),
    foreign_aliases: t('Aliases in {value} are outside the domains of this source.', { value }),
    other_members: t('Members that are no users of this source: {value}', { value }),
    personal_account: t('{value} is a shared mailbox in the directory, but a personal account here.', { value }),
    account_senders: t('{value} accepts all senders. Only groups can restrict them.', { value }),
    kept_senders: t('{value} keeps its senders, although the directory restricts them.', { value }),
    unknown_senders: t('Listed senders that have no known address: {value}', { value }),
    too_many_senders: t('A list of more than {value} senders is not followed, so the group is closed.', { value }),
    moderated: t('The group is moderated. Mail that would need approval is refused.'),
  };
  return texts[reason] ?? serverText(text);
}

/**
 * @param {Schema<'SyncProblemView'>[]} problems
 * @param {number} count of all problems
 */
export function problemList(problems, count) {
  return list({
    title: count > problems.length ? t('The first of {count} problems', { count: number(count) }) : t('Problems'),
    items: async () => problems,
    empty: t('No problems.'),
    columns: [{ title: t('Entry'), value: (problem) => problem.entry }, { title: t('Problem'), value: problemText }],
  });
}

/**
 * @param {Schema<'SyncProblemView'>[]} omissions
 * @param {number} count of all omissions
 */
export function omissionList(omissions, count) {
  return list({
    title: count > omissions.length ? t('Left out: the first of {count}. The preview lists more.', { count: number(count) }) : t('Left out by the sync'),
    items: async () => omissions,
    empty: t('No problems.'),
    columns: [{ title: t('Entry'), value: (omission) => omission.entry }, { title: t('Details'), value: problemText }],
  });
}
