// Makes `blob:` URLs, and only of raster images: such a URL has the page's origin, so HTML or SVG behind it could run.

const RASTER_TYPE = /^image\/(png|jpeg|gif|webp|avif|bmp)$/;
const RASTER_DATA = /^data:image\/(png|jpe?g|gif|webp|avif|bmp);base64,[a-z0-9+/=\s]*$/i;

const ALIASES = new Map([
  ["image/jpg", "image/jpeg"],
  ["image/pjpeg", "image/jpeg"],
  ["image/x-png", "image/png"],
  ["image/x-ms-bmp", "image/bmp"],
]);

const ownUrls = new Map<string, Blob>();

/** Returns whether this media type is that of a raster image that browsers show. */
export function isRaster(type: string): boolean {
  return RASTER_TYPE.test(type);
}

/** Returns the raster type of a file, also if its sender has used an old type or none. */
export function rasterType(type: string, name?: string | null): string | null {
  const extension = /\.(\w+)$/.exec(name ?? "")?.[1] ?? "";
  const given = (type === "application/octet-stream" ? `image/${extension}` : type).toLowerCase();
  const usual = ALIASES.get(given) ?? given;
  return isRaster(usual) ? usual : null;
}

/** Returns a `blob:` URL, or null if the blob is no raster image. */
export function rasterUrl(blob: Blob): string | null {
  if (!isRaster(blob.type)) return null;
  const url = URL.createObjectURL(blob);
  ownUrls.set(url, blob);
  return url;
}

/** Returns the image behind a URL of `rasterUrl`. */
export function rasterAt(url: string): Blob | undefined {
  return ownUrls.get(url);
}

/** Returns the image in a `data:` URL, if that is a raster image. */
export function decodeRaster(url: string): Blob | undefined {
  const subtype = RASTER_DATA.exec(url)?.[1];
  if (subtype === undefined) return undefined;
  try {
    const octets = Uint8Array.from(atob(url.slice(url.indexOf(",") + 1)), (octet) => octet.charCodeAt(0));
    return new Blob([octets], { type: rasterType(`image/${subtype}`) ?? "" });
  } catch {
    return undefined;
  }
}

/** Frees the memory behind a URL of `rasterUrl`. */
export function releaseUrl(url: string): void {
  if (ownUrls.delete(url)) URL.revokeObjectURL(url);
}

/** Returns whether the URL holds a raster image itself, so that showing it requests nothing. */
export function isLocalImage(url: string): boolean {
  return ownUrls.has(url) || RASTER_DATA.test(url);
}
