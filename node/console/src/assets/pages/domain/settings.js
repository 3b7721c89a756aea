// @ts-check
// The general settings of a domain, and those for keeping and deleting its mail.

import { languageOptions, t } from '../../i18n.js';
import { furtherSettings } from '../../setting_fields.js';
import { settingsForm } from './settings_form.js';

/** The settings that other tabs show. */
const ELSEWHERE = [
  'display_name', 'trash_days', 'age_limits', 'journal', 'relay_to', 'any_recipient', 'new_accounts_on_old_server',
  'new_accounts_here', 'rules',
  'junk_score', 'quarantine_score', 'quarantine_days', 'hold_executables', 'quarantine_digest', 'digest_language', 'dmarc_fail',
  'own_domain_unauthenticated', 'listed_clients', 'phishing_checks', 'mark_external',
];

/**
 * Returns the form of the general settings. It ends with those for which no page has a place.
 * @param {Schema<'DomainView'>} domain
 * @param {Visit['session']} session
 */
export async function generalSettings(domain, session) {
  /** @type {Parameters<typeof settingsForm>[2]} */
  const sections = [
    [t('Incoming mail'), [
      { name: 'enabled', label: t('Accepts mail and logins') },
      { name: 'subdomains', label: t('Also receives the mail of its subdomains') },
      { name: 'catch_all', label: t('Catch-all address'), input: { placeholder: t('none: it is refused') } },
      { name: 'contact', label: t('Mail to postmaster goes to') },
      { name: 'mta_sts', label: t('TLS from other servers (MTA-STS)'),
        options: [['', t('Default')], ['testing', t('Test')], ['enforce', t('Require')]] },
    ]],
    [t('Accounts'), [
      { name: 'quota_octets', label: t('Quota'), hint: t('For all accounts together. Empty: no limit') },
      { name: 'company', label: t('Company'), input: { maxlength: 63 },
        hint: t('Domains with the same name here share their address book, rooms and busy times') },
      { name: 'language', label: t('Language of digests, invitations and notices'), options: [['', t('none')], ...languageOptions()],
        hint: domain.digest_language === 'zh' ? t('Without one, digests are in Chinese') : undefined },
      { name: 'personal_aliases', label: t('Aliases that each user may create'), input: { max: 200 } },
      { name: 'external_forwarding', label: t('Users may forward their mail to other domains') },
    ]],
    [t('Logins'), [
      { name: 'needs_second_factor', label: t('All accounts need a second factor') },
      { name: 'password_reset', label: t('Users may reset a forgotten password'),
        hint: t('With a link to their recovery address. Not for administrators, or accounts of a directory or single sign-on') },
      { name: 'login_networks', label: t('Logins only from these networks'),
        hint: t('One on each line, as in 192.0.2.0/24. Empty: from everywhere') },
    ]],
    [t('Outgoing mail'), [
      { name: 'footer', label: t('Footer of outgoing mail'), hint: t('Not added to signed or encrypted mail') },
    ]],
  ];
  const further = await furtherSettings('domain', [...ELSEWHERE, ...sections.flatMap(([, settings]) => settings.map(({ name }) => name))]);
  if (further.length) sections.push([t('Further settings'), further]);
  return settingsForm(domain, session, sections);
}

/**
 * @param {Schema<'DomainView'>} domain
 * @param {Visit['session']} session
 */
export function retentionSettings(domain, session) {
  return settingsForm(domain, session, [
    [t('Deletion of old mail'), [
      { name: 'trash_days', label: t('Days in Junk and Trash'), input: { min: 1, max: 3650, placeholder: t('No limit') } },
      { name: 'age_limits', label: t('Age limits of folders'),
        hint: t('One on each line, as in Lists/*=90. Messages older than so many days are deleted') },
    ]],
    [t('Journal'), [
      { name: 'journal', label: t('Journal address'), hint: t('It gets a copy of all mail from and to the accounts') },
    ]],
  ]);
}
