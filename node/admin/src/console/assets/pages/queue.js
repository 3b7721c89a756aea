// Queued messages: a filter, and actions for one message or for all matching messages.

import { get, path, post, remove, work } from '../api.js';
import { fill, h } from '../dom.js';
import { ago, number, size, time } from '../format.js';
import { t } from '../i18n.js';
import { confirm, form } from '../forms.js';
import { head } from '../layout.js';
import { attempt, badge, button, card, choice, field, notice, pages } from '../ui.js';

const HOUR = 3600;

export async function show({ query }) {
  const results = h('div');
  let selected = query;
  const list = () => fill(results, card(undefined, pages({
    load: (after) => get(path(['queue'], { ...selected, after, limit: 50 })),
    show: (items) => items.map((item) => message(item, list)),
    empty: Object.values(selected).some(Boolean) ? t('No message matches.') : t('The queue is empty.'),
  })));
  const content = h('div', { class: 'filters' },
    field(t('Sender'), h('input', { name: 'sender', value: query.sender ?? '', placeholder: t('Address or domain') })),
    field(t('Recipient'), h('input', { name: 'recipient', value: query.recipient ?? '', placeholder: t('Address or domain') })),
    field(t('Server or domain'), h('input', { name: 'destination', value: query.destination ?? '', placeholder: 'google.com' })),
    field(t('Error contains'), h('input', { name: 'error', value: query.error ?? '' })),
    field(t('State'), choice('state', [['', t('All')], ['waiting', t('Waiting')], ['active', t('Being delivered')], ['held', t('On hold')]], query.state)),
    field(t('Age'), choice('older_than_seconds', [['', t('All')], [HOUR, t('Over an hour')], [24 * HOUR, t('Over a day')], [72 * HOUR, t('Over three days')]], query.older_than_seconds)));
  const submit = async (given) => {
    selected = given;
    history.replaceState(null, '', `#/${path(['queue'], given)}`);
    list();
  };
  const filter = form({ content, submit, label: t('Filter'), kind: '', role: 'search', class: 'inline' });
  list();
  const all = (action, label) => button(label, () => actOnAll(action, label, selected, list));
  const actions = [all('retry', t('Try all now')), all('hold', t('Hold all')), all('release', t('Release all')), all('cancel', t('Delete all'))];
  actions.at(-1).classList.add('danger');
  return [head(t('Queue'), { actions }), filter, results];
}

/** Acts on every message that matches the filter. */
function actOnAll(action, label, selected, done) {
  const given = Object.fromEntries(Object.entries(selected).filter(([, value]) => value));
  const isFiltered = Object.keys(given).length > 0;
  confirm({
    title: label,
    text: isFiltered ? t('This applies to all messages that match the filter, also those on further pages.') : t('No filter is set: this applies to the whole queue.'),
    label,
    submit: async () => {
      const { changed } = await work('POST', path(['queue', 'actions', action], isFiltered ? given : { all: true }));
      notice(t('{count} messages changed.', { count: number(changed) }));
      done();
    },
  });
}

function message(item, done) {
  const waiting = item.recipients.filter((one) => one.state === 'pending');
  const failure = waiting.find((one) => one.last_failure)?.last_failure;
  const states = { waiting: [t('Waiting'), ''], active: [t('Being delivered'), 'good'], held: [t('On hold'), 'warn'] };
  const act = (label, change) => button(label, () => attempt(async () => {
    await change();
    notice(t('Saved.'));
    done();
  }), 'plain');
  const drop = button(t('Delete'), () => confirm({
    title: t('Delete the message?'),
    text: t('Its sender gets no report.'),
    label: t('Delete'),
    submit: async () => {
      await remove(path(['queue', item.id]));
      done();
    },
  }), 'plain danger');
  return h('details', { class: 'message-row' },
    h('summary', {},
      h('span', { class: 'muted', title: time(item.created) }, ago(item.created)),
      h('span', { class: 'break' }, `${item.sender ?? t('Report')} → ${waiting.map((one) => one.address).join(', ')}`, failure && h('span', { class: 'sub' }, `${failure.status} ${failure.text}`)),
      badge(...states[item.state])),
    h('div', { class: 'body stack' },
      h('dl', { class: 'facts' },
        h('dt', {}, t('Id')), h('dd', { class: 'code' }, item.id),
        h('dt', {}, t('Size')), h('dd', {}, size(item.size_octets)),
        h('dt', {}, t('Next attempt')), h('dd', {}, time(item.due)),
        item.recipients.map(recipient)),
      h('div', { class: 'row' },
        item.state === 'held' ? act(t('Release'), () => post(path(['queue', item.id, 'release']))) : [act(t('Try now'), () => post(path(['queue', item.id, 'retry']))), act(t('Hold'), () => post(path(['queue', item.id, 'hold'])))],
        h('a', { class: 'button plain', href: `#/${path(['trace', item.id])}` }, t('Trace')), drop)));
}

function recipient({ address, state, attempts, last_failure: failure }) {
  const details = failure && h('span', { class: 'sub' }, `${time(failure.at)}: ${failure.status} ${failure.text}${failure.host ? ` (${failure.host})` : ''}`);
  return [h('dt', {}, t('Recipient')), h('dd', {}, address, h('span', { class: 'muted' }, ` ${state}, ${t('attempts: {count}', { count: attempts })}`), details)];
}
