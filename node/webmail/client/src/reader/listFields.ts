// Finds the way to leave a mailing list (RFC 2369, RFC 8058).

import { ownFields, valuesOf, type Field, type Verdict } from "./verdict";

/** Each way that the list offers. The first that exists is the best. */
export interface Ways {
  oneClick: string | undefined;
  mailto: string | undefined;
  page: string | undefined;
}

/** Returns the ways to unsubscribe, or undefined if the message names none. */
export function waysToLeave(fields: Field[], verdict: Verdict): Ways | undefined {
  // The fields of this server's own lists need no signature.
  const own = ownFields(fields);
  const isOwn = valuesOf(own, "list-unsubscribe").length > 0;
  const lists = valuesOf(isOwn ? own : fields, "list-unsubscribe");
  const posts = valuesOf(isOwn ? own : fields, "list-unsubscribe-post");
  const urls = Array.from((lists[0] ?? "").replaceAll(" ", "").matchAll(/<([^<>]+)>/g), (match) => match[1] ?? "");
  const find = (scheme: RegExp) => urls.find((url) => scheme.test(url));
  const offers = lists.length === 1 && posts.length === 1 && posts[0] === "List-Unsubscribe=One-Click";
  const oneClick = offers && (isOwn || isSigned(fields, verdict)) ? find(/^https:\/\//i) : undefined;
  // A message to several addresses is no request to unsubscribe.
  const mailto = find(/^mailto:[^?,;@%]+@[^?,;@%]+(\?(subject|body)=[^&]*(&(subject|body)=[^&]*)?)?$/i);
  const page = find(/^https?:\/\//i);
  return (mailto ?? page) === undefined ? undefined : { oneClick, mailto, page };
}

/** Returns whether a valid DKIM signature covers both fields (RFC 8058 §4). */
function isSigned(fields: Field[], { signatures }: Verdict): boolean {
  const all = valuesOf(fields, "dkim-signature").map((value) => value.toLowerCase().replaceAll(" ", "").split(";"));
  const covers = (tags: string[]) => {
    const names = tags.find((tag) => tag.startsWith("h="))?.slice(2).split(":") ?? [];
    return names.includes("list-unsubscribe") && names.includes("list-unsubscribe-post");
  };
  return signatures.some(({ domain, selector }) => {
    // The result names only domain and selector, which an invalid signature may have too.
    const candidates = all.filter((tags) => tags.includes(`d=${domain}`) && tags.includes(`s=${selector}`));
    return candidates.length > 0 && candidates.every(covers);
  });
}
