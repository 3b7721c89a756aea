// Domains: the list, and one domain with its DNS records, aliases and settings.

import { get, path, post } from '../api.js';
import { fill, h } from '../dom.js';
import { readQuota, size } from '../format.js';
import { t } from '../i18n.js';
import { readable } from '../names.js';
import { dialog } from '../forms.js';
import { head } from '../layout.js';
import { badge, button, card, changed, field, pages, searchInput, table } from '../ui.js';
import { showDomain } from './domain.js';

export async function show({ session, parts, query }) {
  if (parts[0]) return showDomain(parts[0], session);
  const actions = session.role.server ? [button(t('Create a domain'), create, 'primary')] : [];
  if (query.new && session.role.server) queueMicrotask(create);
  const results = h('div');
  const list = (search) => fill(results, pages({
    load: (after) => get(path(['domains'], { search, after, limit: 100 })),
    show: (items) => table(COLUMNS(), items, t('Domains')),
    empty: search ? t('Nothing matches.') : t('There is no domain yet.'),
  }));
  const filters = h('div', { class: 'filters', role: 'search' }, field(t('Search'), searchInput(list)));
  return [head(t('Domains'), { actions }), filters, card(undefined, list())];
}

const COLUMNS = () => [
  [t('Domain'), (domain) => h('a', { href: `#/${path(['domains', domain.name])}` }, readable(domain.name))],
  [t('State'), (domain) => (domain.enabled ? badge(t('Active'), 'good') : badge(t('Disabled'), 'warn'))],
  [t('Unknown addresses'), (domain) => domain.catch_all ?? h('span', { class: 'muted' }, t('refused'))],
  [t('Quota'), (domain) => (domain.quota_octets === null ? h('span', { class: 'muted' }, t('none')) : size(domain.quota_octets)), 'number'],
  ['', (domain) => h('a', { class: 'button plain', href: `#/${path(['accounts'], { domain: domain.name })}` }, t('Accounts')), 'actions'],
];

function create() {
  const content = [
    field(t('Name'), h('input', { name: 'name', required: true, placeholder: 'example.org', autocapitalize: 'none' })),
    field(t('Quota'), h('input', { name: 'quota', placeholder: '50 GB' }), t('For all accounts together. Empty: no limit')),
  ];
  const submit = async ({ name, quota }) => {
    const domain = await post('domains', { name, quota_octets: readQuota(quota) });
    changed(t('{name} is created. Publish its DNS records next.', { name: readable(domain.name) }), domain);
    location.hash = `#/${path(['domains', domain.name])}`;
  };
  dialog({ title: t('Create a domain'), content, submit, label: t('Create') });
}
