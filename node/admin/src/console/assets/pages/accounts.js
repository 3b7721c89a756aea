// Accounts: search and list.

import { get, path, post } from '../api.js';
import { fill, h } from '../dom.js';
import { number, readQuota } from '../format.js';
import { t } from '../i18n.js';
import { readable } from '../names.js';
import { generatePassword } from '../password.js';
import { dialog, showSecret } from '../forms.js';
import { head } from '../layout.js';
import { button, card, changed, choice, field, pages, searchInput, table } from '../ui.js';
import { state, usage } from '../usage.js';

export async function show({ session, parts, query }) {
  const domains = (await get(path(['domains'], { limit: 1000 }))).items.map((domain) => domain.name);
  const chosen = { domain: query.domain ?? '', search: query.search ?? '' };
  const results = h('div');
  const list = () => fill(results, pages({
    load: (after) => get(path(['accounts'], { ...chosen, after, limit: 50 })),
    show: (items) => table(COLUMNS(), items, t('Accounts')),
    empty: chosen.search ? t('No account matches.') : t('There is no account yet.'),
  }));
  const remember = () => {
    history.replaceState(null, '', `#/${path(['accounts'], chosen)}`);
    list();
  };
  const search = searchInput((text) => {
    chosen.search = text;
    remember();
  }, { value: chosen.search, placeholder: t('Part of the address or name') });
  const domain = choice('domain', [['', t('All domains')], ...domains.map((name) => [name, readable(name)])], chosen.domain);
  domain.addEventListener('change', () => {
    chosen.domain = domain.value;
    remember();
  });
  list();
  const actions = [button(t('Create an account'), () => create(chosen.domain || domains[0], list), 'primary')];
  const filters = h('div', { class: 'filters', role: 'search' }, field(t('Search'), search), field(t('Domain'), domain));
  return [head(t('Accounts'), { actions }), filters, card(undefined, results)];
}

const COLUMNS = () => [
  [t('Address'), (account) => [h('a', { href: `#/${path(['accounts', account.address])}` }, readable(account.address)), account.name && h('span', { class: 'sub' }, account.name)]],
  [t('Storage'), usage, 'number'],
  [t('Messages'), (account) => number(account.messages), 'number right'],
  [t('State'), state],
];

function create(domain, done) {
  const content = [
    field(t('Address'), h('input', { name: 'address', required: true, placeholder: `ann@${domain ?? 'example.org'}`, autocapitalize: 'none' })),
    field(t('Name'), h('input', { name: 'name' })),
    h('div', { class: 'fields' },
      field(t('Password'), h('input', { name: 'password', type: 'password', autocomplete: 'new-password' }), t('Leave empty for a random password')),
      field(t('Quota'), h('input', { name: 'quota', placeholder: '5 GB' }), t('Empty: no limit'))),
  ];
  const submit = async ({ address, name, password, quota }) => {
    const secret = password || generatePassword();
    const account = await post('accounts', { address, name, password: secret, quota_octets: readQuota(quota) });
    done();
    changed(t('{name} is created.', { name: account.address }), account);
    if (!password) showSecret(account.address, t('This is the password. It is not shown again.'), secret);
  };
  dialog({ title: t('Create an account'), content, submit, label: t('Create') });
}
