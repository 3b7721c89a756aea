// @ts-check
// What an identity provider needs to send users and groups by SCIM.

import { fill, h } from '../../dom.js';
import { domainChoice } from '../../domain_choice.js';
import { t } from '../../i18n.js';
import { body } from '../../layout.js';
import { href } from '../../location.js';
import { button, card, copy, field } from '../../ui.js';

/** Returns a card with the URL of a domain's SCIM service, and with the way to a token. */
export async function scimSetup() {
  const domain = await domainChoice();
  const url = h('output', { class: 'code' });
  // Providers need the public port, whose name the console knows only if it is served there.
  const origin = location.protocol === 'https:' ? location.origin : 'https://SERVER';
  const update = () => fill(url, `${origin}/scim/v2/${domain.value || 'DOMAIN'}`);
  domain.addEventListener('input', update);
  update();
  return card(t('Connect Entra ID, Okta, Keycloak or authentik'), body(
    h('p', {}, t('Give the provider this URL and an API token with access to mail. It appears above after its first change.'), ' ',
      h('a', { href: href(['mine'], { tab: 'security' }) }, t('Create an API token'))),
    h('div', { class: 'fields' }, field(t('Domain'), domain)),
    h('div', { class: 'secret' }, url, button(t('Copy'), () => copy(url.textContent))),
    h('p', { class: 'small muted' }, t('The public HTTPS port serves SCIM if scim.public or public.console is set.'))));
}
