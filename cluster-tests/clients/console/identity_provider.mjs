// An OpenID provider: the package `oidc-provider`, with a login page that asks only for the user's id.

import { generateKeyPairSync, sign } from 'node:crypto';
import { text } from 'node:stream/consumers';
import { pathToFileURL } from 'node:url';

import { require } from './server.mjs';
import { listen, serviceUrl } from './service.mjs';

const { default: Provider } = await import(pathToFileURL(require.resolve('oidc-provider')));

const newKey = () => generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
const LOGIN_PAGE = '<!doctype html><title>Provider</title><form method="post"><input name="user" aria-label="User"></form>';

/** Signs a token anew with changed claims. */
function altered(token, changes, key) {
  const [header, claims] = token.split('.');
  const changed = Buffer.from(JSON.stringify({ ...JSON.parse(Buffer.from(claims, 'base64url')), ...changes })).toString('base64url');
  return `${header}.${changed}.${sign('sha256', Buffer.from(`${header}.${changed}`), key).toString('base64url')}`;
}

async function interact(provider, request, response) {
  const { params } = await provider.interactionDetails(request, response);
  if (request.method === 'GET') return response.setHeader('Content-Type', 'text/html').end(LOGIN_PAGE);
  const accountId = new URLSearchParams(await text(request)).get('user');
  if (!accountId) return provider.interactionFinished(request, response, { error: 'access_denied', error_description: '<b>No</b>' });
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

/** Returns the request handler of a provider. */
function handler(issuer, consoleUrl, users, control) {
  const key = newKey();
  const provider = new Provider(issuer, {
    clients: [{ client_id: 'console', client_secret: "the console's secret", redirect_uris: [consoleUrl] }],
    jwks: { keys: [key.export({ format: 'jwk' })] },
    cookies: { keys: [crypto.randomUUID()] },
    claims: { email: ['email', 'email_verified'], groups: ['groups'] },
    features: { devInteractions: { enabled: false } },
    pkce: { required: () => true },
    ttl: Object.fromEntries(['AccessToken', 'Grant', 'IdToken', 'Interaction', 'Session'].map((name) => [name, 3600])),
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, email_verified: true, ...users[sub] }) }),
  });
  provider.use(async (context, next) => {
    await next();
    if (context.path === '/token' && context.body.error) await control.onRefusal?.();
    if (context.path === '/token' && context.body.id_token && control.changes) {
      context.body.id_token = altered(context.body.id_token, control.changes, control.isForged ? newKey() : key);
    }
  });
  const serve = provider.callback();
  return (request, response) => (request.url.startsWith('/interaction/') ? interact(provider, request, response) : serve(request, response));
}

/**
 * Starts the provider, and a second one with the host name `localhost`. `users` has the claims by id. The result's `changes`
 * replaces claims of the next ID tokens, and with `isForged` they are signed with an unknown key. The refusal of a code waits
 * for `onRefusal`.
 */
export async function startProvider(consoleUrl, users) {
  const control = { changes: undefined, isForged: false, onRefusal: undefined };
  const [first, second] = [serviceUrl, serviceUrl.replace('127.0.0.1', 'localhost')].map((issuer) => handler(issuer, consoleUrl, users, control));
  control.stop = await listen((request, response) => (request.headers.host.startsWith('localhost') ? second : first)(request, response));
  return control;
}
