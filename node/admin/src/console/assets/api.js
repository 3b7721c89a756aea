// Requests by path, for the modules that do not name their routes yet.

import { call, follow, queryOf } from './client.js';

export function path(parts, parameters = {}) {
  return parts.map((part) => encodeURIComponent(part)).join('/') + queryOf(parameters);
}

export const get = (where) => call(`GET /${where}`);
export const post = (where, body) => call(`POST /${where}`, { body: body ?? {} });
export const put = (where, body) => call(`PUT /${where}`, { body });
export const patch = (where, body) => call(`PATCH /${where}`, { body });
export const remove = (where) => call(`DELETE /${where}`);
export const work = (method, where, body) => follow(`${method} /${where}`, { body });
