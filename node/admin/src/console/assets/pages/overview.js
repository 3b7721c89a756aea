// The state of the server at a glance, and what `sterna doctor` says.

import { get, path } from '../api.js';
import { fill, h } from '../dom.js';
import { ago, number, size } from '../format.js';
import { t } from '../i18n.js';
import { readable } from '../names.js';
import { head } from '../layout.js';
import { badge, card, cardTitle, findings } from '../ui.js';

/** Number of domains for which the DNS records are checked automatically. */
const CHECKED = 5;

export async function show() {
  const [counts, bodies, cluster, domains] = await Promise.all([
    get('queue/counts'),
    get('bodies'),
    // A single server has no cluster.
    get('cluster').catch((error) => { if (error.status !== 400) throw error; }),
    get(path(['domains'], { limit: CHECKED })),
  ]);
  return [head(t('Overview')), tiles(counts, bodies, cluster), h('div', { class: 'columns' }, server(), zones(domains))];
}

/** The server's findings about itself and about its mail hosts. Checking the mail hosts may take some seconds. */
function server() {
  const content = h('p', { class: 'body muted' }, t('Checking'));
  get('checks')
    .then((found) => content.replaceWith(findings(found)))
    .catch((error) => fill(content, error.message));
  return card(t('This server'), content);
}

function tiles(counts, bodies, cluster) {
  const tile = (label, value, below, href) => h(href ? 'a' : 'div', { class: 'card tile', href },
    h('span', { class: 'label' }, label), h('span', { class: 'value' }, value), h('span', { class: 'small muted break' }, below));
  const members = cluster?.nodes.filter((node) => node.state !== 'removed') ?? [];
  const answering = members.filter((node) => node.answers !== false).length;
  const waiting = counts.oldest ? t('oldest {age}', { age: ago(counts.oldest) }) : t('no messages waiting');
  return h('div', { class: 'tiles' },
    tile(t('Queue'), number(counts.entries), waiting, '#/queue'),
    tile(t('On hold'), number(counts.held), t('until an administrator releases them'), '#/queue?state=held'),
    tile(t('Message bodies'), bodies.away ? badge(t('Unavailable'), 'bad') : badge(t('Available'), 'good'), t('{size} waiting to be packed', { size: size(bodies.staged_octets) })),
    cluster
      ? tile(t('Nodes'), `${answering} / ${members.length}`, cluster.warning ?? t('can be reached'), '#/cluster')
      : tile(t('Nodes'), '1', t('a single server')));
}

function zones(domains) {
  if (!domains.items.length) return card(t('Domains'), h('div', { class: 'empty' }, t('There is no domain yet.'), h('a', { class: 'button primary', href: '#/domains?new=1' }, t('Create a domain'))));
  const title = cardTitle(t('DNS of the domains'), domains.next && h('a', { href: '#/domains' }, t('All domains')));
  return card(title, h('ul', { class: 'findings' }, domains.items.map(zone)));
}

/** Shows one domain with the result of its DNS check. The check may take some seconds. */
function zone(domain) {
  const [state, text] = [h('span', {}, badge(t('Checking'))), h('span', { class: 'small muted' })];
  checkDomain(domain.name).then(({ kind, label, detail }) => {
    fill(state, badge(label, kind));
    fill(text, detail);
  });
  return h('li', {}, state, h('span', { class: 'break' }, h('a', { href: `#/${path(['domains', domain.name])}` }, readable(domain.name)), ' ', text));
}

/** Returns the state of a domain's DNS records in a few words. */
async function checkDomain(name) {
  try {
    const found = (await get(path(['domains', name, 'checks']))).filter((one) => !one.accepted);
    const problems = found.filter((one) => one.state === 'problem');
    const unknown = found.filter((one) => one.state === 'unknown').length;
    const names = [...new Set(problems.map((one) => one.check))].join(', ');
    if (problems.length) return { kind: 'bad', label: t('Problem'), detail: names };
    if (unknown) return { kind: 'warn', label: t('Unknown'), detail: t('{count} checks without a result', { count: unknown }) };
    return { kind: 'good', label: t('OK'), detail: '' };
  } catch (error) {
    return { kind: 'warn', label: t('Unknown'), detail: error.message };
  }
}
