// Searches the message trace, which records what has happened to each message.

import { get, path } from '../api.js';
import { fill, h } from '../dom.js';
import { t } from '../i18n.js';
import { messages, steps } from '../steps.js';
import { form } from '../forms.js';
import { head } from '../layout.js';
import { card, choice, field } from '../ui.js';

const HOUR = 3_600_000;

/** A link to the recall of a message, if it has reached a mailbox here. */
function recall({ id, steps: all }) {
  const isStored = all.some(({ step }) => ['filed', 'expanded', 'released'].includes(step));
  return isStored && h('a', { class: 'button', href: `#/${path(['recall'], { id })}` }, t('Recall this message'));
}

export async function show({ parts, query }) {
  if (parts[0]) {
    const message = await get(path(['trace', parts[0]]));
    return [head(parts[0], { crumb: [t('Trace'), '#/trace'], actions: [recall(message)] }), card(t('Steps'), steps(message))];
  }
  const results = h('div');
  const search = (given) => {
    const { period, ...terms } = given;
    const since = period ? Date.now() - Number(period) * HOUR : undefined;
    fill(results, messages({ ...terms, since }, recall));
  };
  const content = h('div', { class: 'filters' },
    field(t('Sender'), h('input', { name: 'sender', value: query.sender ?? '', placeholder: t('Address or domain') })),
    field(t('Recipient'), h('input', { name: 'recipient', value: query.recipient ?? '', placeholder: t('Address or domain') })),
    field('Message-ID', h('input', { name: 'message_id', value: query.message_id ?? '' })),
    field(t('Period'), choice('period', [['', t('All')], ['1', t('Last hour')], ['24', t('Last 24 hours')], ['168', t('Last week')]], query.period)));
  const submit = async (given) => {
    history.replaceState(null, '', `#/${path(['trace'], given)}`);
    search(given);
  };
  search(query);
  return [head(t('Trace'), { below: h('p', { class: 'muted' }, t('Who sent a message, what the checks said, and where it went.')) }), form({ content, submit, label: t('Search'), role: 'search', class: 'inline' }), results];
}
