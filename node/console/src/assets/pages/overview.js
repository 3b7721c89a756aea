// @ts-check
// The state of the server, or of some domains, at a glance.

import { call } from '../client.js';
import { h } from '../dom.js';
import { domainChoice } from '../domain_choice.js';
import { t } from '../i18n.js';
import { head } from '../layout.js';
import { href, reloadPage, remember } from '../location.js';
import { charts } from '../overview/charts.js';
import { firstSteps, secondPlace } from '../overview/first_steps.js';
import { domainHealth, serverHealth } from '../overview/health.js';
import { moves } from '../overview/moves.js';
import { mailTiles, stateTiles } from '../overview/totals.js';
import { isServerAdmin } from '../session.js';

/** @param {Visit} visit */
export async function show({ session, query }) {
  const domain = query.domain || undefined;
  const isMonth = query.period === 'month';
  const isWholeServer = isServerAdmin(session) && !domain;
  const findings = isWholeServer && call('GET /checks');
  const health = findings && serverHealth(findings);
  const [statistics, chooser, zones, checklist, moving] = await Promise.all([
    call('GET /statistics', { query: { domain, period: isMonth ? 'month' : 'day' } }),
    domainChoice({ value: domain, hasAll: true }),
    !domain && domainHealth(isWholeServer),
    findings && firstSteps(findings).catch(() => undefined),
    moves(domain).catch(() => undefined),
  ]);
  chooser.setAttribute('aria-label', t('Domain'));
  chooser.addEventListener('change', () => {
    remember({ domain: chooser.value });
    reloadPage();
  });
  const period = (/** @type {string} */ name, /** @type {string} */ title) =>
    h('a', { href: href(['overview'], { domain, period: name }), 'aria-current': isMonth === (name === 'month') && 'page' }, title);
  return [
    head(t('Overview'), { actions: chooser }),
    checklist,
    findings && secondPlace(findings),
    moving,
    await stateTiles(statistics, domain, isWholeServer),
    isWholeServer ? h('div', { class: 'columns' }, health, zones) : zones,
    h('nav', { class: 'tabs', 'aria-label': t('Period') }, period('day', t('Last 24 hours')), period('month', t('Last 30 days'))),
    mailTiles(statistics.total, { period: isMonth ? 720 : 24, search: domain }),
    charts(statistics.rows, isMonth),
  ];
}
