// @ts-check
// The figures at the top of the overview.

import { call, unless } from '../client.js';
import { h } from '../dom.js';
import { ago, number, size } from '../format.js';
import { t } from '../i18n.js';
import { lastBackupState } from '../last_backup.js';
import { tile } from '../layout.js';
import { href } from '../location.js';
import { serverText } from '../server_text.js';
import { mailKinds } from './charts.js';

/**
 * Returns tiles with the present state.
 * @param {Schema<'StatisticsView'>} statistics
 * @param {string | undefined} domain
 * @param {boolean} isWholeServer
 */
export async function stateTiles({ accounts, storage_octets: octets, backup }, domain, isWholeServer) {
  const known = (/** @type {number | null | undefined} */ value, /** @type {(value: number) => string} */ format) => (typeof value === 'number' ? format(value) : '–');
  return h('div', { class: 'tiles state' },
    tile({ label: t('Accounts'), value: known(accounts, number), link: href(['accounts'], { domain }) }),
    tile({ label: t('Storage'), value: known(octets, size), below: t('Who uses the most?'), link: href(['accounts'], { domain, sort: '-storage' }) }),
    await Promise.all(isWholeServer ? [queueTile(), nodesTile()] : [sentQueueTile(domain)]),
    isWholeServer && backup && backupTile(backup));
}

/**
 * Returns the counts of a period. Those that the trace can select lead to it.
 * @param {Schema<'MailCountsView'>} total
 * @param {{period: number, search?: string}} filter
 */
export function mailTiles(total, filter) {
  return h('div', { class: 'tiles counts' }, mailKinds().map(({ name, label }) => {
    const outcome = name === 'received' || name === 'sent' ? undefined : name;
    return tile({ label, value: number(total[name]), link: href(['trace'], { ...filter, outcome }) });
  }));
}

async function queueTile() {
  const { entries, held, oldest } = await call('GET /queue/counts');
  const waiting = oldest ? t('oldest {age}', { age: ago(oldest) }) : !entries && t('no messages waiting');
  const below = [waiting, held > 0 && t('On hold: {count}', { count: number(held) })].filter(Boolean).join(' · ');
  return tile({ label: t('Queue'), value: number(entries), below, link: href(['queue']) });
}

/** @param {string | undefined} sender */
async function sentQueueTile(sender) {
  const { matches, complete } = await call('GET /queue/matches', { query: { sender } });
  return tile({ label: t('Queue'), value: number(matches) + (complete ? '' : '+'), below: !matches && t('no messages waiting'), link: href(['queue'], { sender }) });
}

async function nodesTile() {
  // A single server has no cluster.
  const cluster = await unless(call('GET /cluster'), 400);
  if (!cluster) return undefined;
  const members = cluster.nodes.filter((node) => node.state !== 'removed');
  const answering = members.filter((node) => node.answers !== false).length;
  const kind = answering < members.length ? 'bad' : undefined;
  return tile({ label: t('Nodes'), value: `${answering} / ${members.length}`, kind, below: cluster.warning ? serverText(cluster.warning) : t('can be reached'), link: href(['cluster']) });
}

/** @param {Schema<'LastBackupView'>} backup */
function backupTile({ state, at }) {
  const [value, kind] = lastBackupState(state);
  const age = at ? ago(at) : undefined;
  const below = age && state === 'failed' ? t('last success {age}', { age }) : age;
  return tile({ label: t('Last backup'), value, kind, below, link: href(['backups']) });
}
