// Types that all modules of the console share. `.ci/check-console` generates `api.d.ts` from the OpenAPI document.

import type { components, paths } from './api';

type Method = 'get' | 'post' | 'put' | 'patch' | 'delete';
type Operations = {
  [Path in keyof paths]: {
    [One in Method]: paths[Path] extends Record<One, infer Found> ? { route: `${Uppercase<One>} ${Path}`; operation: Found } : never;
  }[Method];
}[keyof paths];
type Operation = { [One in Operations as One['route']]: One['operation'] };

type Body<Content> = Content extends { 'application/json': infer Json } ? Json : Blob;
type Content<R extends Route> = Operation[R] extends { responses: { 200: { content: infer Found } } | { 201: { content: infer Found } } }
  ? Found
  : never;

declare global {
  /** A type of the API by its name, such as `Schema<'AccountView'>`. */
  type Schema<Name extends keyof components['schemas']> = components['schemas'][Name];

  /** Method and path, such as `GET /accounts/{address}`. */
  type Route = keyof Operation;

  /** What a request to a route consists of. */
  type RouteRequest<R extends Route> =
    (Operation[R] extends { parameters: infer Given } ? Omit<Given, 'header' | 'cookie'> : never) &
    (Operation[R] extends { requestBody: { content: infer Found } } ? { body: Body<Found> }
      : Operation[R] extends { requestBody?: never } ? { body?: never }
      : Operation[R] extends { requestBody?: { content: infer Found } } ? { body?: Body<Found> } : never) & {
      /** An earlier reply. The request fails if its object has changed since. */
      unchanged?: object;
      signal?: AbortSignal;
    };

  /** The arguments after the route: the request may be left out if it has no required part. */
  type RouteArguments<R extends Route> = {} extends RouteRequest<R> ? [RouteRequest<R>?] : [RouteRequest<R>];

  type Reply<R extends Route> = Content<R> extends { 'application/json': infer Json } ? Json : never;

  /** The result of a long operation. */
  type LongResult<R extends Route> = Content<R> extends { 'application/x-ndjson': infer Line }
    ? Line extends { result: infer Result } ? Result : never
    : never;

  /** An item of a route that returns pages. */
  type Item<R extends Route> = Reply<R> extends { items: (infer One)[] } ? One : never;

  /** What `h` accepts as content. Texts become text nodes. */
  type Child = Node | string | number | false | null | undefined | Child[];

  /** What the function `show` of a page gets: the parts of the path after the page's name, and the parameters. */
  type Visit = { session: Schema<'SessionView'>; parts: string[]; query: Record<string, string> };

  /** The values of a form by name: booleans of checkboxes, octets or `null` of size fields, otherwise texts. */
  type FormValues = Record<string, any>;
}
