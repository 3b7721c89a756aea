// The overview and the reports show the server's numbers as charts, and each administrator only its own.

import assert from 'node:assert/strict';

import { inspect, logIn, settled, visit, withBrowser } from './browser.mjs';
import { DOMAIN, OTHER_DOMAIN, ann, createPeople, hal, sendMail, sendReports } from './company.mjs';
import { api, waitFor } from './server.mjs';

/* global document */

const tile = (page, label) => page.locator('.tile', { has: page.locator(`.label:text-is("${label}")`) });
const figure = (page, label) => tile(page, label).locator('.value').innerText();

/** Returns the sums of the columns in the table of the first chart, and its number of rows. */
async function charted(page) {
  const rows = await page.locator('.chart').first().locator('tbody tr').evaluateAll((all) => all.map((row) => [...row.querySelectorAll('td')].map((cell) => Number(cell.textContent))));
  return { rows: rows.length, sums: rows.reduce((sums, row) => sums.map((sum, at) => sum + row[at])) };
}

/** Waits until the first chart is as wide as its card, and has bars in the colour of received mail. */
function drawn(page) {
  return page.waitForFunction(() => {
    const canvas = document.querySelector('.plot canvas');
    if (canvas?.clientWidth !== document.querySelector('.plot').clientWidth) return false;
    const wanted = globalThis.getComputedStyle(document.querySelector('.swatch')).backgroundColor.match(/\d+/g).map(Number);
    const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
    return data.some((_, at) => at % 4 === 0 && wanted.every((value, part) => data[at + part] === value));
  });
}

async function checkOverview(page) {
  const { total } = await api('GET', '/statistics');
  const expected = ['received', 'sent', 'junk', 'refused', 'deferred', 'failed'].map((name) => total[name]);
  await logIn(page, ann);
  assert.deepEqual(await charted(page), { rows: 24, sums: expected });
  assert.deepEqual([await figure(page, 'Accounts'), await figure(page, 'Sent mail'), await figure(page, 'Last backup')], ['9', '3', 'None yet']);
  await drawn(page);
  await page.setViewportSize({ width: 390, height: 844 });
  await page.emulateMedia({ colorScheme: 'dark' });
  await drawn(page);

  await api('POST', '/backups');
  await page.getByRole('link', { name: 'Last 30 days' }).click();
  await page.getByRole('heading', { name: 'Mail per day' }).waitFor();
  assert.deepEqual(await charted(page), { rows: 30, sums: expected });
  assert.equal(await figure(page, 'Last backup'), 'Good');
  assert.equal(await tile(page, 'Last backup').getAttribute('href'), '#/backups');
  await page.getByText('Values').first().click();
  await inspect(page, 'overview-month');

  await page.getByLabel('Domain', { exact: true }).selectOption(OTHER_DOMAIN);
  await tile(page, 'Last backup').waitFor({ state: 'detached' });
  await settled(page);
  assert.deepEqual((await charted(page)).sums, [1, 0, 0, 0, 0, 0]);
  assert.match(await figure(page, 'Storage'), /^3\d(\.\d)? KB$/);

  await visit(page, '#/overview');
  await tile(page, 'Refused').click();
  await page.getByText(`unknown@${DOMAIN}`).waitFor();
  assert.equal(await page.locator('.list tbody tr').count(), 1);
}

async function checkReports(page) {
  await visit(page, '#/reports');
  await page.getByText('No reports yet.').waitFor();
  await sendReports();
  for (const [kind, count, first] of [['dmarc', 'messages', '192.0.2.123'], ['tls', 'sessions', 'Encrypted']]) {
    await visit(page, `#/reports?tab=${kind}`);
    const counts = (await api('GET', `/reports/${kind}`)).items.map((item) => item[count]).sort((one, other) => other - one);
    assert.deepEqual(await page.locator('.bars .number').allInnerTexts(), counts.map((one) => one.toLocaleString('en')));
    assert.ok((await page.locator('.list tbody tr').first().innerText()).includes(first));
    await inspect(page, `reports-${kind}`);
  }
  await page.getByLabel('Domain', { exact: true }).selectOption(OTHER_DOMAIN);
  await page.getByText('No reports yet.').waitFor();
  assert.match(await page.getByRole('link', { name: 'DMARC' }).getAttribute('href'), /domain=harbour/);
}

await createPeople({ staff: 2 });
await sendMail();
await waitFor('the counts', async () => {
  const { total, accounts } = await api('GET', '/statistics');
  return total.received === 13 && total.failed === 1 && total.deferred === 1 && accounts === 9;
});
await withBrowser(async (page) => {
  await checkOverview(page);
  await checkReports(page);

  await logIn(page, hal);
  assert.deepEqual([await figure(page, 'Accounts'), await figure(page, 'Queue')], ['1', '0']);
  assert.deepEqual((await charted(page)).sums, [1, 0, 0, 0, 0, 0]);
  assert.doesNotMatch(await page.locator('main').innerText(), /example\.test|Last backup|Nodes/);
  await visit(page, '#/reports');
  await page.getByText('No reports yet.').waitFor();
});
