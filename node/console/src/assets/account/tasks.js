// @ts-check
// The three things for which most users open My account.

import { currentBrand } from '../brand.js';
import { h } from '../dom.js';
import { t } from '../i18n.js';
import { icon } from '../layout.js';
import { href } from '../location.js';

/** @type {(text: string, target: string, kind?: string) => HTMLElement} */
const link = (text, target, kind = '') => h('a', { class: `button ${kind}`, href: target }, text);

/**
 * @param {string} path the icon
 * @param {string} title
 * @param {string} text
 * @param {Child} links
 */
function task(path, title, text, links) {
  return h('section', { class: 'card task' }, icon(path), h('h2', {}, title), h('p', { class: 'muted' }, text), h('div', { class: 'row' }, links));
}

/** @param {Schema<'BrandView'>} brand */
function reading({ has_webmail: hasOwn, has_calendars: hasCalendars, webmail_url: other }) {
  const webmail = hasOwn ? 'mail/' : other;
  return task('M4 5h16v14H4zM4 7l8 6 8-6', t('Read mail'),
    webmail ? t('In the browser, with nothing to install.') : t('In a mail program, such as Thunderbird or Outlook.'), [
      webmail ? link(t('Open the webmail'), webmail, 'primary') : link(t('Show the settings'), href(['mine'], { tab: 'programs' })),
      hasOwn && hasCalendars && link(t('Calendar'), 'mail/#/calendar'),
    ]);
}

/**
 * Returns a card for each task.
 * @param {boolean} isAway whether the out-of-office reply is on
 */
export async function tasks(isAway) {
  return h('div', { class: 'tasks' },
    reading(await currentBrand()),
    task('M7 3h10v18H7zM11 18h2', t('Set up a phone'), t('Get your mail on your phone or in a mail program.'),
      link(t('Show how'), href(['mine'], { tab: 'programs' }))),
    task('M12 8a4 4 0 100 8 4 4 0 000-8zM12 2v2M12 20v2M2 12h2M20 12h2M5 5l1.5 1.5M17.5 17.5L19 19M5 19l1.5-1.5M17.5 6.5L19 5', t('Take time off'),
      t('Tell people who write to you when you are back.'),
      link(isAway ? t('Change the reply') : t('Write a reply'), href(['mine'], { tab: 'absence' }))));
}
