// The page Cluster on a node of a backup region.

import assert from 'node:assert/strict';

import { inspect, logIn, visit, withBrowser } from './browser.mjs';
import { ann } from './company.mjs';

await withBrowser(async (page) => {
  await logIn(page, ann);
  await visit(page, '#/cluster');
  const text = await page.locator('main').innerText();
  for (const part of ['Backup region', '1 of 1 reachable', 'This backup node', 'All mail is handed over']) assert.ok(text.includes(part), part);
  await inspect(page, 'cluster-backup');
});
