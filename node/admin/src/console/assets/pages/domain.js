// One domain: its DNS records and their state, aliases, keys and settings.

import { aliasCell } from '../aliases.js';
import { get, patch, path, post, put, remove, work } from '../api.js';
import { fill, h } from '../dom.js';
import { date, readQuota, size } from '../format.js';
import { groupsOfDomain } from '../groups.js';
import { t } from '../i18n.js';
import { readable } from '../names.js';
import { protection } from '../protection.js';
import { confirm, dialog, form } from '../forms.js';
import { head } from '../layout.js';
import { attempt, badge, button, card, cardTitle, changed, checkbox, choice, copy, field, findings, pages, searchTitle, table } from '../ui.js';

export async function showDomain(name, session) {
  const [domain, records] = await Promise.all([
    get(path(['domains', name])),
    get(path(['domains', name, 'dns'], { all: true })).catch((error) => error),
  ]);
  const below = h('div', { class: 'row small muted' },
    badge(domain.enabled ? t('Active') : t('Disabled'), domain.enabled ? 'good' : 'warn'), h('span', {}, t('created {date}', { date: date(domain.created) })));
  const actions = [h('a', { class: 'button', href: `#/${path(['accounts'], { domain: name })}` }, t('Accounts'))];
  if (session.role.server) actions.push(button(t('Delete'), () => deleteDomain(name), 'danger'));
  return [
    head(readable(name), { crumb: [t('Domains'), '#/domains'], below, actions }),
    checks(name),
    dns(records),
    h('div', { class: 'columns' }, settings(domain, session), h('div', { class: 'stack' }, keys(domain), names(domain, session))),
    protection(domain),
    aliases(name),
    groupsOfDomain(name, session),
  ];
}

/** Compares the published DNS records with the records that the domain needs. */
function checks(name) {
  const content = h('div');
  const run = async () => {
    fill(content, h('p', { class: 'body muted' }, t('Asking the name servers …')));
    const found = await get(path(['domains', name, 'checks'])).catch((error) => error);
    fill(content, Array.isArray(found) ? findings(found) : h('p', { class: 'body' }, found.message));
  };
  run();
  return card(cardTitle(t('State'), button(t('Check again'), run, 'plain')), content);
}

/** The records to publish, shown one by one in fields, and together as a zone file. */
function dns(records) {
  if (!Array.isArray(records)) return card(t('DNS records'), h('p', { class: 'body' }, records.message));
  const quoted = (record) => (record.type === 'TXT' ? (record.value.match(/.{1,250}/g) ?? ['']).map((part) => `"${part}"`).join(' ') : record.value);
  const zone = records.filter((one) => !one.note).map((one) => `${one.name}. ${one.ttl_seconds} IN ${one.type} ${quoted(one)}`).join('\n');
  const value = (record) => record.target ?? record.value;
  const numbers = (record) => [[t('Priority'), record.priority], [t('Weight'), record.weight], [t('Port'), record.port]]
    .filter(([, number]) => Number.isInteger(number)).map(([label, number]) => h('span', {}, `${label} `, h('span', { class: 'code' }, String(number))));
  const address = t('Needed once for the server, unless a load balancer has this name');
  const notes = {
    A: address,
    AAAA: address,
    PTR: t('Set by the provider of the address; the name must resolve back to the address'),
    CAA: t('Other authorities then cannot issue for this name, its aliases and names below it'),
    TLSA: t('Only with DNSSEC, and if all nodes have this key and keep it on renewal'),
  };
  const details = (record) => (record.note ? [notes[record.type] ?? record.note] : numbers(record));
  const columns = [
    [t('Name'), (record) => h('span', { class: 'code break' }, record.name), 'wide'],
    [t('Type'), (record) => [record.type, ' ', !record.required && badge(t('Optional'))]],
    [t('Value'), (record) => [h('span', { class: 'code break' }, value(record)), details(record).length > 0 && h('div', { class: 'row small muted' }, details(record))]],
    ['', (record) => button(t('Copy'), () => copy(value(record)), 'plain'), 'actions'],
  ];
  const title = cardTitle(t('DNS records to publish'), button(t('Copy as zone file'), () => copy(zone), 'plain'));
  return card(title, table(columns, records, t('DNS records to publish')));
}

function settings(domain, session) {
  const input = (name, value, more = {}) => h('input', { name, value: value ?? '', ...more });
  const usual = ['', t('Server default')];
  const fate = [usual, ['accept', t('Accept')], ['junk', t('Junk')], ['refuse', t('Refuse')]];
  const content = [
    session.role.server && checkbox(t('Accepts mail and logins'), 'enabled', domain.enabled),
    checkbox(t('All accounts need a second factor'), 'needs_second_factor', domain.needs_second_factor),
    h('div', { class: 'fields' },
      field(t('Mail to unknown addresses goes to'), input('catch_all', domain.catch_all, { placeholder: t('none: it is refused') })),
      field(t('Mail to postmaster goes to'), input('contact', domain.contact)),
      session.role.server && field(t('Quota'), input('quota', domain.quota_octets && size(domain.quota_octets), { placeholder: t('none') }), t('For all accounts together')),
      field(t('Aliases that each user may create'), input('personal_aliases', domain.personal_aliases, { type: 'number', min: 0, max: 200, required: true })),
      field(t('Spam score for Junk'), input('junk_score', domain.junk_score, { inputmode: 'decimal', placeholder: t('Server default') })),
      field(t('Mail that fails DMARC'), choice('dmarc_fail', fate, domain.dmarc_fail ?? '')),
      field(t('Forged mail of this domain'), choice('own_domain_unauthenticated', fate, domain.own_domain_unauthenticated ?? '')),
      field(t('Senders on a block list'), choice('listed_clients', [usual, ['ignore', t('Ignore')], ['score', t('Score')], ['refuse', t('Refuse')]], domain.listed_clients ?? '')),
      field(t('TLS from other servers (MTA-STS)'), choice('mta_sts', [['', t('No policy')], ['testing', t('Test')], ['enforce', t('Require')]], domain.mta_sts ?? ''))),
  ];
  const submit = async (given) => {
    const change = {};
    for (const name of ['catch_all', 'contact', 'dmarc_fail', 'own_domain_unauthenticated', 'listed_clients', 'mta_sts']) {
      if ((given[name] || null) !== domain[name]) change[name] = given[name] || null;
    }
    if (given.needs_second_factor !== domain.needs_second_factor) change.needs_second_factor = given.needs_second_factor;
    if (Number(given.personal_aliases) !== domain.personal_aliases) change.personal_aliases = Number(given.personal_aliases);
    const score = given.junk_score ? Number(given.junk_score.replace(',', '.')) : null;
    if (score !== domain.junk_score) change.junk_score = score;
    if (session.role.server) {
      const quota = readQuota(given.quota);
      if (given.quota !== (domain.quota_octets ? size(domain.quota_octets) : '')) change.quota_octets = quota;
      if (given.enabled !== domain.enabled) change.enabled = given.enabled;
    }
    const answer = await patch(path(['domains', domain.name]), change);
    Object.assign(domain, answer);
    changed(t('Saved.'), answer);
  };
  return card(t('Settings'), form({ content, submit, label: t('Save'), class: 'body' }));
}

function keys(domain) {
  const again = (answer) => {
    changed(t('Saved.'), answer);
    element.replaceWith(keys(answer));
  };
  const add = () => dialog({
    title: t('Create a DKIM key'),
    content: [
      field(t('Selector'), h('input', { name: 'selector', required: true, value: `s${new Date().getFullYear()}` }), t('A new name: other servers look for the key under it')),
      field(t('Algorithm'), choice('algorithm', [['rsa', 'RSA'], ['ed25519', 'Ed25519']])),
    ],
    submit: async (given) => again(await post(path(['domains', domain.name, 'dkim']), given)),
    label: t('Create'),
  });
  const drop = (key) => confirm({
    title: t('Delete the key {name}?', { name: key.selector }),
    text: t('Mail in transit that was signed with this key may be treated as forged.'),
    label: t('Delete'),
    submit: async () => again(await remove(path(['domains', domain.name, 'dkim', key.selector]))),
  });
  const columns = [
    [t('Selector'), (key) => h('span', { class: 'code' }, key.selector)],
    [t('Algorithm'), (key) => key.algorithm],
    ['', (key) => button(t('Delete'), () => drop(key), 'plain danger'), 'actions'],
  ];
  const element = card(cardTitle(t('DKIM keys'), button(t('Create'), add, 'plain')), table(columns, domain.dkim, t('DKIM keys')));
  return element;
}

/** A card with the domain's alias domains. */
function names(domain, session) {
  const list = () => pages({
    load: async (after) => {
      const page = await get(path(['alias-domains'], { after, limit: 1000 }));
      return { ...page, items: page.items.filter((one) => one.target === domain.name) };
    },
    show: (items) => table([
      [t('Name'), (one) => readable(one.name)],
      ['', (one) => session.role.server && button(t('Delete'), () => drop(one.name), 'plain danger'), 'actions'],
    ], items, t('Further names')),
    empty: t('ann@further.example is then the same as ann@{domain}.', { domain: domain.name }),
  });
  const content = h('div', {}, list());
  const drop = (name) => attempt(async () => {
    changed(t('{name} is deleted.', { name }), await remove(path(['alias-domains', name])));
    fill(content, list());
  });
  const add = () => dialog({
    title: t('Add a name'),
    content: field(t('Name'), h('input', { name: 'name', required: true, placeholder: 'example.net' })),
    submit: async ({ name }) => {
      changed(t('{name} is created. Publish its DNS records next.', { name }), await post('alias-domains', { name, target: domain.name }));
      fill(content, list());
    },
    label: t('Add'),
  });
  return card(cardTitle(t('Further names'), session.role.server && button(t('Add'), add, 'plain')), content);
}

function aliases(domain) {
  let search = '';
  const list = () => pages({
    load: (after) => get(path(['domains', domain, 'aliases'], { search, after, limit: 100 })),
    show: (items) => table([
      [t('Address'), aliasCell],
      [t('Mail goes to'), (alias) => h('span', { class: 'break' }, alias.targets.join(', '))],
      ['', (alias) => [button(t('Change'), () => edit(alias), 'plain'), button(t('Delete'), () => drop(alias.address), 'plain danger')], 'actions'],
    ], items, t('Aliases')),
    empty: search ? t('Nothing matches.') : t('No aliases yet. An alias is a further address for one or more people.'),
  });
  const content = h('div', {}, list());
  const drop = (address) => confirm({
    title: t('Delete {name}?', { name: address }),
    text: t('Mail to this address is refused from now on.'),
    label: t('Delete'),
    submit: async () => {
      changed(t('{name} is deleted.', { name: address }), await remove(path(['aliases', address])));
      fill(content, list());
    },
  });
  const edit = (alias) => dialog({
    title: alias ? alias.address : t('Create an alias'),
    content: [
      !alias && field(t('Address'), h('input', { name: 'address', required: true, placeholder: `sales@${domain}` })),
      field(t('Mail goes to'), h('textarea', { name: 'targets', required: true, value: alias?.targets.join('\n') ?? '' }), t('One address on each line')),
    ],
    submit: async (given) => {
      const targets = given.targets.split(/[\s,]+/).filter(Boolean);
      const answer = alias ? await put(path(['aliases', alias.address]), targets) : await post('aliases', { address: given.address, targets });
      changed(t('Saved.'), answer);
      fill(content, list());
    },
    label: t('Save'),
  });
  const find = (text) => {
    search = text;
    fill(content, list());
  };
  return card(searchTitle(t('Aliases'), find, button(t('Create'), () => edit(), 'plain')), content);
}

function deleteDomain(name) {
  confirm({
    title: t('Delete {name}?', { name }),
    text: t('The domain is deleted with all its accounts and their mail. This cannot be undone.'),
    label: t('Delete the domain'),
    word: name,
    submit: async () => {
      changed(t('{name} is deleted.', { name }), await work('DELETE', path(['domains', name], { accounts: true })));
      location.hash = '#/domains';
    },
  });
}
