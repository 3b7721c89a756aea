// @ts-check
// The messages in a domain's quarantine: look at one, release it, or delete it.

import { get, path, remove } from '../api.js';
import { h } from '../dom.js';
import { t } from '../i18n.js';
import { attempt, button, confirm, dialog, head } from '../ui.js';
import { domainNames, releaseButton, withheld } from '../withheld.js';

/** @typedef {import('../withheld.js').Withheld} Withheld */

/** @param {{session: {role: {mail_access: boolean}}, query: Record<string, string>}} page */
export async function show({ session, query }) {
  /** @type {(item: Withheld, reload: () => void) => unknown} */
  const actions = (item, reload) => [
    session.role.mail_access && button(t('Show'), () => attempt(() => preview(item)), 'plain'),
    releaseButton(t('Release'), path(['quarantine', item.id, 'release']), { domain: item.domain }, reload),
    button(t('Delete'), () => drop(item, reload), 'plain danger'),
  ];
  const [list] = withheld({ names: await domainNames(), chosen: query.domain, list: 'quarantine', title: t('Messages'), empty: t('The quarantine is empty.'), actions });
  const heading = { below: h('p', { class: 'muted' }, t('Recipients see these messages only after you release them.')), actions: [] };
  return [head(t('Quarantine'), heading), list];
}

/** @param {Withheld} item */
async function preview({ id }) {
  const message = await get(path(['quarantine', id]));
  const facts = [[t('Sender'), message.from], [t('Subject'), message.subject], [t('Text'), message.preview]];
  const content = h('dl', { class: 'facts' }, facts.map(([name, value]) => [h('dt', {}, name), h('dd', { class: 'break' }, value)]));
  dialog({ title: id, content, submit: async () => {}, label: t('Done'), kind: 'primary', isResult: true });
}

/**
 * @param {Withheld} item
 * @param {() => void} done
 */
function drop({ id, domain }, done) {
  confirm({
    title: t('Delete the message?'),
    text: t('Its sender gets no report.'),
    label: t('Delete'),
    word: undefined,
    submit: async () => {
      await remove(path(['domains', domain, 'quarantine', id]));
      done();
    },
  });
}
