// @ts-check
// The stored result of the daily checks. An administrator can accept findings here.

import { all, call, follow } from '../client.js';
import { h } from '../dom.js';
import { findingList, needsAttention, translate } from '../findings.js';
import { number, time } from '../format.js';
import { dialog, withProgress } from '../forms.js';
import { t } from '../i18n.js';
import { head, tile } from '../layout.js';
import { list } from '../list.js';
import { reloadPage } from '../location.js';
import { readable } from '../names.js';
import { attempt, button, card, field, pages } from '../ui.js';

export async function show() {
  const last = await call('GET /checks/last');
  const run = () => attempt(async () => {
    await withProgress(t('Checking'), (report, signal) => follow('POST /checks/runs', { signal }, report));
    reloadPage();
  });
  const below = last.started ? t('Last run: {time}', { time: time(last.started) }) : t('The checks have not run yet.');
  return [
    head(t('Doctor'), { below, actions: button(t('Check now'), run, 'primary') }),
    !!last.started && [
      h('div', { class: 'tiles' },
        tile({ label: t('Problems'), value: number(last.problems), kind: last.problems ? 'bad' : 'good' }),
        tile({ label: t('Unknown'), value: number(last.unknown), kind: last.unknown ? 'warn' : undefined }),
        tile({ label: t('Alerts'), value: number(last.alerts), kind: last.alerts ? 'bad' : undefined }),
        tile({ label: t('Accepted findings'), value: number(last.accepted) })),
      subjects(),
    ],
    last.accepted > 0 && acceptances(),
  ];
}

/** A card for each domain or host that needs attention. */
function subjects() {
  const action = (/** @type {Schema<'Finding'>} */ one) => needsAttention(one) && button(t('Accept finding'), () => accept(one), 'plain');
  const subjectCard = (/** @type {Schema<'SubjectView'>} */ { subject, findings }) => card(
    h('h2', { class: 'break' }, subject === 'server' ? t('Server') : readable(subject)), findingList(findings, { subject, action }));
  return pages({
    load: (/** @type {string} */ after) => call('GET /checks/last/findings', { query: { after, attention: true } }),
    show: (/** @type {Schema<'SubjectView'>[]} */ items) => h('div', { class: 'stack' }, items.map(subjectCard)),
    empty: t('The last run has found no problem.'),
  });
}

/** @param {Schema<'Finding'>} finding */
function accept({ id = '', subject, check, text, phrases }) {
  dialog({
    title: `${readable(subject)}: ${translate(check, phrases?.check)}`,
    content: [
      h('p', { class: 'break' }, translate(text, phrases?.text)),
      field(t('Reason'), h('input', { name: 'note' }), t('The finding returns when its value changes.')),
    ],
    submit: async ({ note }) => {
      await call('POST /checks/accepted', { body: { id, subject, check, note } });
      reloadPage();
    },
    label: t('Save'),
  });
}

function acceptances() {
  const reopen = (/** @type {string} */ id) => attempt(async () => {
    await call('DELETE /checks/accepted/{id}', { path: { id } });
    reloadPage();
  });
  return list({
    title: t('Accepted findings'),
    items: () => all('GET /checks/accepted'),
    columns: [
      { title: t('Domain or host'), value: (one) => readable(one.subject), sort: 'subject' },
      { title: t('Checked item'), value: ({ check }) => translate(check, [{ key: check, values: {} }]) },
      { title: t('Reason'), value: (one) => one.note },
      { title: '', cell: (one) => button(t('Reopen'), () => reopen(one.id), 'plain'), kind: 'actions' },
    ],
    sort: 'subject',
    empty: t('No finding is accepted.'),
  });
}
