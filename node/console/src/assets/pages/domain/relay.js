// @ts-check
// The server to which a domain relays its mail, and the recipients there.

import { call } from '../../client.js';
import { h } from '../../dom.js';
import { number } from '../../format.js';
import { confirm, dialog, words } from '../../forms.js';
import { t } from '../../i18n.js';
import { list } from '../../list.js';
import { readable } from '../../names.js';
import { button, changed, field, notice } from '../../ui.js';
import { settingsForm } from './settings_form.js';

/** The most recipients that one request may add. */
const BATCH = 500;

/**
 * @param {Schema<'DomainView'>} domain
 * @param {Visit['session']} session
 */
export async function relay(domain, session) {
  return [
    await settingsForm(domain, session, [[t('Mailboxes on another server'), [
      { name: 'relay_to', label: t('Relay the mail to'), hint: t('HOST or HOST:PORT. Empty: the mailboxes are here') },
      { name: 'any_recipient', label: t('Accept mail for every address, not only for the listed recipients') },
      { name: 'new_accounts_on_old_server', label: t('New accounts start on the old server'),
        hint: t('Their mail is relayed until you switch them. Otherwise that holds only for addresses that are relayed') },
      { name: 'new_accounts_here', label: t('New accounts take over relayed mail at once') },
    ]]]),
    domain.relay_to && recipients(domain.name, session.role.mail_access !== false),
  ];
}

/**
 * @param {string} name
 * @param {boolean} mayChange
 */
function recipients(name, mayChange) {
  const path = { name };
  const add = () => dialog({
    title: t('Add recipients'),
    content: field(t('Addresses'), h('textarea', { name: 'add', required: true }), t('One address on each line')),
    submit: async (given) => {
      const addresses = words(given.add).map((one) => (one.includes('@') ? one : `${one}@${name}`));
      let count = 0;
      for (let first = 0; first < addresses.length; first += BATCH) {
        count += (await call('PATCH /domains/{name}/recipients', { path, body: { add: addresses.slice(first, first + BATCH) } })).added;
      }
      notice(t('Recipients added: {count}', { count: number(count) }));
      element.reload();
    },
    label: t('Add'),
  });
  const remove = (/** @type {string} */ address) => confirm({
    title: t('Delete {name}?', { name: readable(address) }),
    text: t('Mail to this address is refused from now on.'),
    label: t('Delete'),
    submit: async () => {
      const reply = await call('PATCH /domains/{name}/recipients', { path, body: { remove: [address] } });
      changed(t('{name} is deleted.', { name: readable(address) }), reply);
      element.reload();
    },
  });
  const element = list({
    title: t('Recipients'),
    load: (_, query) => call('GET /domains/{name}/recipients', { path, query }),
    columns: [
      { title: t('Address'), value: readable },
      mayChange && { title: '', kind: 'actions', cell: (address) => button(t('Delete'), () => remove(address), 'plain danger') },
    ],
    buttons: mayChange && button(t('Add recipients'), add, 'primary'),
    empty: t('No recipients are listed yet.'),
  });
  return element;
}
