// Where an account is logged in: sessions in browsers, and recent logins of mail programs.

import { call } from './client.js';
import { fill, h } from './dom.js';
import { time } from './format.js';
import { t } from './i18n.js';
import { confirm } from './forms.js';
import { attempt, badge, button, card, cardTitle, changed, notice, pages, table } from './ui.js';

const PROTOCOLS = { imap: 'IMAP', pop3: 'POP3', smtp: 'SMTP', managesieve: 'ManageSieve', jmap: 'JMAP', dav: 'CalDAV/CardDAV' };
// The first match wins. The order matters because a User-Agent contains several names: Edge also sends
// "Chrome", Chrome also sends "Safari", and Android also sends "Linux".
const BROWSERS = [['Edg', 'Edge'], ['Firefox', 'Firefox'], ['FxiOS', 'Firefox'], ['Chrome', 'Chrome'], ['CriOS', 'Chrome'], ['Safari', 'Safari']];
const SYSTEMS = [['Android', 'Android'], ['iPhone', 'iPhone'], ['iPad', 'iPad'], ['Windows', 'Windows'], ['Macintosh', 'Mac'], ['Linux', 'Linux']];

function browserName(client) {
  const names = [BROWSERS, SYSTEMS].map((known) => known.find(([word]) => client.includes(word))?.[1]).filter(Boolean);
  return names.join(', ') || client || t('Unknown');
}

function credential({ credential: kind, app_password_name: name }) {
  if (kind === 'app_password') return name ? t('App password {name}', { name }) : t('A deleted app password');
  if (kind === 'temporary_password') return badge(t('Temporary password of an administrator'), 'warn');
  return kind === 'token' ? t('Single sign-on') : t('Password');
}

/** A card with the sessions and logins of an account. */
export function devices(address) {
  const path = { address };
  const load = async () => {
    const both = await Promise.all([call('GET /accounts/{address}/sessions', { path }), call('GET /accounts/{address}/logins', { path })]);
    return { items: both.flatMap((page) => page.items) };
  };
  const action = (one) => (one.current ? badge(t('This browser'), 'good') : one.id && button(t('End'), () => end(one), 'plain danger'));
  const list = () => pages({
    load,
    show: (items) => table([
      [t('Program'), (one) => (one.id ? h('span', { class: 'break', title: one.client }, browserName(one.client)) : PROTOCOLS[one.protocol] ?? one.protocol)],
      [t('IP address'), (one) => h('span', { class: 'break' }, one.source ?? t('Unknown'))],
      [t('Last login'), (one) => time(one.at ?? one.created)],
      [t('Logged in with'), credential],
      ['', action, 'actions'],
    ], items, t('Devices and sessions')),
    empty: t('No logins in the last 30 days.'),
  });
  const content = h('div', {}, list());
  const end = ({ id }) => attempt(async () => {
    await call('DELETE /accounts/{address}/sessions/{id}', { path: { address, id } });
    notice(t('The session has ended.'));
    fill(content, list());
  });
  const endAll = () => confirm({
    title: t('Disconnect all devices?'),
    text: t('Other browsers are logged out. Mail programs that know a valid password connect again: to keep one out, delete its app password or change the password.'),
    label: t('Disconnect'),
    submit: async () => {
      changed(t('All other sessions have ended.'), await call('DELETE /accounts/{address}/sessions', { path }));
      fill(content, list());
    },
  });
  return card(cardTitle(t('Devices and sessions'), button(t('Disconnect all'), endAll, 'plain danger')), content);
}
