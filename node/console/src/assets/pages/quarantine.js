// @ts-check
// The messages in a domain's quarantine: look at one, release it, or delete it.

import { call, follow } from '../client.js';
import { confirm, dialog } from '../forms.js';
import { t } from '../i18n.js';
import { facts, head } from '../layout.js';
import { junkReason } from '../trace/replies.js';
import { attempt, button } from '../ui.js';
import { withheld } from '../withheld.js';

/** @typedef {Schema<'WithheldView'>} Withheld */

/** @param {Visit} visit */
export async function show({ session }) {
  const messages = await withheld({
    title: t('Messages'),
    empty: t('The quarantine is empty.'),
    load: (name, query) => call('GET /domains/{name}/quarantine', { path: { name }, query }),
    release: { label: t('Release'), run: ({ id, domain }) => follow('POST /quarantine/{id}/release', { path: { id }, body: { domain } }) },
    explain: junkReason,
    buttons: (item, reload) => [
      session.role.mail_access && button(t('Show'), () => attempt(() => preview(item)), 'plain'),
      session.may_destroy_mail && button(t('Delete'), () => askToDelete(item, reload), 'plain danger'),
    ],
    actions: session.may_destroy_mail ? [{ label: t('Delete'), text: t('Their senders get no report.'), isFinal: true, run: remove }] : [],
  });
  return [head(t('Quarantine'), { below: t('Recipients see these messages only after you release them.') }), messages];
}

/** @param {Withheld} item */
async function preview({ id }) {
  const message = await call('GET /quarantine/{id}', { path: { id } });
  dialog({ title: id, content: facts([[t('Sender'), message.from], [t('Subject'), message.subject], [t('Text'), message.preview]]) });
}

/** @param {Withheld} item */
function remove({ id, domain }) {
  return call('DELETE /domains/{name}/quarantine/{id}', { path: { name: domain, id } });
}

/**
 * @param {Withheld} item
 * @param {() => void} done
 */
function askToDelete(item, done) {
  const submit = () => remove(item).then(done);
  confirm({ title: t('Delete the message?'), text: t('Its sender gets no report.'), label: t('Delete'), submit });
}
