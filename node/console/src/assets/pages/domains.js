// @ts-check
// The list of domains, and the form that creates a domain with its first administrator.

import { ApiError, call, follow } from '../client.js';
import { confirmAhead } from '../confirmation.js';
import { fill, h } from '../dom.js';
import { recordFindings } from '../findings.js';
import { number, size } from '../format.js';
import { dialog, fieldError, showSecret, sizeField } from '../forms.js';
import { t } from '../i18n.js';
import { head } from '../layout.js';
import { list } from '../list.js';
import { href, remember } from '../location.js';
import { readable } from '../names.js';
import { generatePassword } from '../password.js';
import { isServerAdmin } from '../session.js';
import { badge, button, changed, checkbox, field } from '../ui.js';
import { deletedDomains } from './deleted_domains.js';

/** @typedef {Schema<'DomainSummaryView'>} Summary */

/** Up to this many domains are read at once, so that the browser can sort them. More are searched by the server. */
const SORTED_DOMAINS = 1000;
/** Domains for which the daily run has no result are checked when they are shown, up to this many. */
const LIVE_CHECKS = 10;

/** @param {Visit} visit */
export async function show({ session, query }) {
  const mayCreate = isServerAdmin(session);
  if (query.new && mayCreate) {
    remember({ new: '' });
    queueMicrotask(() => create(session));
  }
  const domains = await readAll();
  /** @type {Record<string, (domain: Summary) => boolean>} */
  const states = {
    problems: (domain) => Boolean(domain.dns_problems),
    waiting: (domain) => domain.pending_keys > 0,
    relay: (domain) => domain.relays,
    disabled: (domain) => !domain.enabled,
  };
  const options = [
    ['', t('All')], ['problems', t('Problems in DNS')], ['waiting', t('Pending DKIM keys')], ['relay', t('Relay domain')], ['disabled', t('Disabled')],
  ];
  return [
    head(t('Domains'), { actions: mayCreate && button(t('Create a domain'), () => create(session), 'primary') }),
    list({
      title: t('All domains'),
      columns: columns().map((column) => (domains ? column : { ...column, sort: undefined })),
      items: async () => domains ?? [],
      load: domains ? undefined : ({ search }, page) => call('GET /domain-summaries', { query: { search, ...page } }),
      filters: [
        { name: 'search', label: t('Search') },
        domains && { name: 'state', label: t('State'), options, matches: (domain, state) => states[state](domain) },
      ],
      sort: 'name',
      isCompact: true,
      empty: t('There is no domain yet.'),
    }),
    mayCreate && await deletedDomains(session),
  ];
}

/** Returns all domains, or `undefined` if there are too many. */
async function readAll() {
  /** @type {Summary[]} */
  const domains = [];
  for (let after; domains.length < SORTED_DOMAINS;) {
    /** @type {Reply<'GET /domain-summaries'>} */
    const page = await call('GET /domain-summaries', { query: { after } });
    domains.push(...page.items);
    if (!page.next) return domains;
    after = page.next;
  }
  return undefined;
}

/** @returns {import('../list.js').Column<Summary>[]} */
function columns() {
  /** @type {Map<string, Promise<number | undefined>>} */
  const live = new Map();
  const dns = (/** @type {Summary} */ domain) => {
    if (typeof domain.dns_problems === 'number') return dnsState(domain.dns_problems);
    if (!live.has(domain.name) && live.size < LIVE_CHECKS) live.set(domain.name, countProblems(domain.name));
    const element = h('span', {}, live.has(domain.name) ? badge(t('Checking')) : dnsState(undefined));
    live.get(domain.name)?.then((count) => {
      domain.dns_problems = count;
      fill(element, dnsState(count));
    });
    return element;
  };
  return [
    { title: t('Domain'), sort: 'name', value: (domain) => readable(domain.name), cell: (domain) => [
      h('a', { class: 'break', href: href(['domains', domain.name]) }, readable(domain.name)), ' ',
      !domain.enabled && badge(t('Disabled'), 'warn'), ' ', domain.relays && badge(t('Relay domain')),
      ' ', !!domain.new_accounts_on_old_server && badge(t('New accounts start on the old server')),
    ] },
    { title: t('Accounts'), sort: 'accounts', isDescending: true, kind: 'number right named', value: (domain) => domain.accounts,
      cell: ({ name, accounts }) => typeof accounts === 'number' && h('a', { href: href(['accounts'], { domain: name }) }, number(accounts)) },
    { title: t('Storage'), sort: 'storage', isDescending: true, kind: 'number right', value: (domain) => domain.used_octets,
      cell: (domain) => [size(domain.used_octets), !!domain.quota_octets && h('span', { class: 'muted' }, ` / ${size(domain.quota_octets)}`)] },
    { title: t('Quota'), kind: 'export', value: (domain) => domain.quota_octets },
    { title: t('DNS at the last check'), sort: 'dns', isDescending: true, kind: 'state', value: (domain) => domain.dns_problems, cell: (domain) => [
      dns(domain), ' ', domain.pending_keys > 0 && !domain.relays && badge(t('Pending DKIM keys'), 'warn'),
    ] },
  ];
}

/**
 * Checks a domain now. Returns `undefined` if that finds no problem, but cannot rule one out.
 * @param {string} name
 */
async function countProblems(name) {
  const findings = await recordFindings(name).catch(() => undefined);
  const problems = findings?.filter((one) => one.state === 'problem').length;
  return !problems && findings?.some((one) => one.state === 'unknown') ? undefined : problems;
}

/** @param {Summary['dns_problems']} problems */
function dnsState(problems) {
  if (typeof problems !== 'number') return badge(t('Unknown'), 'warn');
  return problems ? badge(t('Problems: {count}', { count: number(problems) }), 'bad') : badge(t('OK'), 'good');
}

/** @param {Visit['session']} session */
function create(session) {
  const content = [
    field(t('Name'), h('input', { name: 'name', required: true, placeholder: 'example.org', autocapitalize: 'none' })),
    sizeField({ label: t('Quota'), name: 'quota_octets', hint: t('For all accounts together. Empty: no limit') }),
    session.role.mail_access !== false && field(t('First administrator'),
      h('input', { name: 'address', placeholder: 'admin', autocapitalize: 'none', autocomplete: 'off' }),
      t('The part before the @ of a new account that administers this domain. Empty: none')),
    session.role.mail_access !== false && checkbox(t('May set passwords and forwarding of others, and so read their mail'), 'mail_access', false),
  ];
  const submit = async (/** @type {FormValues} */ { name, quota_octets, address, mail_access }) => {
    if (address?.includes('@')) throw fieldError('address', t('Enter only the part before the @.'));
    if (address) await confirmAhead();
    const domain = await call('POST /domains', { body: { name, quota_octets } });
    const login = address && await createAdministrator(address, domain.name, mail_access).catch(async (error) => {
      await follow('DELETE /domains/{name}', { path: { name: domain.name } });
      await follow('DELETE /deleted-domains/{name}', { path: { name: domain.name } });
      throw error;
    });
    changed(t('{name} is created. Publish its DNS records next.', { name: readable(domain.name) }), domain);
    if (!login) location.hash = href(['domains', domain.name]);
    else {
      const target = href(['domains', domain.name]);
      showSecret(t('Password of {name}', { name: readable(login.address) }), t('It is shown only now.'), login.password)
        .addEventListener('close', () => location.assign(target));
    }
  };
  dialog({ title: t('Create a domain'), content, submit, label: t('Create') });
}

/**
 * Creates an account with its role, or nothing.
 * @param {string} typed
 * @param {string} domain
 * @param {boolean} mail_access
 */
async function createAdministrator(typed, domain, mail_access) {
  const address = `${typed}@${domain}`;
  const password = generatePassword();
  await call('POST /accounts', { body: { address, password } }).catch((error) => {
    throw error instanceof ApiError ? fieldError('address', error.message) : error;
  });
  await call('PUT /accounts/{address}/role', { path: { address }, body: { domains: [domain], mail_access } }).catch(async (error) => {
    await call('DELETE /accounts/{address}', { path: { address } });
    throw error;
  });
  return { address, password };
}
