// @ts-check
// One domain, in tabs. A domain alias has only its DNS records.

import { call, follow } from '../client.js';
import { h } from '../dom.js';
import { date } from '../format.js';
import { confirm } from '../forms.js';
import { t } from '../i18n.js';
import { head, tabs } from '../layout.js';
import { href } from '../location.js';
import { readable } from '../names.js';
import { isServerAdmin } from '../session.js';
import { badge, button, changed } from '../ui.js';
import { appearance } from './domain/appearance.js';
import { dnsRecords } from './domain/dns.js';
import { keys } from './domain/keys.js';
import { move } from './domain/move.js';
import { names } from './domain/names.js';
import { relay } from './domain/relay.js';
import { scripts } from './domain/scripts.js';
import { generalSettings, retentionSettings } from './domain/settings.js';
import { spam } from './domain/spam.js';

/** @param {Visit} visit */
export async function show(visit) {
  const { session, parts } = visit;
  const domain = await call('GET /domains/{name}', { path: { name: parts[0] } });
  const { name } = domain;
  if (readable(name) !== readable(parts[0].toLowerCase())) {
    const below = t('Alias of {domain}', { domain: readable(name) });
    return [
      head(readable(parts[0]), { crumb: [readable(name), href(['domains', name], { tab: 'names' })], below }),
      await dnsRecords(parts[0], session),
    ];
  }
  const below = h('div', { class: 'row small muted' },
    domain.enabled ? badge(t('Active'), 'good') : badge(t('Disabled'), 'warn'), domain.relay_to && badge(t('Relay domain')),
    h('span', {}, t('created {date}', { date: date(domain.created) })));
  const links = [['accounts', t('Accounts')], ['aliases', t('Aliases')], ['groups', t('Groups')]];
  const actions = [
    links.map(([page, text]) => h('a', { class: 'button', href: href([page], { domain: name }) }, text)),
    isServerAdmin(session) && session.role.mail_access && button(t('Delete'), () => deleteDomain(name), 'danger'),
  ];
  return [
    head(readable(name), { crumb: [t('Domains'), '#/domains'], below, actions }),
    await tabs([
      { name: 'dns', title: 'DNS', show: () => dnsRecords(name, session) },
      { name: 'keys', title: t('DKIM keys'), show: () => keys(name) },
      { name: 'names', title: t('Domain aliases'), show: () => names(name, session) },
      { name: 'settings', title: t('Settings'), show: () => generalSettings(domain, session) },
      { name: 'appearance', title: t('Name and logo'), show: () => appearance(domain, session) },
      { name: 'spam', title: t('Spam'), show: () => spam(domain, session) },
      { name: 'retention', title: t('Retention'), show: () => retentionSettings(domain, session) },
      { name: 'scripts', title: t('Scripts'), show: () => scripts(name, session) },
      { name: 'relay', title: t('Relay'), show: () => relay(domain, session) },
      { name: 'move', title: t('Move in'), show: () => move(domain, visit) },
    ]),
  ];
}

/** @param {string} name */
function deleteDomain(name) {
  confirm({
    title: t('Delete {name}?', { name: readable(name) }),
    text: t('The domain is deleted with all its accounts and their mail. It can be restored for 14 days, but without their roles, app passwords, API tokens, webhooks and scheduled messages.'),
    label: t('Delete the domain'),
    word: readable(name),
    submit: async () => {
      const result = await follow('DELETE /domains/{name}', { path: { name }, query: { accounts: true } });
      changed(t('{name} is deleted.', { name: readable(name) }), result);
      location.hash = '#/domains';
    },
  });
}
