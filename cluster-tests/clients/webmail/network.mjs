// What stands between the browser and the server, and a web server that counts what it is asked for.

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import net from 'node:net';
import { extname, join } from 'node:path';
import { pipeline } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

import { api, ports, server, waitFor } from '../console/server.mjs';

const PIXEL = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');
const BUILT_TYPES = { '.js': 'text/javascript', '.css': 'text/css', '.json': 'application/json' };

/** The ports of a cluster's living nodes. The first serves the browser. */
const nodePorts = server.nodes?.map((node) => node.ports.http);

/** Returns the port on loopback at which a server now listens. */
export async function listen(service) {
  await once(service.listen(0, '127.0.0.1'), 'listening');
  return service.address().port;
}

function sendImage(_, response) {
  response.writeHead(200, { 'Content-Type': 'image/png' }).end(PIXEL);
}

/** Returns the certificate and the key of the server under test. */
function credentials() {
  const [, certificate, key] = /^certificate = "(.*)"\nkey = "(.*)"$/m.exec(readFileSync(server.configuration, 'utf8'));
  return { cert: readFileSync(certificate), key: readFileSync(key) };
}

/** Starts a web server that notes its requests. With `isSecure` it has a certificate that the server under test trusts. */
export async function listener(respond = sendImage, { isSecure = false } = {}) {
  const seen = { requests: [], connections: 0 };
  const service = isSecure ? https.createServer(credentials()) : http.createServer();
  service.on('connection', () => seen.connections++);
  service.on('request', async (request, response) => {
    const { method, url, headers } = request;
    request.octets = await buffer(request).catch(() => Buffer.alloc(0));
    seen.requests.push({ method, url, headers, body: request.octets.toString() });
    respond(request, response);
  });
  return Object.assign(seen, { url: `${isSecure ? 'https' : 'http'}://127.0.0.1:${await listen(service)}` });
}

function balancer() {
  return listen(net.createServer({ noDelay: true }, (browser) => {
    const node = net.connect({ port: nodePorts[0], host: '127.0.0.1', noDelay: true });
    pipeline(browser, node, browser, () => [browser, node].forEach((socket) => socket.destroy()));
  }));
}

/** Kills the node that serves the browser, and waits until the others accept a write. */
export async function killServingNode() {
  nodePorts.shift();
  process.kill(server.nodes[0].pid, 'SIGKILL');
  let attempt = 0;
  await waitFor('a new leader', () => api('POST', '/domains', { name: `probe${attempt++}.test` }).catch(() => false));
}

/** Passes a request on to a port, and calls `answer` with the response. A failure on either side ends the other. */
export function forward(request, response, port, answer) {
  const { method, url: path, headers } = request;
  const onward = http.request({ host: '127.0.0.1', port, method, path, headers, agent: false }, answer);
  onward.on('error', () => response.destroy());
  response.on('close', () => onward.destroy());
  request.pipe(onward);
}

/** Returns the page with the inline script that `change` makes of its own, and makes the policy in `headers` allow that. */
function withBootScript(page, change, headers) {
  if (!page.includes('id="start"')) return page;
  const hash = (source) => createHash('sha256').update(source).digest('base64');
  return page.replace(/<script>(.*?)<\/script>/s, (_, original) => {
    const script = change(original);
    headers['content-security-policy'] = headers['content-security-policy'].replace(hash(original), hash(script));
    return `<script>${script}</script>`;
  });
}

/** Starts a proxy that serves the built files in `folder` instead of those in the binary. */
function replaceBundle(port, folder) {
  return listen(http.createServer((request, response) => {
    const name = /^\/mail\/([\w.-]*)(\?|$)/.exec(request.url)?.[1];
    const isBuilt = name && extname(name) in BUILT_TYPES && existsSync(join(folder, name));
    if (name === '') delete request.headers['accept-encoding'];
    if (isBuilt) delete request.headers['if-none-match'];
    forward(request, response, port, async (answer) => {
      const { statusCode, headers } = answer;
      if (!isBuilt && (name !== '' || statusCode !== 200)) {
        response.writeHead(statusCode, headers).flushHeaders();
        pipeline(answer, response, () => {});
        return;
      }
      const original = await text(answer).catch(() => '');
      const body = isBuilt ? readFileSync(join(folder, name)) : withBootScript(original, () => readFileSync(join(folder, 'boot.js'), 'utf8'), headers);
      for (const field of ['content-length', 'content-encoding']) delete headers[field];
      if (isBuilt) headers['content-type'] = `${BUILT_TYPES[extname(name)]}; charset=utf-8`;
      response.writeHead(200, headers).end(body);
    });
  }));
}

const { STERNA_WEBMAIL_FOLDER: folder } = process.env;
const serverPort = nodePorts ? await balancer() : ports.http;

/** The origin at which the browser reaches the server. */
export const url = `http://127.0.0.1:${folder ? await replaceBundle(serverPort, folder) : serverPort}/`;

/**
 * Starts a proxy before the server, so that all browsers meet the same conditions. It notes each request's path, delays
 * each round trip by `delayMs`, and runs `script` first in the webmail's page. With `dropsPolicy`, that page has no policy.
 */
export async function proxy({ delayMs = 0, script = '', dropsPolicy = false }) {
  const paths = [];
  const port = await listen(http.createServer(async (request, response) => {
    paths.push(request.url);
    const isPage = /^\/mail\/(\?|$)/.test(request.url);
    if (isPage) delete request.headers['accept-encoding'];
    await sleep(delayMs);
    forward(request, response, new URL(url).port, async (answer) => {
      const { statusCode, headers } = answer;
      if (!isPage || statusCode !== 200) {
        response.writeHead(statusCode, headers).flushHeaders();
        pipeline(answer, response, () => {});
        return;
      }
      const page = withBootScript(await text(answer).catch(() => ''), (original) => `${script};${original}`, headers);
      delete headers['content-length'];
      if (dropsPolicy) delete headers['content-security-policy'];
      response.writeHead(200, headers).end(page);
    });
  }));
  return { paths, url: `http://127.0.0.1:${port}/` };
}
