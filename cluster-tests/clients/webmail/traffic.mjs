// Measures a webmail by the browser's traffic: round trips, octets and times. docs/develop/performance.md#running-the-benchmarks has the method.

import http from 'node:http';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { gzipSync } from 'node:zlib';

import { PATIENCE, waitFor } from '../console/server.mjs';
import { newContext, submitLogin } from './browser.mjs';
import { ann } from './company.mjs';
import { account } from './jmap.mjs';
import { forward, listen, url } from './network.mjs';

/* global document, requestAnimationFrame */

const SUBJECT = 'Offer for the new hall';
const LAST_LINE = 'With kind regards';

/** Sterna's webmail. The files of `STERNA_WEBMAIL_FOLDER` are not compressed yet. */
export const STERNA = {
  url: `${url}mail/`,
  row: '.mail-row',
  isLogin: ({ method, url: path }) => method === 'POST' && path === '/v1/session',
  logIn: (page) => submitLogin(page, ann),
  needsCompression: Boolean(process.env.STERNA_WEBMAIL_FOLDER),
};

/** Stores the message that is opened, in HTML as most mail is. Returns a function that removes it. */
async function storeNewest() {
  const { call, store } = await account(ann);
  const html = `${'<p>The quick brown fox jumps over the <b>lazy</b> dog.</p>'.repeat(40)}<p>${LAST_LINE}</p>`;
  // Other messages may have the present second.
  const id = await store({ subject: SUBJECT, html, date: Date.now() + 1000 });
  return () => call('Email/set', { destroy: [id] });
}

/** Logs the time at which the inbox and the message first show. It runs in the browser. */
function reportViews([row, subject, lastLine]) {
  if (globalThis.parent !== globalThis) return;
  const shows = (element, text) => element?.checkVisibility() && element.textContent.includes(text);
  const views = new Map([
    ['inbox', () => [...document.querySelectorAll(row)].some((one) => shows(one, subject))],
    ['message', () => [...document.querySelectorAll('iframe')].some((frame) => frame.checkVisibility() && shows(frame.contentDocument?.body, lastLine))],
  ]);
  (function check() {
    for (const [view, isShown] of views) if (isShown() && views.delete(view)) console.debug(`shown ${view} ${Date.now()}`);
    if (views.size > 0) requestAnimationFrame(check);
  })();
}

/** A proxy that counts the octets of responses. It delays them by `delayMs`; without that, `rounds` releases them. */
class Link {
  octets = 0;
  /** The time and the octets when the answer to the login went to the browser. */
  login;
  #held = [];
  #unanswered = 0;
  #lastActivity = Date.now();

  constructor(program, { delayMs = 0, quietMs }) {
    Object.assign(this, { program, delayMs, quietMs });
    this.server = http.createServer((request, response) => this.#pass(request, response));
  }

  async #pass(request, response) {
    this.#lastActivity = Date.now();
    this.#unanswered++;
    let isAnswered = false;
    const noteAnswer = () => {
      if (!isAnswered) this.#unanswered--;
      isAnswered = true;
    };
    response.on('close', noteAnswer);
    await sleep(this.delayMs / 2);
    forward(request, response, new URL(this.program.url).port, async (answer) => {
      noteAnswer();
      await (this.login && !this.delayMs ? new Promise((release) => this.#held.push(release)) : sleep(this.delayMs / 2));
      this.#count(answer);
      if (this.program.isLogin(request)) this.login = { time: Date.now(), octets: this.octets };
      this.#lastActivity = Date.now();
      response.writeHead(answer.statusCode, answer.headers).flushHeaders();
      pipeline(answer, response, () => {});
    });
  }

  #count(answer) {
    const { headers, rawHeaders } = answer;
    this.octets += rawHeaders.join(': ').length;
    const isText = /text\/(html|css|javascript)|json|javascript|svg/.test(headers['content-type']);
    if (this.delayMs || !this.program.needsCompression || !isText || headers['content-encoding']) {
      answer.on('data', (chunk) => { this.octets += chunk.length; });
      return;
    }
    const chunks = [];
    answer.on('data', (chunk) => chunks.push(chunk)).on('end', () => { this.octets += gzipSync(Buffer.concat(chunks)).length; });
  }

  /** Waits until the browser has asked for all that it can without a further response. */
  quiet() {
    return waitFor('a pause in the traffic', () => this.#unanswered === 0 && Date.now() - this.#lastActivity > this.quietMs);
  }

  /** Releases all waiting responses together, again and again, until `isDone`. Returns how often that was. */
  async rounds(isDone) {
    let count = 0;
    for (const end = Date.now() + 5 * PATIENCE; Date.now() < end; await sleep(20)) {
      await this.quiet();
      if (isDone(this.#held.length)) return count;
      if (this.#held.length === 0) continue;
      count++;
      this.#lastActivity = Date.now();
      for (const release of this.#held.splice(0)) release();
    }
    throw new Error(`${this.program.url} has not finished after ${count} round trips`);
  }
}

/** Logs in with an empty cache, and opens the newest message. */
async function visit(program, options) {
  const removeNewest = await storeNewest();
  const link = new Link(program, options);
  const origin = `http://127.0.0.1:${await listen(link.server)}`;
  const context = await newContext({});
  const shown = {};
  context.on('console', (entry) => {
    const [word, view, time] = entry.text().split(' ');
    if (word === 'shown') shown[view] = Number(time);
  });
  await context.addInitScript(reportViews, [program.row, SUBJECT, LAST_LINE]);
  try {
    const page = await context.newPage();
    await page.goto(origin + new URL(program.url).pathname);
    // The key's event is only confirmed once the next page has its response.
    const loggedIn = program.logIn(page);
    await Promise.race([loggedIn.then(() => new Promise(() => {})), waitFor('the login', () => link.login)]);
    const inboxTrips = await link.rounds(() => shown.inbox);
    await link.rounds((waiting) => waiting === 0);
    const octets = { loginOctets: link.login.octets, firstOctets: link.octets - link.login.octets };
    const { x, y, width, height } = await page.locator(program.row, { hasText: SUBJECT }).first().boundingBox();
    const clicked = Date.now();
    await page.mouse.click(x + width / 2, y + height / 2);
    const messageTrips = await link.rounds(() => shown.message);
    await link.rounds((waiting) => waiting === 0);
    return { inboxTrips, messageTrips, ...octets, inboxMs: shown.inbox - link.login.time, messageMs: shown.message - clicked };
  } finally {
    await context.close();
    link.server.close().closeAllConnections();
    await removeNewest();
  }
}

/**
 * Returns the sequential round trips and the octets. A browser that pauses for more than `quietMs` between two requests
 * of one round trip gets too high a count. The count cannot be too low.
 */
export async function count(program, quietMs) {
  const { inboxTrips, messageTrips, loginOctets, firstOctets } = await visit(program, { quietMs });
  return { inboxTrips, messageTrips, loginOctets, firstOctets };
}

/** Returns the times until the inbox and the message show, with a delay for each round trip. */
export async function time(program, delayMs) {
  const { inboxMs, messageMs } = await visit(program, { delayMs, quietMs: 500 });
  return { inboxMs, messageMs };
}
