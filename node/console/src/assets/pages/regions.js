// The regions of a cluster. On a node of a backup region, also the state of that region and the mail that it holds.

import { call } from '../client.js';
import { h } from '../dom.js';
import { ago, number, size } from '../format.js';
import { t } from '../i18n.js';
import { confirm } from '../forms.js';
import { list } from '../list.js';
import { attempt, badge, button, card, cardTitle, notice, table } from '../ui.js';
import { drillButton, switchButton } from './cluster/failover.js';

/** Cards for the responses of `/cluster` and `/region`; empty if no node has a region. */
export function regions(cluster, { region: own, primary_region: primary, backup, failover }) {
  const nodes = cluster.nodes.filter((node) => node.state !== 'removed' && node.region);
  const names = [...new Set([primary, ...nodes.map((node) => node.region).sort()])].filter(Boolean);
  if (!names.length) return [];
  const within = (name) => nodes.filter((node) => node.region === name);
  const reachable = (name) => {
    const [count, all] = [within(name).filter((node) => node.answers).length, within(name).length];
    return badge(t('{count} of {all} reachable', { count, all }), count === all ? 'good' : count ? 'warn' : 'bad');
  };
  const columns = [
    [t('Region'), (name) => [name, name === own && h('span', { class: 'sub' }, t('serves this page'))]],
    [t('Kind'), (name) => (name === primary ? t('Primary region') : t('Backup region'))],
    [t('Nodes'), (name) => within(name).map(({ id }) => t('Node {id}', { id })).join(', ')],
    [t('State'), reachable],
    ['', (name) => name !== primary && switchButton(name), 'actions'],
  ];
  const hint = !backup && names.length > 1 && h('p', { class: 'more small muted' }, t('The console of each backup node shows the mail that it holds.'));
  const problems = [failover?.witness_problem, failover?.obstacle].filter(Boolean).map((text) => h('p', { class: 'message warn' }, text));
  return [problems, card(t('Regions'), table(columns, names, t('Regions')), hint), backup && state(backup), backup && held()];
}

function state(backup) {
  const age = (seconds) => (seconds === null ? badge(t('not yet'), 'warn') : ago(Date.now() - seconds * 1000));
  const fact = (name, value) => [h('dt', {}, name), h('dd', {}, value)];
  const { bodies, messages } = backup;
  return card(cardTitle(t('This backup node'), backup.is_standby && drillButton()), h('dl', { class: 'facts body' },
    fact(t('Primary region'), backup.primary_available && backup.reached_by_leader !== false ? badge(t('Reachable'), 'good') : badge(t('Unreachable'), 'bad')),
    fact(t('Directory last current'), age(backup.directory_age_seconds)),
    backup.is_standby && fact(t('Metadata copy last complete'), age(backup.copy_age_seconds)),
    bodies && fact(t('Body copy last complete'), [age(bodies.age_seconds), bodies.problem && h('p', { class: 'message bad' }, bodies.problem)]),
    bodies && fact(t('Objects to copy'), number(bodies.waiting_objects)),
    bodies?.lost_objects > 0 && fact(t('Lost objects'), badge(number(bodies.lost_objects), 'bad')),
    fact(t('Held messages'), number(messages.entries))));
}

function held() {
  const retry = ({ id }) => attempt(async () => {
    await call('POST /region/held/{id}/retry', { path: { id } });
    notice(t('Tried again'));
    messages.reload();
  });
  const drop = ({ id }) => confirm({
    title: t('Delete the message?'),
    text: t('Its sender gets no bounce.'),
    label: t('Delete'),
    submit: async () => {
      await call('DELETE /region/held/{id}', { path: { id } });
      messages.reload();
    },
  });
  const columns = [
    [t('Sender'), (one) => [h('span', { class: 'break' }, one.sender ?? t('Bounce')), h('span', { class: 'sub' }, `${ago(one.created)}, ${size(one.size_octets)}`)]],
    [t('Recipient'), (one) => h('span', { class: 'break' }, one.recipients.map((to) => to.address).join(', '))],
    [t('State'), (one) => (one.state === 'held' ? badge(t('Refused'), 'bad') : badge(t('Waiting')))],
    ['', (one) => [one.state === 'held' && button(t('Try now'), () => retry(one), 'plain'), button(t('Delete'), () => drop(one), 'plain danger')], 'actions'],
  ];
  const messages = list({
    title: t('Held messages'),
    columns: columns.map(([title, cell, kind]) => ({ title, cell, kind })),
    load: (_, query) => call('GET /region/held', { query }),
    empty: t('All mail is handed over to the primary region.'),
  });
  return messages;
}
