// The requests that the server sends to other sites for a message. Only 127.0.0.1 is an allowed private address.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import net from 'node:net';

import { bob, listener, password, url } from './harness.mjs';

const GIF = Buffer.from('R0lGODlhAQABAAAAACH5BAEAAAAALAAAAAABAAEAAAIBAAA=', 'base64');
const json = { 'Content-Type': 'application/json' };

const login = await fetch(`${url}v1/session`, { method: 'POST', headers: json, body: JSON.stringify({ login: bob, password, mail_only: true }) });
const headers = { ...json, Cookie: login.headers.get('Set-Cookie').split(';')[0], 'X-CSRF-Token': (await login.json()).csrf_token };
const ask = (route, target) => fetch(`${url}mail/${route}`, { method: 'POST', headers, body: JSON.stringify({ url: target }) });

async function refusal(route, target) {
  const response = await ask(route, target);
  assert.equal(response.status, 502, target);
  return (await response.json()).detail;
}

let forbiddenConnections = 0;
const forbidden = net.createServer((socket) => {
  forbiddenConnections += 1;
  socket.destroy();
});
await once(forbidden.listen(0, '127.0.0.2'), 'listening');
const forbiddenHost = `127.0.0.2:${forbidden.address().port}`;

function respond(request, response) {
  const redirects = { '/moved': '/image', '/loop': '/loop', '/inside': `http://${forbiddenHost}/` };
  if (redirects[request.url]) response.writeHead(302, { Location: redirects[request.url], 'Set-Cookie': 'seen=1' }).end();
  else if (request.url === '/svg') response.writeHead(200, { 'Content-Type': 'image/png' }).end('<svg xmlns="http://www.w3.org/2000/svg"/>');
  else if (request.url === '/large') response.write(GIF, () => response.end(Buffer.alloc(10 << 20)));
  else response.writeHead(200, { 'Content-Type': 'text/html' }).end(GIF);
}
const site = await listener(respond);
const secureSite = await listener(respond, { isSecure: true });

for (const target of [`${site.url}/moved`, `${secureSite.url}/image`]) {
  const image = await ask('image', target);
  assert.equal(image.headers.get('Content-Type'), 'image/gif');
  assert.deepEqual(Buffer.from(await image.arrayBuffer()), GIF);
}
assert.deepEqual(site.requests.map((one) => Object.keys(one.headers).sort().join()), Array(2).fill('accept,host,user-agent'));
assert.match(await refusal('image', `${site.url}/svg`), /not a raster image/);
assert.match(await refusal('image', `${site.url}/large`), /too large/);
assert.match(await refusal('image', `${site.url}/loop`), /too many redirects/);
assert.match(await refusal('image', `${site.url}/inside`), /no public address/);
assert.match(await refusal('image', `http://${forbiddenHost}/`), /no public address/);
assert.match(await refusal('image', `ftp://${forbiddenHost}/`), /must be valid/);

assert.equal((await ask('unsubscribe', `${secureSite.url}/leave`)).status, 204);
const { method, body, headers: sent } = secureSite.requests.at(-1);
assert.deepEqual([method, body, sent.cookie], ['POST', 'List-Unsubscribe=One-Click', undefined]);
assert.match(await refusal('unsubscribe', `${site.url}/leave`), /begin with https/);
assert.match(await refusal('unsubscribe', `${secureSite.url}/moved`), /status 302/);
assert.match(await refusal('unsubscribe', `https://${forbiddenHost}/`), /no public address/);
assert.equal(forbiddenConnections, 0);

// The limit of 30 counts in fixed minutes, so one of two neighbouring minutes must reach it.
const statuses = await Promise.all(Array.from({ length: 61 }, async () => (await ask('unsubscribe', '')).status));
assert.deepEqual([...new Set(statuses)].sort(), [429, 502]);
