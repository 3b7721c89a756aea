// @ts-check
// Changes of the cluster's membership: invitations, votes, leadership and removal.

import { call } from '../../client.js';
import { h } from '../../dom.js';
import { number } from '../../format.js';
import { confirm, dialog, showSecret } from '../../forms.js';
import { t } from '../../i18n.js';
import { reloadPage } from '../../location.js';
import { attempt, button, field, notice } from '../../ui.js';

/**
 * Returns the buttons that create and revoke join tokens.
 * @param {Visit['session']} session
 */
export function invitationButtons({ role }) {
  const submit = async () => {
    const { tokens } = await call('DELETE /cluster/tokens');
    notice(t('Invitations revoked: {count}', { count: number(tokens) }));
  };
  const text = t('Nodes that have not joined yet need a new invitation.');
  const revoke = () => confirm({ title: t('Revoke invitations'), text, label: t('Revoke'), submit });
  return [button(t('Revoke invitations'), revoke), role.mail_access && button(t('Invite nodes'), invite, 'primary')];
}

function invite() {
  const content = field(t('Number of nodes'), h('input', { name: 'uses', type: 'number', min: 1, max: 100, value: 1, required: true }));
  const submit = async (/** @type {FormValues} */ { uses }) => {
    const token = await call('POST /cluster/tokens', { body: { uses: Number(uses), lifetime_seconds: 86_400 } });
    const command = `sterna cluster join ${token.address} ${token.token} ${token.authority}`;
    showSecret(t('Invite nodes'), t('Run this on the new node within a day. It is not shown again.'), command);
  };
  dialog({ title: t('Invite nodes'), content, submit, label: t('Create') });
}

/**
 * Returns the buttons for what can be done with a node.
 * @param {Schema<'NodeView'>} node
 * @param {Schema<'ClusterView'>} cluster
 * @param {Schema<'RegionView'>} region
 */
export function nodeButtons(node, { groups }, { primary_region: primary }) {
  if (node.state === 'removed') return [];
  const { id } = node;
  const path = { id };
  const isVoter = groups.some((group) => group.voters.includes(id));
  const isLearner = groups.some((group) => group.learners.includes(id));
  const mayJoin = node.state === 'member' && !isVoter && (node.region ?? null) === (primary ?? null) && groups.length > 0;
  const mayLead = isVoter && groups.some((group) => group.leader && group.leader !== id);
  /** @type {(label: string, change: () => Promise<unknown>) => Child} */
  const action = (label, change) => button(label, () => attempt(() => change().then(reloadPage)), 'plain');
  const remove = () => confirm({
    title: t('Remove node {id}?', { id }),
    text: t('It can join again only with a new data folder. Keep the old one.'),
    word: String(id),
    label: t('Remove'),
    submit: () => call('DELETE /cluster/nodes/{id}', { path }).then(reloadPage),
  });
  return [
    mayLead && action(t('Make leader'), () => call('POST /cluster/nodes/{id}/lead', { path })),
    mayJoin && action(t('Make voter'), () => call('POST /cluster/nodes/{id}/voter', { path })),
    mayJoin && !isLearner && action(t('Copy the directory to it'), () => call('POST /cluster/nodes/{id}/copy', { path })),
    button(t('Remove'), remove, 'plain danger'),
  ];
}
