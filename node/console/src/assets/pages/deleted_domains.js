// @ts-check
// The deleted domains that can still be restored.

import { call, follow } from '../client.js';
import { time } from '../format.js';
import { confirm } from '../forms.js';
import { t } from '../i18n.js';
import { href } from '../location.js';
import { readable } from '../names.js';
import { pagedList } from '../paged_list.js';
import { attempt, button, changed } from '../ui.js';

/** @typedef {Schema<'DeletedDomainView'>} Deleted */

/** @param {Deleted} domain */
async function restore({ name }) {
  const result = await call('POST /deleted-domains/{name}/restore', { path: { name } });
  changed(t('{name} is restored. Its accounts need new roles, app passwords and API tokens.', { name: readable(name) }), result);
  location.hash = href(['domains', name]);
}

/**
 * Returns the list, unless it is empty.
 * @param {Visit['session']} session
 */
export async function deletedDomains(session) {
  if (!(await call('GET /deleted-domains', { query: { limit: 1 } })).items.length) return undefined;
  const purge = (/** @type {Deleted} */ { name }) => confirm({
    title: t('Delete {name} permanently?', { name: readable(name) }),
    text: t('The mail is erased. Only a backup can bring it back.'),
    label: t('Delete permanently'),
    word: readable(name),
    submit: async () => {
      changed(t('{name} is deleted.', { name: readable(name) }), await follow('DELETE /deleted-domains/{name}', { path: { name } }));
      domains.reload();
    },
  });
  /** @type {(import('../list.js').Column<Deleted> | false)[]} */
  const columns = [
    { title: t('Domain'), value: ({ name }) => readable(name) },
    { title: t('Kept until'), kind: 'named', value: ({ expires }) => new Date(expires).toISOString(), cell: ({ expires }) => time(expires) },
    Boolean(session.role.mail_access) && { title: '', kind: 'actions', cell: (domain) => [
      button(t('Restore'), () => attempt(() => restore(domain)), 'plain'), button(t('Delete permanently'), () => purge(domain), 'plain danger'),
    ] },
  ];
  const domains = pagedList(({ after, limit }) => call('GET /deleted-domains', { query: { after, limit } }), {
    title: t('Deleted domains'),
    columns,
    isCompact: true,
    empty: t('No domain was deleted in the last 14 days.'),
  });
  return domains;
}
