// Lets HTML refer by `cid:` to the parts that it names by their Content-Location (RFC 2557).

import type { EmailBodyPart } from "../core";
import { resolve } from "./urls";

function locationOf({ headers }: EmailBodyPart): string | undefined {
  return headers?.find(({ name }) => name.toLowerCase() === "content-location")?.value.replace(/\s*\n\s*/g, "").trim();
}

/** Returns the Content-ID of a part, or one that stands for its location. */
export function contentIdOf(part: EmailBodyPart): string | null {
  return part.cid ?? (locationOf(part) ? `located-${part.partId ?? ""}` : null);
}

/** Returns the HTML of `part` with `cid:` URLs for the images among `files`. It is not sanitized. */
export function withLocatedImages(html: string, part: EmailBodyPart, files: EmailBodyPart[]): string {
  const base = locationOf(part);
  const located = new Map(files.flatMap((file) => {
    const location = locationOf(file);
    return location ? [[resolve(location, base), file] as const] : [];
  }));
  if (located.size === 0) return html;
  return html.replace(/<(img|body|table|td)\s[^<>]*>/gi, (tag) =>
    tag.replace(/(\s(?:src|background)\s*=\s*)("[^"]*"|'[^']*'|[^\s>]+)/i, (whole, name: string, value: string) => {
      const file = located.get(resolve(value.replace(/^["']|["']$/g, "").replaceAll("&amp;", "&"), base));
      return file ? `${name}"cid:${(contentIdOf(file) ?? "").replace(/["%&<>]/g, encodeURIComponent)}"` : whole;
    }),
  );
}
