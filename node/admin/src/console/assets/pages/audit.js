// The audit log: who has changed what.

import { get, path } from '../api.js';
import { change } from '../changes.js';
import { fill, h } from '../dom.js';
import { t } from '../i18n.js';
import { form } from '../forms.js';
import { head } from '../layout.js';
import { card, field, pages } from '../ui.js';

export async function show({ query }) {
  const results = h('div');
  const list = (terms) => fill(results, changes(terms));
  const input = (name) => h('input', { name, value: query[name] ?? '' });
  const content = h('div', { class: 'filters' }, field(t('Changed by'), input('actor')), field(t('Address or domain'), input('object')));
  list(query);
  return [head(t('Changes')), form({ content, submit: async (given) => list(given), label: t('Search'), role: 'search', class: 'inline' }), results];
}

function changes({ actor, object }) {
  return card(undefined, pages({
    load: (after) => get(path(['audit'], { actor, object, after })),
    show: (items) => items.map(change),
    empty: t('No change matches.'),
  }));
}
