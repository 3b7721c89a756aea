// Decides which URLs of a message may be links or sources of images.

const LINK_SCHEMES = ["http:", "https:", "mailto:", "tel:"];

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
