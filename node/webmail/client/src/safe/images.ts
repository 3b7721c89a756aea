// Gives a message in the frame its images, as URLs that request nothing.

import { isLocalImage } from "./raster";
import type { SafeMail } from "./sanitize";

/** Returns a URL of `rasterUrl` for a `cid:` or web source, or null if the image is not to be shown. Never rejects. */
export type ImageLoader = (source: string) => Promise<string | null>;

/** Returns the sources of the missing images in `body`, each with the function that shows its URL. */
function missing(body: HTMLElement, mail: SafeMail): { source: string; show: (url: string | null | undefined) => void }[] {
  const place = (source: string, use: (url: string) => void) => ({
    source,
    show: (url: string | null | undefined) => void (url && isLocalImage(url) && use(url)),
  });
  const images = Array.from(body.querySelectorAll<HTMLImageElement>("img[data-source]:not([src])"), (image) =>
    place(image.dataset.source ?? "", (url) => image.setAttribute("src", url)),
  );
  const backgrounds = mail.backgrounds.map((source, number) =>
    place(source, (url) => body.style.setProperty(`--image-${String(number)}`, `url("${url.replace(/\s/g, "")}")`)),
  );
  return [...images, ...backgrounds];
}

/** Shows the images in `body`, which is a live copy of the message. Resolves when each has its URL or has failed. */
export async function showImages(body: HTMLElement, mail: SafeMail, load: ImageLoader, onShown?: (source: string) => void): Promise<void> {
  await Promise.all(
    missing(body, mail).map(async ({ source, show }) => {
      show(isLocalImage(source) ? source : await load(source));
      onShown?.(source);
    }),
  );
}

/** Shows those images that are loaded already. */
export function showImagesAtOnce(body: HTMLElement, mail: SafeMail, loaded: (source: string) => string | undefined): void {
  for (const { source, show } of missing(body, mail)) show(isLocalImage(source) ? source : loaded(source));
}
