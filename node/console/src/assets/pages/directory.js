// @ts-check
// The page "Directory": the sources that accounts follow, and one source with its problems and waiting changes.

import { all, call, follow, unless } from '../client.js';
import { h } from '../dom.js';
import { ago, number, time } from '../format.js';
import { confirm, dialog, withProgress } from '../forms.js';
import { t } from '../i18n.js';
import { body, facts, head, tile } from '../layout.js';
import { list } from '../list.js';
import { href, reloadPage } from '../location.js';
import { serverText } from '../server_text.js';
import { attempt, badge, button, card, field, notice } from '../ui.js';
import { omissionList, problemList, stepList, totals } from './directory/plan.js';
import { scimSetup } from './directory/scim.js';

/** @typedef {Schema<'SyncSourceView'>} Source */

/** How often the page asks whether a run has ended, in milliseconds. */
const POLL_INTERVAL = 300;

const EXAMPLE = `[[login.ldap]]
domains = ["example.org"]
servers = ["ldaps://dc1.example.org"]
search_base = "dc=example,dc=org"
search_filter = "(mail={address})"
search_login = "cn=sterna,dc=example,dc=org"
search_password = "…"

[login.ldap.sync]`;

/** @param {Visit} visit */
export async function show({ session, parts, query }) {
  if (!parts[0]) return overview();
  const source = await call('GET /sync/sources/{source}', { path: { source: parts[0] } });
  return query.view === 'preview' ? preview(source) : details(source, Boolean(session.role.mail_access));
}

async function overview() {
  const sources = await all('GET /sync/sources');
  const link = (/** @type {Source} */ source) => h('a', { href: href(['directory', source.name]) }, source.name);
  return [
    head(t('Directory'), { below: t('Accounts, aliases and groups follow LDAP, Active Directory or SCIM. A sync never deletes mail.') }),
    sources.filter((source) => source.waiting).map((source) => h('p', { class: 'message warn' },
      h('a', { href: href(['directory', source.name]) }, t('Changes from {source} wait for your approval.', { source: source.name })))),
    list({
      title: t('Sources'),
      items: async () => sources,
      empty: t('No source is set up yet.'),
      columns: [
        { title: t('Source'), value: (source) => source.name, cell: link },
        { title: t('Kind'), value: (source) => source.kind.toUpperCase() },
        { title: t('State'), cell: stateBadge },
        { title: t('Accounts'), value: (source) => source.accounts, cell: (source) => number(source.accounts), kind: 'number right' },
        { title: t('Groups'), value: (source) => source.groups, cell: (source) => number(source.groups), kind: 'number right' },
        { title: t('Last run'), cell: (source) => (source.last_run ? ago(source.last_run.at) : t('Never')) },
        { title: '', cell: runButton, kind: 'actions' },
      ],
    }),
    !sources.some(canRun) && card(t('Connect LDAP or Active Directory'), body(
      h('p', {}, t('Pass this to “sterna config set --file”. You will see the first changes here before they apply.')),
      h('pre', { class: 'code settings-example' }, EXAMPLE))),
    await scimSetup(),
  ];
}

/** @param {Source} source */
function canRun(source) {
  return typeof source.interval_seconds === 'number';
}

/** @param {Source} source */
function stateBadge({ last_run: run, waiting }) {
  if (run?.failure) return badge(t('Failed'), 'bad');
  if (waiting) return badge(t('Waits for approval'), 'warn');
  if (run?.problem_count) return badge(t('Problems: {count}', { count: number(run.problem_count) }), 'warn');
  return run ? badge(t('In sync'), 'good') : badge(t('No run yet'));
}

/** @param {Source} source */
function runButton(source) {
  const start = () => call('POST /sync/sources/{source}/runs', { path: { source: source.name } });
  return canRun(source) && button(t('Run now'), () => attempt(async () => awaitRun(await start())));
}

/**
 * Waits for the end of a run that was asked for, and shows its result.
 * @param {Source} requested
 */
async function awaitRun(requested) {
  const path = { source: requested.name };
  const { last_run: run, waiting } = await withProgress(t('Syncing with {source}', path), async (_, signal) => {
    let source = requested;
    while (source.is_requested) {
      await new Promise((done) => setTimeout(done, POLL_INTERVAL));
      source = await call('GET /sync/sources/{source}', { path, signal });
    }
    return source;
  });
  if (run?.failure) notice(t('The sync has failed.'));
  else if (waiting) notice(t('Changes from {source} wait for your approval.', path));
  else notice(requested.is_requested ? t('Changes made: {count}', { count: number(run?.changes ?? 0) }) : t('Approved.'));
  reloadPage();
}

/**
 * @param {Source} source
 * @param {boolean} mayRelease
 */
function details(source, mayRelease) {
  const { name, last_run: run, waiting } = source;
  const previewLink = canRun(source) && h('a', { class: 'button', href: href(['directory', name], { view: 'preview' }) }, t('Preview'));
  return [
    head(name, { crumb: [t('Directory'), href(['directory'])], below: h('p', {}, stateBadge(source)), actions: [previewLink, runButton(source)] }),
    run?.failure && h('p', { class: 'message bad break' }, t('The last run has failed: {reason}', { reason: serverText(run.failure) })),
    waiting && approval(source, waiting),
    h('div', { class: 'tiles' },
      tile({ label: t('Accounts'), value: number(source.accounts) }),
      tile({ label: t('Groups'), value: number(source.groups) }),
      tile({ label: t('Last run'), value: run ? ago(run.at) : t('Never'), below: run && t('Changes made: {count}', { count: number(run.changes) }) })),
    run && run.problems.length > 0 && problemList(run.problems, run.problem_count),
    waiting && stepList(waiting),
    source.left_out?.length ? omissionList(source.left_out, source.left_out_count ?? 0) : null,
    settings(source, mayRelease),
  ];
}

/**
 * @param {Source} source
 * @param {Schema<'SyncPlanView'>} plan
 */
function approvalText(source, plan) {
  const counts = { changed: number(plan.changed_accounts), managed: number(plan.managed_accounts) };
  if (source.kind === 'scim') return t('Your approval suspends these accounts. The other changes of the provider go on.');
  return plan.managed_accounts
    ? t('Accounts that would change: {changed}, while the source manages {managed}. Until you approve, this source only suspends a few leavers.', counts)
    : t('Accounts that the first run would create or adopt: {changed}. Until you approve, nothing from this source applies.', counts);
}

/**
 * @param {Source} source
 * @param {Schema<'SyncPlanView'>} plan
 */
function approval(source, plan) {
  const decide = async (/** @type {boolean} */ discard) => {
    const given = { plan: plan.id, ...(discard && { discard }) };
    const decided = await unless(call('POST /sync/sources/{source}/approval', { path: { source: source.name }, body: given }), 412);
    if (decided && !discard) return awaitRun(decided);
    notice(decided ? t('The accounts stay enabled.') : t('The source has changed meanwhile. Check the new changes.'));
    return reloadPage();
  };
  return card(t('These changes wait for your approval'), body(
    h('p', {}, approvalText(source, plan)),
    totals(plan),
    h('div', { class: 'row' }, button(t('Approve'), () => attempt(() => decide(false)), 'primary'),
      source.kind === 'scim' && button(t('Do not suspend'), () => attempt(() => decide(true))),
      h('span', { class: 'small muted' }, t('If they are a mistake, correct the source.')))));
}

/**
 * @param {Source} source
 * @param {boolean} mayRelease
 */
function settings(source, mayRelease) {
  const seconds = source.interval_seconds;
  // The actor of a SCIM request is the account of its token. Its source is named after the domain.
  const changes = source.kind === 'scim' ? { object: source.name.replace('scim:', '') } : { actor: `sync ${source.name}` };
  return card(t('Source'), body(
    facts([
      [t('Kind'), source.kind.toUpperCase()],
      source.domains.length && [t('Domains'), source.domains.join(', ')],
      typeof seconds === 'number' && [t('Runs'), seconds ? t('Every {seconds} seconds', { seconds: number(seconds) }) : t('Only on command')],
      source.last_success && [t('Last in sync'), time(source.last_success)],
    ]),
    h('div', { class: 'row' },
      h('a', { class: 'button', href: href(['audit'], changes) }, t('Show its changes')),
      mayRelease && button(t('Release an account'), release),
      mayRelease && source.kind === 'ldap' && button(t('Release all accounts'), () => forget(source), 'danger'))));
}

function release() {
  const text = t('The account stays as it is. The next entry with its address adopts it, with all its mail.');
  dialog({
    title: t('Release an account'),
    content: [h('p', {}, text), field(t('Address'), h('input', { name: 'address', required: true, autocomplete: 'off' }))],
    label: t('Release from the source'),
    submit: async ({ address }) => {
      await call('DELETE /accounts/{address}/source', { path: { address } });
      notice(t('Released.'));
      reloadPage();
    },
  });
}

/** @param {Source} source */
function forget({ name }) {
  confirm({
    title: t('Release all accounts'),
    text: t('Accounts and groups stay as they are. If the source is still configured, it adopts them again by address, also those of users who have left.'),
    label: t('Release from the source'),
    word: name,
    submit: async () => {
      await call('DELETE /sync/sources/{source}', { path: { source: name } });
      location.hash = href(['directory']);
    },
  });
}

/** @param {Source} source */
async function preview({ name }) {
  const { plan, problems, needs_approval: needsApproval } = await follow('GET /sync/sources/{source}/preview', { path: { source: name } });
  const below = needsApproval ? t('Nothing is changed. A run would wait for your approval.') : t('Nothing is changed. This is what a run would do now.');
  return [
    head(t('Preview'), { crumb: [name, href(['directory', name])], below }),
    plan.totals.length > 0 && card(undefined, body(totals(plan))),
    stepList(plan),
    problems.length > 0 && problemList(problems, problems.length),
  ];
}
