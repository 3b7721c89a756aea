// @ts-check
// The choice of language, on the login page and in the frame.

import { language, setLanguage } from './i18n.js';
import { choice } from './ui.js';

/**
 * @param {() => void} done shows the page anew
 * @returns {HTMLElement}
 */
export function languages(done) {
  const select = choice('language', [['en', 'English'], ['zh', '中文']], language());
  select.setAttribute('aria-label', 'Language / 语言');
  select.addEventListener('change', () => {
    setLanguage(select.value);
    done();
  });
  return select;
}
