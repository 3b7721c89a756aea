// @ts-check
// The page of the account that has logged in.

import { addresses } from '../account/addresses.js';
import { calendars } from '../account/calendars.js';
import { absence, forwarding, noteState, ownFolders, pausedTab, rulesCard, senders } from '../account/filters.js';
import { ownPassword } from '../account/own_password.js';
import { firstPage, ownQuarantine, quarantineHint } from '../account/quarantine.js';
import { recoveryAddress } from '../account/recovery.js';
import { scripts } from '../account/scripts.js';
import { sharing } from '../account/sharing.js';
import { spamFilter } from '../account/spam_filter.js';
import { folders, storageTiles } from '../account/storage.js';
import { tasks } from '../account/tasks.js';
import { tokens } from '../account/tokens.js';
import { transfer } from '../account/transfer.js';
import { appPasswords } from '../app_passwords.js';
import { changesByOthers } from '../audit/changes.js';
import { call } from '../client.js';
import { clientSetup } from '../client_setup.js';
import { deletedMail } from '../deleted.js';
import { devices } from '../devices.js';
import { fill, h } from '../dom.js';
import { t } from '../i18n.js';
import { head, tabs, tile } from '../layout.js';
import { href } from '../location.js';
import { readable } from '../names.js';
import { secondFactor } from '../second_factor.js';
import { isAdmin } from '../session.js';
import { messages } from '../trace/messages.js';
import { choice } from '../ui.js';

/** @param {string} address */
const filterOf = (address) => call('GET /accounts/{address}/filter', { path: { address } });

/** @param {Visit} visit */
export async function show({ session }) {
  const { address } = session;
  const [account, quarantine, paused] = await Promise.all([call('GET /accounts/{address}', { path: { address } }), firstPage(address), pausedTab(address, true)]);
  const rules = async () => {
    const filter = await filterOf(address);
    return [rulesCard(account, filter, () => ownFolders(address)), scripts(address, filter)];
  };
  return [
    head(t('My account'), { below: [account.name, readable(address)].filter(Boolean).join(' · ') }),
    await tabs([
      { name: 'overview', title: t('Overview'), show: async () => [quarantineHint(quarantine), await overview(account)] },
      paused,
      quarantine && { name: 'quarantine', title: t('Quarantine'), show: () => ownQuarantine(address, quarantine) },
      { name: 'security', title: t('Security'), show: () => security(account, session) },
      { name: 'programs', title: t('Mail programs'), show: () => clientSetup(address) },
      { name: 'absence', title: t('Out of office'), show: async () => absence(account, await filterOf(address)) },
      { name: 'rules', title: t('Rules'), show: rules },
      { name: 'forwarding', title: t('Forwarding'), show: async () => forwarding(account, await filterOf(address)) },
      { name: 'senders', title: t('Senders'), show: async () => [senders(address), await spamFilter(address, true, true)] },
      { name: 'sharing', title: t('Sharing'), show: () => sharing(account, true) },
      { name: 'calendars', title: t('Calendars'), show: () => calendars(address, true) },
      { name: 'addresses', title: t('Addresses'), show: () => addresses(address, true) },
      { name: 'transfer', title: t('Import and export'), show: () => transfer(address, session) },
      { name: 'deleted', title: t('Deleted mail'), show: () => deletedMail(address) },
    ]),
  ];
}

/** @param {Schema<'AccountDetails'>} account */
async function overview(account) {
  const filter = await filterOf(account.address);
  const note = noteState(account, filter);
  const targets = [...filter.forwarding.to, ...account.forward];
  /** @type {(label: string, tab: string, isOn: boolean, below: string, value?: string) => HTMLElement} */
  const state = (label, tab, isOn, below, value = isOn ? t('On') : t('Off')) =>
    tile({ label, value, below: isOn && h('span', { class: 'break' }, below), link: href(['mine'], { tab }) });
  return [
    await tasks(note.isOn),
    storageTiles(account, [
      state(t('Out of office'), 'absence', note.isOn, filter.note.subject, note.label),
      state(t('Forwarding'), 'forwarding', targets.length > 0, targets.join(', ')),
    ]),
    folders(account.address),
    ownMail(account.address),
  ];
}

/**
 * @param {Schema<'AccountDetails'>} account
 * @param {Visit['session']} session
 */
async function security(account, session) {
  const { address } = account;
  return [
    !!session.provider && h('p', { class: 'message' }, t('Logins at your identity provider use its password and second factor, not those below.')),
    h('div', { class: 'columns' }, h('div', { class: 'stack' }, ownPassword(account), await recoveryAddress(address, true)),
      h('div', { class: 'stack' }, secondFactor(address, true), appPasswords(address, true))),
    isAdmin(session) && tokens(address, session),
    devices(address),
    changesByOthers(address),
  ];
}

/**
 * The trace of the account's own mail.
 * @param {string} address
 */
function ownMail(address) {
  const results = h('div');
  const direction = choice('direction', [['recipient', t('Received')], ['sender', t('Sent')]]);
  direction.setAttribute('aria-label', t('My mail'));
  const list = () => fill(results, messages({ [direction.value]: address }));
  direction.addEventListener('change', list);
  list();
  return h('section', { class: 'stack' }, h('div', { class: 'row' }, h('h2', {}, t('My mail')), h('div', {}, direction)), results);
}
