// The server that a test in `cluster-tests/tests/console` has started, as its environment describes it.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';

/** Loads a package from the folders in `NODE_PATH`, which `import` does not search. */
export const require = createRequire(import.meta.url);

export const server = JSON.parse(process.env.STERNA_TEST_SERVER);
export const { password, ports } = server;
export const url = `http://127.0.0.1:${ports.http}/`;

/** Time limit of each wait, in milliseconds. It is long enough for a busy machine. */
export const PATIENCE = 60_000;

/** Returns the first true result of `read`. */
export async function waitFor(what, read) {
  for (const end = Date.now() + PATIENCE; Date.now() < end; await setTimeout(50)) {
    const found = await read();
    if (found) return found;
  }
  throw new Error(`timed out waiting for ${what}`);
}

/** Sends a request with the admin token. Returns the reply, or the result of a long operation. */
export async function api(method, path, body) {
  const token = readFileSync(join(server.data, 'admin.token'), 'utf8').trim();
  const headers = { Authorization: `Bearer ${token}`, ...(body && { 'Content-Type': 'application/json' }) };
  const response = await fetch(`${url}v1${path}`, { method, headers, body: body && JSON.stringify(body) });
  const reply = JSON.parse((await response.text()).trim().split('\n').pop());
  if (reply.error) throw Object.assign(new Error(`${method} ${path}: ${reply.error.message}`), { status: response.status });
  return response.headers.get('Content-Type').includes('ndjson') ? reply.result : reply;
}

function run(program, args, input) {
  return new Promise((resolve, reject) => {
    const child = execFile(program, args, (error, stdout) => (error ? reject(error) : resolve(stdout)));
    // A program that fails may not have read its input.
    child.stdin.on('error', () => {}).end(input);
  });
}

/** Runs a `sterna` command, and returns its output. */
export function sterna(args, input = '') {
  return run(server.binary, [...args, '--config', server.configuration], input);
}

/** Sends a message: to port 25, or by submission if `isSubmitted`. Fails if the server refuses it. */
export function send({ from, to, subject, headers = [], text = 'Hello.', isSubmitted = false }) {
  const recipients = [to].flat();
  const lines = [`From: ${from}`, `To: ${recipients.join(', ')}`, `Subject: ${subject}`, `Date: ${new Date().toUTCString()}`,
    `Message-ID: <${crypto.randomUUID()}@${from.split('@')[1]}>`, ...headers, '', text, ''];
  return transfer({ from, recipients, content: lines.join('\r\n'), isSubmitted });
}

/** Like `send`, for the text of a whole message. */
export function transfer({ from, recipients, content, isSubmitted = false }) {
  const target = isSubmitted
    ? [`smtps://localhost:${ports.submissions}/client.test`, '--cacert', server.authority, '--user', `${from}:${password}`]
    : [`smtp://127.0.0.1:${ports.mx}/mail.${from.split('@')[1]}`];
  const envelope = ['--mail-from', from, ...recipients.flatMap((one) => ['--mail-rcpt', one])];
  return run('curl', ['--silent', '--show-error', '--noproxy', '*', ...target, ...envelope, '--upload-file', '-'], content);
}

/** Logs in by IMAP, passes the ImapFlow client to `work`, and returns its result. */
export async function imap(user, work, pass = password) {
  const { ImapFlow } = require('imapflow');
  const tls = { ca: readFileSync(server.authority) };
  const client = new ImapFlow({ host: 'localhost', port: ports.imaps, secure: true, tls, auth: { user, pass }, logger: false });
  try {
    await client.connect();
    return await work(client);
  } finally {
    client.close();
  }
}
