// Decides which URLs of a message may be links or sources of images.

const LINK_SCHEMES = ["http:", "https:", "mailto:", "tel:"];
/** These run code, hold a document of their own, or name something within the browser. */
const REFUSED_SCHEME = /^(\w*script|mocha|data|blob|about|filesystem|view-source|jar|mhtml|cid|x-msg):/i;
/** Each relative URL gets a copy of the base. */
const BASE_CHARACTERS = 500;

function parse(text: string): URL | null {
  const trimmed = text.trim();
  try {
    // Without a base, no URL can lead into this server by being relative.
    return new URL(trimmed.startsWith("//") ? `https:${trimmed}` : trimmed);
  } catch {
    return null;
  }
}

/** Returns the absolute URL to which a link may lead, or null. */
export function linkTarget(text: string): string | null {
  const url = parse(/^www\./i.test(text) ? `http://${text}` : text);
  if (!url || !LINK_SCHEMES.includes(url.protocol)) return null;
  // `https://bank.example@evil.example` only serves to mislead.
  url.username = "";
  url.password = "";
  return url.href;
}

/**
 * Returns the target of a link that the webmail does not open, such as `file:`, `sip:` or a Windows path, or null. It is
 * shown for copying, and passed on in a quote.
 */
export function inertTarget(text: string): string | null {
  const target = text.replace(/[\p{Cc}\p{Bidi_Control}]/gu, "").trim();
  // Without a base, a path from the root names nothing.
  return /^([#/?]|$)/.test(target) || REFUSED_SCHEME.test(target.replace(/\s/g, "")) ? null : target;
}

/** Returns a relative URL as an absolute one, and any other as it is. `base` is that of the message's `base` element. */
export function resolve(text: string, base: string | undefined): string {
  if (base === undefined || base.length > BASE_CHARACTERS || /^\s*([a-z][\w+.-]*:|www\.|#|\\\\|$)/i.test(text)) return text;
  try {
    return new URL(text, parse(base.replace(/^\\\\/, "file://")) ?? undefined).href;
  } catch {
    return text;
  }
}

/** Returns the `cid:` or web URL from which an image may be fetched on its behalf, or null. */
export function imageSource(text: string): string | null {
  const trimmed = text.trim();
  if (/^cid:./i.test(trimmed)) return `cid:${trimmed.slice(4)}`;
  const url = parse(trimmed);
  return url && /^https?:$/.test(url.protocol) ? url.href : null;
}

/** Opens a web link in a new tab, which learns nothing of this page. */
export function openLink(text: string): void {
  const target = linkTarget(text);
  if (target?.startsWith("http")) window.open(target, "_blank", "noopener,noreferrer");
}
