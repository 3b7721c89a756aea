// @ts-check
// The choice of language, on the login page and in the frame.

import { language, languageOptions, setLanguage, t } from './i18n.js';
import { choice } from './ui.js';

/**
 * @param {() => void} done shows the page anew
 * @returns {HTMLElement}
 */
export function languages(done) {
  const select = choice('language', languageOptions(), language());
  // The English word helps a reader that has got a foreign language.
  select.setAttribute('aria-label', [...new Set(['Language', t('Language')])].join(' / '));
  select.addEventListener('change', () => {
    setLanguage(select.value);
    done();
  });
  return select;
}
