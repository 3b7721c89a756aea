// @ts-check
// The colour scheme: the one that the user has chosen in the webmail, or else that of the system.

const STORED = 'sterna-scheme';
const system = matchMedia('(prefers-color-scheme: dark)');

/** Fires `change` after the page has got other colours. */
export const scheme = new EventTarget();

function apply() {
  const chosen = localStorage.getItem(STORED);
  const isDark = chosen === 'dark' || (chosen !== 'light' && system.matches);
  document.documentElement.dataset.scheme = isDark ? 'dark' : 'light';
  scheme.dispatchEvent(new Event('change'));
}

system.addEventListener('change', apply);
addEventListener('storage', ({ key }) => key === STORED && apply());
apply();
