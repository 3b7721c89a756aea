// The HTTPS service on loopback that `tests/support/https_service.rs` describes.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { dirname, join } from 'node:path';

import { server } from './server.mjs';

export const service = JSON.parse(readFileSync(join(dirname(server.configuration), 'service.json'), 'utf8'));
export const serviceUrl = `https://127.0.0.1:${service.port}`;

/** Serves requests, and returns a function that stops the service. */
export async function listen(handler) {
  const https = createServer({ cert: readFileSync(service.certificate), key: readFileSync(service.key) }, handler);
  await once(https.listen(service.port, '127.0.0.1'), 'listening');
  return () => https.close().closeAllConnections();
}
