// App passwords: further passwords of an account, each for one program.

import { call } from './client.js';
import { confirmationFields } from './confirmation.js';
import { fill, h } from './dom.js';
import { ago, date } from './format.js';
import { t } from './i18n.js';
import { confirm, dialog, showSecret } from './forms.js';
import { attempt, badge, button, card, cardTitle, changed, checkbox, choice, field, pages, table } from './ui.js';

const PROTOCOLS = { imap: 'IMAP', pop3: 'POP3', smtp: 'SMTP', managesieve: 'ManageSieve', jmap: 'JMAP', dav: 'CalDAV/CardDAV' };

/** The protocols and the expiry date of a password. */
function scope({ protocols, expires }) {
  const names = protocols ? protocols.map((name) => PROTOCOLS[name] ?? name).join(', ') : t('All protocols');
  if (!expires) return names;
  return [names, h('span', { class: 'sub' }, expires <= Date.now() ? badge(t('Expired'), 'bad') : t('until {date}', { date: date(expires) }))];
}

/** The fields of a new password. */
function newPassword() {
  const uses = { imap: t('read mail'), pop3: t('download mail'), smtp: t('send mail'), managesieve: t('change rules'), jmap: t('read and send mail'), dav: t('use calendars and contacts') };
  const times = [30, 90, 365].map((days) => [days, t('After {days} days', { days })]);
  return [
    field(t('Name'), h('input', { name: 'name', required: true, placeholder: t('My phone') })),
    h('div', { role: 'group', 'aria-label': t('Works for') }, Object.entries(PROTOCOLS).map(([key, name]) => checkbox(`${name}: ${uses[key]}`, key, true))),
    field(t('Expires'), choice('days', [['', t('No limit')], ...times])),
  ];
}

/** A card with the app passwords of an account. Only the account itself can create them. */
export function appPasswords(address, isOwn, mayDelete = true) {
  const list = () => pages({
    load: () => call('GET /accounts/{address}/app-passwords', { path: { address } }),
    show: (items) => table([
      [t('Name'), (one) => [one.name, h('span', { class: 'sub' }, t('created {date}', { date: date(one.created) }))]],
      [t('Works for'), scope],
      [t('Last use'), (one) => (one.last_used ? ago(one.last_used) : t('never'))],
      ['', (one) => mayDelete && button(t('Delete'), () => drop(one), 'plain danger'), 'actions'],
    ], items, t('App passwords')),
    empty: t('Give each phone or program its own password, so that you can revoke it separately.'),
  });
  const content = h('div', {}, list());
  const drop = ({ id, name }) => confirm({
    title: t('Delete {name}?', { name }),
    text: t('The program can no longer log in. Other programs reconnect automatically.'),
    label: t('Delete'),
    submit: async () => {
      changed(t('{name} is deleted.', { name }), await call('DELETE /accounts/{address}/app-passwords/{id}', { path: { address, id } }));
      fill(content, list());
    },
  });
  const create = () => attempt(async () => dialog({
    title: t('Create an app password'),
    content: [newPassword(), await confirmationFields(address)],
    submit: async ({ name, days, password, code, ...chosen }) => {
      const all = Object.keys(PROTOCOLS);
      const protocols = all.filter((key) => chosen[key]);
      if (!protocols.length) throw new Error(t('Choose at least one protocol.'));
      const limits = { protocols: protocols.length < all.length ? protocols : undefined, days: days ? Number(days) : undefined };
      const made = await call('POST /accounts/{address}/app-passwords', { path: { address }, body: { name, password, code, ...limits } });
      fill(content, list());
      showSecret(name, t('Enter this password in the program. It is not shown again.'), made.password);
    },
    label: t('Create'),
  }));
  return card(cardTitle(t('App passwords'), isOwn && button(t('Create'), create, 'plain')), content);
}
