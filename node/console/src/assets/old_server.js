// @ts-check
// What a new address in a relay domain does to the mail that the old server has got so far.

import { domainOf, typedAddress } from './address_fields.js';
import { call, unless } from './client.js';
import { fill, h } from './dom.js';
import { t } from './i18n.js';
import { checkbox } from './ui.js';

/**
 * Returns the domain of an address if it has an old server, and whether mail to the address goes there.
 * @param {string} address
 */
async function relayOf(address) {
  const domain = await unless(call('GET /domains/{name}', { path: { name: domainOf(address) } }), 400, 403, 404);
  if (!domain?.relay_to) return undefined;
  const found = await unless(call('GET /resolve/{address}', { path: { address } }), 400, 403, 404);
  const localPart = (/** @type {string} */ text) => text.slice(0, text.lastIndexOf('@')).toLowerCase();
  const isRelayed = found?.forwards.length === 1 && domainOf(found.forwards[0]) === domain.name && localPart(found.forwards[0]) === localPart(address);
  return { domain, isRelayed };
}

/**
 * The part of a form that warns if the address in an `addressField` would take over relayed mail. For an account it
 * also offers to stay on the old server. `confirm` fails once for each address with a warning, which may have
 * appeared only with the submission. It returns the value of `on_old_server` for the request.
 * @param {HTMLElement} address
 * @param {{isAccount?: boolean, mayChoose?: boolean}} [options]
 */
export function oldServerFields(address, { isAccount, mayChoose } = {}) {
  const offer = checkbox(t('Still on the old server: relay its mail there'), '', false);
  const stays = /** @type {HTMLInputElement} */ (offer.querySelector('input'));
  const warning = h('p', { class: 'message warn', role: 'status', hidden: true });
  const typed = () => typedAddress(address);
  /** @type {Awaited<ReturnType<typeof relayOf>>} */
  let relay;
  let isChosen = false;
  const show = () => {
    offer.hidden = !isAccount || !relay;
    if (!isChosen) stays.checked = Boolean(relay?.domain.new_accounts_on_old_server || (relay?.isRelayed && !relay.domain.new_accounts_here));
    const text = isAccount
      ? t('The old server gets the mail of this address today. It will arrive here instead, where the user may not see it.')
      : t('The old server gets the mail of this address today. This server will distribute it instead, so name all recipients, also those that have not moved.');
    fill(warning, text).hidden = !relay?.isRelayed || Boolean(isAccount && stays.checked);
  };
  const update = async () => {
    const asked = typed();
    const found = await relayOf(asked);
    if (asked !== typed()) return;
    relay = found;
    show();
  };
  stays.disabled = !mayChoose;
  stays.addEventListener('change', () => {
    isChosen = true;
    show();
  });
  // `confirm` repeats a lookup that has failed.
  const updateQuietly = () => update().catch(() => {});
  address.addEventListener('change', updateQuietly);
  show();
  updateQuietly();
  let confirmed = '';
  const confirm = async () => {
    await update();
    if (!warning.hidden && confirmed !== typed()) {
      confirmed = typed();
      throw new Error(t('Nothing is created yet. Press Create again to take over this mail.'));
    }
    return isAccount && mayChoose && relay ? stays.checked : undefined;
  };
  return { content: [offer, warning], confirm };
}
