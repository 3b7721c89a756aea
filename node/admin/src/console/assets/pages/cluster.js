// Nodes, regions and Raft groups.

import { get, post } from '../api.js';
import { h } from '../dom.js';
import { date, number } from '../format.js';
import { t } from '../i18n.js';
import { badge, button, card, dialog, field, head, showSecret, table } from '../ui.js';
import { regions } from './regions.js';

export async function show() {
  let cluster;
  try {
    cluster = await get('cluster');
  } catch (error) {
    if (error.status !== 400) throw error;
    return [head(t('Cluster')), card(undefined, h('div', { class: 'empty' }, t('This is a single server. docs/operate/cluster.md describes how to turn it into a cluster.')))];
  }
  const nodes = [
    [t('Node'), (node) => [`${node.id}`, node.id === cluster.node && h('span', { class: 'sub' }, t('serves this page'))]],
    [t('Address'), (node) => h('span', { class: 'code break' }, node.address)],
    [t('State'), state],
    [t('Region'), (node) => node.region ?? ''],
    [t('Joined'), (node) => (node.joined ? date(node.joined) : '')],
  ];
  const groups = [
    [t('Group'), (group) => group.name],
    [t('Leader'), leader],
    [t('Voters'), (group) => group.voters.join(', ')],
    [t('Learners'), (group) => group.learners.join(', ')],
    [t('Applied entries'), (group) => number(group.applied_entries), 'number right'],
    [t('This node'), (group) => (group.trouble ? badge(group.trouble, 'bad') : group.role)],
  ];
  return [
    head(t('Cluster'), { below: h('p', { class: 'small muted code break' }, cluster.id), actions: [button(t('Invite nodes'), invite, 'primary')] }),
    cluster.warning && h('p', { class: 'message warn', role: 'alert' }, cluster.warning),
    card(t('Nodes'), table(nodes, cluster.nodes, t('Nodes'))),
    regions(cluster, await get('region')),
    card(t('Metadata'), table(groups, cluster.groups, t('Metadata'))),
  ].filter(Boolean);
}

function leader(group) {
  if (group.leader !== null) return t('Node {id}', { id: group.leader });
  // A node that is not a member of the group does not know the group's leader.
  return group.role === 'new' ? h('span', { class: 'muted' }, t('Unknown')) : badge(t('none'), 'bad');
}

function state(node) {
  if (node.state === 'removed') return badge(t('Removed'));
  if (node.state === 'old copy') return badge(t('Catching up'), 'warn');
  return node.answers ? badge(t('Reachable'), 'good') : badge(t('Unreachable'), 'bad');
}

function invite() {
  const content = field(t('Number of nodes'), h('input', { name: 'uses', type: 'number', min: 1, max: 100, value: 1, required: true }));
  const submit = async ({ uses }) => {
    const token = await post('cluster/tokens', { uses: Number(uses), lifetime_seconds: 86_400 });
    const command = `sterna cluster join ${token.address} ${token.token} ${token.authority}`;
    showSecret(t('Invite nodes'), t('Run this on the new node within a day. It is not shown again.'), command);
  };
  dialog({ title: t('Invite nodes'), content, submit, label: t('Create') });
}
