// The frame of the console: login, navigation, and the page that the URL selects.

import { currentSession, logIn, remove, whenLoggedOut } from './api.js';
import { fill, h, icon } from './dom.js';
import { language, setLanguage, t } from './i18n.js';
import { readable } from './names.js';
import { attempt, button, choice, field, form } from './ui.js';

/**
 * The pages, keyed by the first part of the URL's fragment. Each entry gives the title, who may open the page, whether
 * it is hidden from the navigation, and its module.
 */
const PAGES = {
  overview: { title: () => t('Overview'), for: isServerAdmin, load: () => import('./pages/overview.js') },
  domains: { title: () => t('Domains'), for: isAdmin, load: () => import('./pages/domains.js') },
  accounts: { title: () => t('Accounts'), for: isAdmin, load: () => import('./pages/accounts.js') },
  queue: { title: () => t('Queue'), for: isAdmin, load: () => import('./pages/queue.js') },
  trace: { title: () => t('Trace'), for: isAdmin, load: () => import('./pages/trace.js') },
  quarantine: { title: () => t('Quarantine'), for: isAdmin, load: () => import('./pages/quarantine.js') },
  recall: { title: () => t('Recall'), for: isAdmin, load: () => import('./pages/recall.js') },
  audit: { title: () => t('Changes'), for: isAdmin, load: () => import('./pages/audit.js') },
  doctor: { title: () => t('Doctor'), for: isServerAdmin, load: () => import('./pages/doctor.js') },
  cluster: { title: () => t('Cluster'), for: isServerAdmin, load: () => import('./pages/cluster.js') },
  groups: { title: () => t('Groups'), for: () => true, isHidden: true, load: () => import('./pages/groups.js') },
  mine: { title: () => t('My account'), for: () => true, load: () => import('./pages/mine.js') },
};

const app = document.getElementById('app');
let session;
let visit = 0;

function isServerAdmin() {
  return session.role.server;
}

function isAdmin() {
  return session.role.server || session.role.domains.length > 0;
}

/** Parses the URL's fragment, such as `#/accounts/ann@example.org?tab=rules`. */
function place() {
  const [where, query = ''] = location.hash.replace(/^#\/?/, '').split('?');
  const [name, ...parts] = where.split('/').map(decodeURIComponent);
  return { name, parts, query: Object.fromEntries(new URLSearchParams(query)) };
}

function languages() {
  const select = choice('language', [['en', 'English'], ['zh', '中文']], language());
  select.setAttribute('aria-label', 'Language / 语言');
  select.addEventListener('change', () => {
    setLanguage(select.value);
    start();
  });
  return select;
}

function showLogin() {
  session = undefined;
  // Clears the notices, because a different person may log in next at this browser.
  document.getElementById('notices').replaceChildren();
  const code = h('div');
  const submit = async ({ login, password, code: typed }) => {
    try {
      session = await logIn(login, password, typed);
    } catch (error) {
      if (error.kind !== 'code_needed' || typed) throw error;
      const input = h('input', { name: 'code', autocomplete: 'one-time-code', required: true });
      fill(code, field(t('Code'), input, t('From the authenticator app')));
      input.focus();
      return;
    }
    start();
  };
  const address = h('input', { name: 'login', type: 'text', autocomplete: 'username', inputmode: 'email', autocapitalize: 'none', required: true });
  const content = [
    h('div', { class: 'brand row between' }, h('h1', { class: 'row' }, h('img', { src: 'console/icon.svg', alt: '', width: 28, height: 28 }), 'Sterna')),
    field(t('Address'), address),
    field(t('Password'), h('input', { name: 'password', type: 'password', autocomplete: 'current-password', required: true })),
    code,
  ];
  const card = form({ content, submit, label: t('Log in'), class: 'card' });
  fill(app, h('main', { class: 'login' }, h('div', { class: 'stack' }, card, languages())));
  document.title = `${t('Log in')} – Sterna`;
  address.focus();
}

async function logOut() {
  if (await attempt(() => remove('session'))) showLogin();
}

function frame(current) {
  const entries = Object.entries(PAGES).filter(([, page]) => page.for() && !page.isHidden);
  const link = ([name, page]) => h('a', { href: `#/${name}`, 'aria-current': name === current && 'page' }, icon(name), page.title());
  const content = h('main', { id: 'content' });
  fill(app,
    h('a', { class: 'skip', href: '#content', onclick: (event) => { event.preventDefault(); content.querySelector('h1')?.focus(); } }, t('Skip to the content')),
    h('div', { class: 'frame' },
      h('header', { class: 'sidebar' },
        h('div', { class: 'brand' }, h('img', { src: 'console/icon.svg', alt: '', width: 26, height: 26 }), 'Sterna'),
        h('nav', { 'aria-label': t('Pages') }, entries.map(link)),
        h('div', { class: 'who' }, h('a', { href: '#/mine', title: session.address }, readable(session.address)),
          h('div', { class: 'row' }, languages(), button(t('Log out'), logOut, 'plain')))),
      content));
  // On a phone the navigation is wider than the screen.
  app.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' });
  return content;
}

/** Shows the page that the URL selects, unless the user navigates away while it loads. */
async function showPage() {
  if (!session) return;
  const { name, parts, query } = place();
  const page = PAGES[name];
  if (!page?.for() || (page.isHidden && !parts.length)) {
    const first = Object.keys(PAGES).find((one) => PAGES[one].for() && !PAGES[one].isHidden);
    location.replace(`#/${first}`);
    return;
  }
  const number = visit += 1;
  const content = frame(name);
  document.title = `${parts[0] ?? page.title()} – Sterna`;
  const waiting = setTimeout(() => fill(content, h('p', { class: 'muted' }, t('Loading …'))), 150);
  let shown;
  try {
    const module = await page.load();
    shown = await module.show({ session, parts, query });
  } catch (error) {
    shown = [h('h1', { tabindex: -1 }, page.title()), h('p', { class: 'message bad', role: 'alert' }, error.message), h('div', {}, button(t('Try again'), showPage))];
  }
  clearTimeout(waiting);
  if (number !== visit || !session) return;
  fill(content, shown);
  content.querySelector('h1')?.focus({ preventScroll: true });
  scrollTo(0, 0);
}

async function start() {
  try {
    session = await currentSession();
  } catch (error) {
    fill(app, h('main', { class: 'login' }, h('div', { class: 'stack' }, h('p', { class: 'message bad', role: 'alert' }, error.message), button(t('Try again'), start))));
    return;
  }
  if (!session) showLogin();
  else if (session.second_factor_needed) {
    const { secondFactor } = await import('./second_factor.js');
    const text = h('p', {}, t('Your domain requires a second factor.'));
    fill(app, h('main', { class: 'login' }, h('div', { class: 'stack' }, text, secondFactor(session.address, true, start), button(t('Log out'), logOut, 'plain'))));
  } else showPage();
}

whenLoggedOut(showLogin);
addEventListener('hashchange', showPage);
start();
