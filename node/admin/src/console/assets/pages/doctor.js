// The stored result of the daily checks. An administrator can accept findings here.

import { get, path, post, remove, work } from '../api.js';
import { fill, h } from '../dom.js';
import { number, time } from '../format.js';
import { t } from '../i18n.js';
import { dialog } from '../forms.js';
import { head } from '../layout.js';
import { attempt, button, card, field, findings, pages } from '../ui.js';

export async function show() {
  const [below, content] = [h('p', { class: 'small muted' }), h('div', { class: 'stack' })];
  const load = async () => {
    const last = await get('checks/last');
    fill(below, last.started ? t('Last run: {time}', { time: time(last.started) }) : t('The checks have not run yet.'));
    fill(content, last.started && [tiles(last), list(load)]);
  };
  const run = button(t('Check now'), async () => {
    run.disabled = true;
    fill(below, t('Checking'));
    await attempt(() => work('POST', 'checks/runs'));
    await attempt(load);
    run.disabled = false;
  }, 'primary');
  await load();
  return [head(t('Doctor'), { below, actions: [run] }), content];
}

function tiles(last) {
  const counts = [[t('Problems'), last.problems], [t('Unknown'), last.unknown], [t('Alerts'), last.alerts], [t('Accepted findings'), last.accepted]];
  return h('div', { class: 'tiles' }, counts.map(([label, count]) => h('div', { class: 'card tile' },
    h('span', { class: 'label' }, label), h('span', { class: 'value' }, number(count)))));
}

/** The findings that need attention, by subject. `reload` shows the page again. */
function list(reload) {
  const accept = ({ id, subject, check, text }) => dialog({
    title: `${subject}: ${check}`,
    content: [h('p', { class: 'break' }, text), field(t('Reason'), h('input', { name: 'note' }), t('The finding returns when its value changes.'))],
    submit: async ({ note }) => {
      await post('checks/accepted', { id, subject, check, note });
      await reload();
    },
    label: t('Save'),
  });
  const reopen = ({ id }) => attempt(async () => {
    await remove(path(['checks', 'accepted', id]));
    await reload();
  });
  const action = (one) => (one.accepted ? button(t('Reopen'), () => reopen(one), 'plain') : button(t('Accept finding'), () => accept(one), 'plain'));
  return pages({
    load: (after) => get(path(['checks', 'last', 'findings'], { after, attention: true })),
    show: (items) => h('div', { class: 'stack' }, items.map((one) => card(h('h2', { class: 'break' }, one.subject), findings(one.findings, action)))),
    empty: t('The last run has found no problem.'),
  });
}
