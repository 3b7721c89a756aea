// Settings for phones and mail programs, with the profile for Apple's devices.

import { call } from './client.js';
import { fill, h } from './dom.js';
import { t } from './i18n.js';
import { card, qrCode } from './ui.js';

/** A card that says how to set up a device for the account. */
export function clientSetup(address) {
  const content = h('div', { class: 'body stack', 'aria-busy': 'true' });
  const show = (setup) => {
    const server = (port) => h('dd', {}, t('{host}, port {port}, SSL/TLS', { host: setup.host_name, port }));
    const href = setup.profile_url ?? `data:application/x-apple-aspen-config;base64,${setup.profile}`;
    fill(content,
      h('dl', { class: 'facts' },
        h('dt', {}, t('Incoming (IMAP)')), server(setup.imaps_port),
        h('dt', {}, t('Outgoing (SMTP)')), server(setup.submissions_port),
        setup.calendars_url && [h('dt', {}, t('Calendars and contacts')), h('dd', { class: 'break' }, setup.calendars_url)],
        h('dt', {}, t('User name')), h('dd', {}, setup.login)),
      h('p', {}, setup.profile_image
        ? t('On an iPhone or iPad, scan the code with the camera, then install the profile in Settings. On a Mac, download it.')
        : t('On an iPhone, iPad or Mac, open the profile, then install it in Settings.')),
      h('div', { class: 'row' },
        setup.profile_image && qrCode(setup.profile_image),
        h('a', { class: 'button', href, download: 'email.mobileconfig' }, t('Download the profile'))),
      h('p', { class: 'muted small' },
        t('The profile contains no password. When the device asks for one, preferably enter an app password.'),
        !setup.profile_signed && ` ${t('The device warns that the profile is not signed.')}`));
  };
  call('GET /accounts/{address}/client-setup', { path: { address } }).then(show).catch((error) => fill(content, h('p', {}, error.message)))
    .finally(() => content.removeAttribute('aria-busy'));
  return card(t('Set up a phone or mail program'), content);
}
