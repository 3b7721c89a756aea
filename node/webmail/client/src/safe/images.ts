// Gives a message in the frame its images, as URLs that request nothing.

import { isLocalImage } from "./raster";
import type { SafeMail } from "./sanitize";

/** Returns a URL of `rasterUrl` for a `cid:` or web source, or null if the image is not to be shown. Never rejects. */
export type ImageLoader = (source: string) => Promise<string | null>;

/** Shows the images in `body`, which is a live copy of the message. Resolves when each has its URL or has failed. */
export async function showImages(body: HTMLElement, mail: SafeMail, load: ImageLoader): Promise<void> {
  const show = async (source: string, use: (url: string) => void) => {
    const url = isLocalImage(source) ? source : await load(source);
    if (url !== null && isLocalImage(url)) use(url);
  };
  const images = Array.from(body.querySelectorAll<HTMLImageElement>("img[data-source]:not([src])"), (image) =>
    show(image.dataset.source ?? "", (url) => image.setAttribute("src", url)),
  );
  const backgrounds = mail.backgrounds.map((source, number) =>
    show(source, (url) => body.style.setProperty(`--image-${String(number)}`, `url("${url.replace(/\s/g, "")}")`)),
  );
  await Promise.all([...images, ...backgrounds]);
}
