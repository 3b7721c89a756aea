// @ts-check
// The page of all accounts, and of the deleted ones.

import { domainOf } from '../address_fields.js';
import { h } from '../dom.js';
import { t } from '../i18n.js';
import { head, tabs } from '../layout.js';
import { href, place } from '../location.js';
import { attempt, button } from '../ui.js';
import { createAccount } from './accounts/create.js';
import { deletedAccounts } from './accounts/deleted.js';
import { accountList } from './accounts/list.js';

/** @param {Visit} visit */
export async function show(visit) {
  const { session } = visit;
  const create = () => attempt(() => createAccount(session, place().query.domain || domainOf(session.address)));
  const imports = session.role.mail_access && h('a', { class: 'button', href: href(['import']) }, t('Import'));
  const actions = [imports, button(t('Create an account'), create, 'primary')];
  return [
    head(t('Accounts'), { actions }),
    await tabs([
      { name: 'all', title: t('All accounts'), show: () => accountList(visit) },
      { name: 'deleted', title: t('Deleted accounts'), show: () => deletedAccounts(visit) },
    ]),
  ];
}
