// Requests to the admin API, which is on the same host.

/** An error response, or a request that got no response. */
class ApiError extends Error {
  constructor(status, kind, message) {
    super(message);
    this.status = status;
    this.kind = kind;
  }
}

let csrfToken = '';
let onLogout = () => {};

/** Calls `listener` when the session has ended. */
export function whenLoggedOut(listener) {
  onLogout = listener;
}

/** Builds a URL path from encoded segments and query parameters. Empty parameters are left out. */
export function path(parts, parameters = {}) {
  const encoded = parts.map((part) => encodeURIComponent(part)).join('/');
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined && value !== null && value !== '');
  const query = new URLSearchParams(given).toString();
  return query ? `${encoded}?${query}` : encoded;
}

async function send(method, where, body) {
  const headers = { 'X-CSRF-Token': csrfToken };
  if (body !== undefined) headers['Content-Type'] = 'application/json';
  let response;
  try {
    response = await fetch(`v1/${where}`, { method, headers, body: body === undefined ? undefined : JSON.stringify(body) });
  } catch {
    throw new ApiError(0, 'unavailable', 'The server is not responding.');
  }
  if (response.ok) return response;
  const answer = await response.json().catch(() => ({}));
  const { kind = 'internal', message = response.statusText } = answer.error ?? {};
  if (response.status === 401 && where !== 'session') onLogout();
  throw new ApiError(response.status, kind, message);
}

async function request(method, where, body) {
  return (await send(method, where, body)).json();
}

export const get = (where) => request('GET', where);
export const post = (where, body) => request('POST', where, body ?? {});
export const put = (where, body) => request('PUT', where, body);
export const patch = (where, body) => request('PATCH', where, body);
export const remove = (where) => request('DELETE', where);

/** Sends a request for a long operation, and returns the result from the last line of the response. */
export async function work(method, where, body) {
  const text = await (await send(method, where, body)).text();
  const last = JSON.parse(text.trim().split('\n').pop());
  if (last.error) throw new ApiError(500, last.error.kind, last.error.message);
  return last.result;
}

/** Logs in, and stores the CSRF token for later requests. */
export async function logIn(login, password, code) {
  const session = await post('session', { login, password, code });
  csrfToken = session.csrf_token;
  return session;
}

/** Returns the session of this browser, or `undefined` if it is not logged in. */
export async function currentSession() {
  try {
    const session = await get('session');
    csrfToken = session.csrf_token;
    return session;
  } catch (error) {
    if (error.status === 401) return undefined;
    throw error;
  }
}
