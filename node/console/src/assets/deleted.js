// The deleted messages and folders of an account that can be restored.

import { call } from './client.js';
import { fill, h } from './dom.js';
import { ago, number } from './format.js';
import { t } from './i18n.js';
import { attempt, button, card, cardTitle, notice, pages, table } from './ui.js';

/** A card that lists the folders with deleted messages, or the deleted messages of one folder. */
export function deletedMail(address) {
  const element = h('div');
  const restore = (folder, uids, then) => attempt(async () => {
    let [count, after] = [0, undefined];
    do {
      const done = await call('POST /accounts/{address}/deleted/{mailbox}/restore', { path: { address, mailbox: folder.id }, body: { uids, after } });
      [count, after] = [count + done.restored, done.next];
    } while (after);
    notice(t('Restored to {name}: {count}', { name: folder.name, count: number(count) }));
    then();
  });
  const folders = () => fill(element, card(t('Deleted mail'), pages({
    load: () => call('GET /accounts/{address}/deleted', { path: { address } }),
    show: (items) => table([
      [t('Folder'), (one) => [one.name, one.mailbox_deleted && h('span', { class: 'sub' }, t('The folder was deleted'))]],
      [t('Messages'), (one) => number(one.messages), 'number'],
      [t('Deleted'), (one) => ago(one.at)],
      ['', (one) => [button(t('Show'), () => messages(one), 'plain'), button(t('Restore all'), () => restore(one, undefined, folders), 'plain')], 'actions'],
    ], items, t('Deleted mail')),
    empty: t('Messages and folders that you delete can be restored here for 14 days.'),
  })));
  const messages = (folder) => fill(element, card(cardTitle(t('Deleted from {name}', { name: folder.name }), button(t('All folders'), folders, 'plain')), pages({
    load: (after) => call('GET /accounts/{address}/deleted/{mailbox}', { path: { address, mailbox: folder.id }, query: { after } }),
    show: (items) => table([
      [t('Subject'), (one) => [one.subject || t('none'), h('span', { class: 'sub' }, one.from)], 'break'],
      [t('Deleted'), (one) => ago(one.at)],
      ['', (one) => button(t('Restore'), () => restore(folder, [one.uid], () => messages(folder)), 'plain'), 'actions'],
    ], items, t('Deleted mail')),
    empty: t('All messages are restored.'),
  })));
  folders();
  return element;
}
