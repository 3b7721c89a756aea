// The regions of a cluster. On a node of a backup region, also the state of that region and the mail that it holds.

import { get, path, post, remove } from '../api.js';
import { fill, h } from '../dom.js';
import { ago, number, size } from '../format.js';
import { t } from '../i18n.js';
import { attempt, badge, button, card, confirm, notice, pages, table } from '../ui.js';

/** Cards for the responses of `/cluster` and `/region`; empty if no node has a region. */
export function regions(cluster, { region: own, primary_region: primary, backup }) {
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
  ];
  const hint = !backup && names.length > 1 && h('p', { class: 'more small muted' }, t('The console of each backup node shows the mail that it holds.'));
  return [card(t('Regions'), table(columns, names, t('Regions')), hint), backup && state(backup), backup && held()];
}

function state(backup) {
  const age = (seconds) => (seconds === null ? badge(t('not yet'), 'warn') : ago(Date.now() - seconds * 1000));
  const fact = (name, value) => [h('dt', {}, name), h('dd', {}, value)];
  const { bodies, messages } = backup;
  return card(t('This backup node'), h('dl', { class: 'facts body' },
    fact(t('Primary region'), backup.primary_available && backup.reached_by_leader !== false ? badge(t('Reachable'), 'good') : badge(t('Unreachable'), 'bad')),
    fact(t('Directory last current'), age(backup.directory_age_seconds)),
    backup.is_standby && fact(t('Metadata copy last complete'), age(backup.copy_age_seconds)),
    bodies && fact(t('Body copy last complete'), [age(bodies.age_seconds), bodies.problem && h('p', { class: 'message bad' }, bodies.problem)]),
    bodies && fact(t('Objects to copy'), number(bodies.waiting_objects)),
    fact(t('Held messages'), number(messages.entries))));
}

function held() {
  const content = h('div');
  const retry = ({ id }) => attempt(async () => {
    await post(path(['region', 'held', id, 'retry']));
    notice(t('Tried again'));
    list();
  });
  const drop = ({ id }) => confirm({
    title: t('Delete the message?'),
    text: t('Its sender gets no report.'),
    label: t('Delete'),
    submit: async () => {
      await remove(path(['region', 'held', id]));
      list();
    },
  });
  const columns = [
    [t('Sender'), (one) => [h('span', { class: 'break' }, one.sender ?? t('Report')), h('span', { class: 'sub' }, `${ago(one.created)}, ${size(one.size_octets)}`)]],
    [t('Recipient'), (one) => h('span', { class: 'break' }, one.recipients.map((to) => to.address).join(', '))],
    [t('State'), (one) => (one.state === 'held' ? badge(t('Refused'), 'bad') : badge(t('Waiting')))],
    ['', (one) => [one.state === 'held' && button(t('Try now'), () => retry(one), 'plain'), button(t('Delete'), () => drop(one), 'plain danger')], 'actions'],
  ];
  const list = () => fill(content, pages({
    load: (after) => get(path(['region', 'held'], { after, limit: 50 })),
    show: (items) => table(columns, items, t('Held messages')),
    empty: t('All mail is handed over to the primary region.'),
  }));
  return card(t('Held messages'), list());
}
