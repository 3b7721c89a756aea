// @ts-check
// The pages of the console.

import { t } from './i18n.js';
import { holds, isAdmin, isServerAdmin } from './session.js';

/**
 * `name` is the first part of the URL's fragment. `load` imports the page's module; `loadOne` that for a URL with
 * further parts, if it is another. `isFor` selects the users that see it in the navigation, and `isOpenTo` those that may open it, if
 * that differs. `icon` is an SVG path.
 * @typedef {() => Promise<{show: (visit: Visit) => Child | Promise<Child>}>} Loader
 * @typedef {(session: Visit['session']) => boolean} Audience
 * @typedef {{name: string, title: string, isFor: Audience, isOpenTo?: Audience, load: Loader, loadOne?: Loader, icon?: string}} Page
 */

const everyone = () => true;

/** @type {(...names: Schema<'LimitedRoleName'>[]) => Audience} */
const adminsAnd = (...names) => (session) => isAdmin(session) || holds(session, ...names);

/** @type {Audience} */
const readsServer = (session) => isServerAdmin(session) || (holds(session, 'auditor') && Boolean(session.role.limited?.server));

/**
 * Returns the groups of pages, in the order of the navigation.
 * @returns {{title?: string, pages: Page[]}[]}
 */
export function pageGroups() {
  return [
    {
      pages: [
        { name: 'overview', title: t('Overview'), isFor: isAdmin, load: () => import('./pages/overview.js'),
          icon: 'M3 12l9-8 9 8M6 10v10h12V10' },
      ],
    },
    {
      title: t('Addresses'),
      pages: [
        { name: 'accounts', title: t('Accounts'), isFor: isAdmin, load: () => import('./pages/accounts.js'),
          loadOne: () => import('./pages/account.js'),
          icon: 'M12 12a4 4 0 100-8 4 4 0 000 8zM4 21c0-5 4-7 8-7s8 2 8 7' },
        { name: 'users', title: t('Accounts'), isFor: ({ role }) => Boolean(role.limited), load: () => import('./pages/users.js'),
          icon: 'M12 12a4 4 0 100-8 4 4 0 000 8zM4 21c0-5 4-7 8-7s8 2 8 7' },
        { name: 'aliases', title: t('Aliases'), isFor: isAdmin, load: () => import('./pages/aliases.js'),
          icon: 'M4 12h6l4-6h6M10 12l4 6h6M17 3l3 3-3 3M17 15l3 3-3 3' },
        { name: 'groups', title: t('Groups'), isFor: isAdmin, isOpenTo: everyone, load: () => import('./pages/groups.js'),
          icon: 'M9 11a3 3 0 100-6 3 3 0 000 6zM3 19c0-4 3-5 6-5s6 1 6 5M16 5a3 3 0 010 6M18 14c2 1 3 2 3 5' },
        { name: 'domains', title: t('Domains'), isFor: isAdmin, load: () => import('./pages/domains.js'),
          loadOne: () => import('./pages/domain.js'),
          icon: 'M12 3a9 9 0 100 18 9 9 0 000-18zM3 12h18M12 3c3 3 3 15 0 18M12 3c-3 3-3 15 0 18' },
        { name: 'directory', title: t('Directory'), isFor: isServerAdmin, load: () => import('./pages/directory.js'),
          icon: 'M4 11a8 8 0 0114-4l2 2M20 4v5h-5M20 13a8 8 0 01-14 4l-2-2M4 20v-5h5' },
        { name: 'import', title: t('Import'), isFor: isAdmin, load: () => import('./pages/import.js'),
          icon: 'M12 4v11M7 10l5 5 5-5M4 20h16' },
      ],
    },
    {
      title: t('Mail'),
      pages: [
        { name: 'trace', title: t('Trace'), isFor: adminsAnd('helpdesk', 'auditor'), load: () => import('./pages/trace.js'),
          icon: 'M11 4a7 7 0 100 14 7 7 0 000-14zM16 16l5 5' },
        { name: 'queue', title: t('Queue'), isFor: isAdmin, load: () => import('./pages/queue.js'),
          icon: 'M4 6h16M4 12h16M4 18h10' },
        { name: 'quarantine', title: t('Quarantine'), isFor: adminsAnd('helpdesk'), load: () => import('./pages/quarantine.js'),
          icon: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6z' },
        { name: 'recall', title: t('Recall'), isFor: isAdmin, load: () => import('./pages/recall.js'),
          icon: 'M9 5L4 10l5 5M4 10h11a5 5 0 010 10h-3' },
        { name: 'searches', title: t('Mail search'), isFor: adminsAnd('legal'), load: () => import('./pages/searches.js'),
          icon: 'M10 18H3V5h18v6M3 6l9 6 9-6M17 13a3 3 0 100 6 3 3 0 000-6zM19 18l3 3' },
        { name: 'holds', title: t('Legal holds'), isFor: (session) => isServerAdmin(session) || holds(session, 'legal'), load: () => import('./pages/holds.js'),
          icon: 'M6 11h12v9H6zM9 11V8a3 3 0 016 0v3' },
        { name: 'reports', title: t('Reports'), isFor: isAdmin, load: () => import('./pages/reports.js'),
          icon: 'M5 20V11M12 20V4M19 20v-6' },
      ],
    },
    {
      title: t('Operation'),
      pages: [
        { name: 'doctor', title: t('Doctor'), isFor: isServerAdmin, load: () => import('./pages/doctor.js'),
          icon: 'M3 12h4l3-7 4 14 3-7h4' },
        { name: 'backups', title: t('Backups'), isFor: isServerAdmin, load: () => import('./pages/backups.js'),
          icon: 'M3 5h18v4H3zM5 9v10h14V9M10 13h4' },
        { name: 'cluster', title: t('Cluster'), isFor: isServerAdmin, load: () => import('./pages/cluster.js'),
          icon: 'M4 4h16v6H4zM4 14h16v6H4zM8 7h.01M8 17h.01' },
        { name: 'webhooks', title: t('Webhooks'), isFor: isAdmin, load: () => import('./pages/webhooks.js'),
          icon: 'M13 3L5 14h6l-1 7 8-11h-6z' },
        { name: 'audit', title: t('Audit log'), isFor: adminsAnd('auditor'), load: () => import('./pages/audit.js'),
          icon: 'M12 4a8 8 0 108 8M12 8v5l3 2M20 4v5h-5' },
        { name: 'configuration', title: t('Configuration'), isFor: readsServer, load: () => import('./pages/configuration.js'),
          icon: 'M8 6l-5 6 5 6M16 6l5 6-5 6' },
        { name: 'settings', title: t('Settings'), isFor: isServerAdmin, load: () => import('./pages/settings.js'),
          icon: 'M4 7h8M16 7h4M14 4v6M4 17h4M12 17h8M10 14v6' },
        { name: 'review', title: t('Settings'), isFor: (session) => holds(session, 'auditor'), load: () => import('./pages/review.js'),
          icon: 'M4 7h8M16 7h4M14 4v6M4 17h4M12 17h8M10 14v6' },
      ],
    },
    {
      pages: [
        { name: 'mine', title: t('My account'), isFor: everyone, load: () => import('./pages/mine.js'),
          icon: 'M4 5h16v14H4zM4 7l8 6 8-6' },
      ],
    },
  ];
}
