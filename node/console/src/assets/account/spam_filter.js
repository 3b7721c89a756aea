// @ts-check
// What the spam filter of an account has learned.

import { call, follow } from '../client.js';
import { h } from '../dom.js';
import { number } from '../format.js';
import { confirm, dialog, withProgress } from '../forms.js';
import { t } from '../i18n.js';
import { body, facts } from '../layout.js';
import { reloadPage } from '../location.js';
import { attempt, badge, button, card, checkbox, field, notice } from '../ui.js';

/** The start of a message that suffices to judge it, in octets. */
const EXPLAINED_OCTETS = 128 * 1024;

/**
 * Asks for a saved message, and shows what the spam filter says about it.
 * @param {string} address
 */
function explain(address) {
  const input = h('input', { type: 'file', required: true });
  const weights = (/** @type {Schema<'WeightView'>[]} */ all) => all.map(({ name, weight }) => `${name} (${number(weight, 1)})`).join(', ');
  const submit = async () => {
    const octets = new Uint8Array(await input.files[0].slice(0, EXPLAINED_OCTETS).arrayBuffer());
    const message = btoa(Array.from(octets, (octet) => String.fromCharCode(octet)).join(''));
    const found = await call('POST /accounts/{address}/spam/explain', { path: { address }, body: { message_base64: message } });
    dialog({
      title: t('What the spam filter says'),
      content: facts([
        [t('Verdict'), found.junk ? badge(t('Junk'), 'warn') : badge(t('Not junk'), 'good')],
        found.reasons.length && [t('Reasons'), weights(found.reasons)],
        found.features.length && [t('Most significant words'), weights(found.features)],
        !!found.on_arrival && [t('On arrival'), found.on_arrival],
      ]),
    });
  };
  dialog({ title: t('Check a message'), content: field(t('Message'), input, t('A file that a mail program has saved (.eml)')), submit, label: t('Check') });
}

/**
 * A card with the state of the account's spam filter.
 * @param {string} address
 * @param {boolean} mayExplain
 * @param {boolean} mayForget
 */
export async function spamFilter(address, mayExplain, mayForget) {
  const path = { address };
  const { classifying, good, junk, sent } = await call('GET /accounts/{address}/spam', { path });
  const { pop3_junk: hasJunk } = await call('GET /accounts/{address}', { path });
  const choice = checkbox(t('Download junk by POP3 too'), 'pop3_junk', hasJunk);
  choice.addEventListener('change', async () => {
    if (await attempt(() => call('PATCH /accounts/{address}/spam', { path, body: { pop3_junk: !hasJunk } }))) notice(t('Saved.'));
    reloadPage();
  });
  const learn = () => attempt(async () => {
    await withProgress(t('Learn from the folders'), (report, signal) => follow('POST /accounts/{address}/spam/learn', { path, signal }, report));
    notice(t('The filter has learned from the folders.'));
    reloadPage();
  });
  const forget = () => confirm({
    title: t('Forget what was learned?'),
    text: t('The allowed and blocked senders stay.'),
    label: t('Forget'),
    submit: () => call('DELETE /accounts/{address}/spam', { path }).then(reloadPage),
  });
  return card(t('Spam filter'), body(
    h('p', { class: 'muted' }, t('The filter learns from mail that is sent, marked as junk or not junk, or moved into and out of the folder Junk.')),
    facts([
      [t('State'), classifying ? badge(t('Active'), 'good') : badge(t('Needs more examples'))],
      [t('Examples'), t('{good} good, {junk} junk, {sent} sent', { good: number(good), junk: number(junk), sent: number(sent) })],
    ]),
    mayExplain && choice,
    h('div', { class: 'row' }, button(t('Learn from the folders'), learn), mayExplain && button(t('Check a message'), () => explain(address)),
      mayForget && good + junk + sent > 0 && button(t('Forget'), forget, 'danger'))));
}
