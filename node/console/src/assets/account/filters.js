// @ts-check
// Shows the pages of the folder `shared` in the console. Other modules import them from here.

import { all, call } from '../client.js';
import { h } from '../dom.js';
import { date, number, size } from '../format.js';
import { confirm, dialog, form } from '../forms.js';
import { t } from '../i18n.js';
import { list } from '../list.js';
import { reloadPage } from '../location.js';
import { host, setHost } from '../shared/host.js';
import { paused } from '../shared/paused.js';
import { attempt, badge, button, card, cardTitle, changed, checkbox, field } from '../ui.js';

export { absence, forwarding, noteState } from '../shared/absence.js';
export { RuleList } from '../shared/rule_list.js';
export { rulesCard } from '../shared/rules.js';
export { senders } from '../shared/senders.js';

/**
 * Returns the names of an account's folders. Only the account itself may list them.
 * @param {string} address
 */
export async function ownFolders(address) {
  return (await all('GET /accounts/{address}/mailboxes', { path: { address } })).map((folder) => folder.name);
}

/**
 * Returns the tab with what is paused in an account, if anything is.
 * @param {string} address
 * @param {boolean} isOwn
 */
export async function pausedTab(address, isOwn) {
  return (await host.paused(address)).length > 0 && { name: 'paused', title: t('Paused'), show: () => paused(address, isOwn) };
}

setHost({
  changeFilter: (address, body, unchanged) => call('PATCH /accounts/{address}/filter', { path: { address }, body, unchanged }),
  senders: (address) => call('GET /accounts/{address}/senders', { path: { address } }),
  changeSenders: (address, body) => call('PATCH /accounts/{address}/senders', { path: { address }, body }),
  paused: (address) => all('GET /accounts/{address}/paused', { path: { address } }),
  decidePaused: (address, body) => call('POST /accounts/{address}/paused', { path: { address }, body }),

  t,
  number,
  size,
  date,
  dayOf: (time) => new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 10),
  midnight: (day, days) => {
    const start = new Date(`${day}T00:00`);
    return start.setDate(start.getDate() + days);
  },

  field,
  dayField: (label, name, value, hint) => field(label, h('input', { name, type: 'date', value }), hint),
  checkbox,
  button,
  badge,
  card: (title, action, content) => card(cardTitle(title, action), content),
  table: list,
  form: (options) => form({ ...options, class: 'body readable' }),
  dialog,
  confirm,
  attempt,
  changed,
  reloadPage,
});
