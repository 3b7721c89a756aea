// @ts-check
// The aliases of the domains, and where mail to an address goes.

import { acrossDomains, addressField, addressOf, pageDomain } from '../address_fields.js';
import { call } from '../client.js';
import { fill, h } from '../dom.js';
import { date } from '../format.js';
import { confirm, dialog, form, words } from '../forms.js';
import { t } from '../i18n.js';
import { facts, head } from '../layout.js';
import { href, reloadPage } from '../location.js';
import { readable } from '../names.js';
import { oldServerFields } from '../old_server.js';
import { pagedList } from '../paged_list.js';
import { attempt, badge, button, changed, field } from '../ui.js';

/** @typedef {Schema<'AliasDetails'>} Alias */

/** Number of an alias's targets that its row shows, besides those that do not exist. */
const SHOWN_TARGETS = 5;

/** @param {Visit} visit */
export async function show(visit) {
  const { domain, chooser, shown, empty } = await pageDomain(visit);
  const mayChange = Boolean(visit.session.role.mail_access);
  const drop = (/** @type {Alias} */ { address }) => call('DELETE /aliases/{address}', { path: { address } });
  const warning = t('Mail to this address is refused from now on.');
  const dropOne = (/** @type {Alias} */ alias) => confirm({
    title: t('Delete {name}?', { name: alias.address }),
    text: warning,
    label: t('Delete the alias'),
    submit: async () => {
      changed(t('{name} is deleted.', { name: alias.address }), await drop(alias));
      aliases.reload();
    },
  });
  const buttons = (/** @type {Alias} */ alias) => [
    !alias.personal && button(t('Change'), () => attempt(() => edit(alias.address, aliases.reload)), 'plain'),
    button(t('Delete'), () => dropOne(alias), 'plain danger'),
  ];
  const kinds = [['', t('All aliases')], ['unknown', t('With a target that does not exist')], ['personal', t('Personal aliases')]];
  const aliases = pagedList(acrossDomains(shown, (name, query) => call('GET /domains/{name}/aliases', { path: { name }, query: { ...query, check: true } })), {
    title: t('Aliases'),
    columns: [
      { title: t('Address'), sort: 'address', value: (alias) => alias.address, cell: addressCell },
      { title: t('Mail goes to'), sort: 'targets', kind: 'targets', value: (alias) => alias.targets.join(', '), cell: targetsCell },
      mayChange && { title: '', kind: 'actions', cell: buttons },
    ],
    sort: 'address',
    canSearch: true,
    isCompact: true,
    filters: [{ name: 'kind', label: t('Show'), options: kinds, matches: (alias, kind) => Boolean(kind === 'personal' ? alias.personal : alias.unknown_targets) }],
    actions: [mayChange && { label: t('Delete'), text: warning, isFinal: true, run: drop }],
    empty: empty(t('No aliases yet. An alias is a further address for one or more people.')),
  });
  const actions = [
    button(t('Where does an address lead?'), () => resolver(domain)),
    mayChange && button(t('Create an alias'), () => attempt(() => create(domain)), 'primary'),
  ];
  return [head(t('Aliases'), { actions }), chooser, aliases];
}

/** @param {Alias} alias */
function addressCell({ address, personal, expires }) {
  const life = expires ? t('Personal, until {date}', { date: date(expires) }) : t('Personal');
  return [h('span', { class: 'break' }, readable(address)), personal && h('span', { class: 'sub' }, life)];
}

/** @param {Alias} alias */
function targetsCell({ targets, unknown_targets: unknown = [] }) {
  const known = targets.filter((target) => !unknown.includes(target));
  const hidden = known.length - SHOWN_TARGETS;
  return [
    unknown.map((target) => h('div', { class: 'row' }, h('span', { class: 'break' }, target), badge(t('Does not exist'), 'bad'))),
    h('span', { class: 'break' }, known.slice(0, SHOWN_TARGETS).join(', ')),
    hidden > 0 && h('span', { class: 'sub' }, t('and {count} more', { count: hidden })),
  ];
}

/**
 * @param {string[]} targets
 * @param {string[]} senders
 */
function targetsFields(targets, senders) {
  return [
    field(t('Mail goes to'), h('textarea', { name: 'targets', 'data-targets': true, required: true, value: targets.join('\n') }), t('One address on each line')),
    field(t('Targets that may send as the alias'), h('textarea', { name: 'send_as', rows: 2, value: senders.join('\n') }), t('A sole target always may')),
  ];
}

/** @param {string} domain */
async function create(domain) {
  const address = await addressField(domain, 'sales');
  const oldServer = oldServerFields(address);
  const submit = async (/** @type {FormValues} */ given) => {
    await oldServer.confirm();
    const made = await call('POST /aliases', { body: { address: addressOf(given), targets: words(given.targets), send_as: words(given.send_as) } });
    changed(t('{name} is created.', { name: made.address }), made);
    reloadPage();
  };
  dialog({ title: t('Create an alias'), content: [address, oldServer.content, ...targetsFields([], [])], submit, label: t('Create') });
}

/**
 * @param {string} address
 * @param {() => void} done
 */
async function edit(address, done) {
  let alias = await call('GET /aliases/{address}', { path: { address } });
  const submit = async (/** @type {FormValues} */ given) => {
    let saved = await call('PUT /aliases/{address}', { path: { address }, body: words(given.targets), unchanged: alias });
    const senders = words(given.send_as);
    if (senders.join() !== (alias.send_as ?? []).join()) {
      // If the senders are refused, the next attempt starts from the saved targets.
      alias = await call('GET /aliases/{address}', { path: { address } });
      saved = await call('PUT /aliases/{address}/send-as', { path: { address }, body: senders });
    }
    changed(t('Saved.'), saved);
    done();
  };
  dialog({ title: readable(address), content: targetsFields(alias.targets, alias.send_as ?? []), submit, label: t('Save') });
}

/**
 * Opens a dialog that follows an address through aliases, groups and forwarding.
 * @param {string} domain
 */
function resolver(domain) {
  const result = h('div', { role: 'status' });
  const input = h('input', { name: 'address', required: true, placeholder: `info@${domain}`, autocapitalize: 'none' });
  const submit = async (/** @type {FormValues} */ given) => {
    fill(result);
    fill(result, resolution(await call('GET /resolve/{address}', { path: { address: addressOf({ ...given, domain }) } })));
  };
  const title = t('Where does an address lead?');
  const element = dialog({ title, content: null });
  const content = [h('h2', {}, title), field(t('Address'), input), result];
  fill(element, form({ content, submit, label: t('Look up'), others: button(t('Close'), () => element.close()) }));
  result.addEventListener('click', (/** @type {Event} */ event) => event.target instanceof HTMLAnchorElement && element.close());
  input.focus();
}

/** @param {Schema<'ResolutionView'>} found */
function resolution({ local, accounts, forwards, other_domains: isElsewhere, catch_all: isCaught }) {
  if (!local) return h('p', { class: 'message' }, t('The domain is on another server.'));
  if (!accounts.length && !forwards.length && !isElsewhere) return h('p', { class: 'message bad' }, t('The address does not exist. Mail to it is refused.'));
  return [
    isCaught && h('p', { class: 'message warn' }, t('The address does not exist. The catch-all gets its mail.')),
    facts([
      accounts.length && [t('Accounts'), accounts.map((address) => h('div', {}, h('a', { href: href(['accounts', address]) }, readable(address))))],
      forwards.length && [t('Groups and other addresses'), forwards.map((address) => h('div', {}, address))],
    ]),
    isElsewhere && h('p', { class: 'muted' }, t('The mail goes to domains of other administrators too.')),
  ];
}
