// Finds the images that pasted or dropped HTML only names: in the clipboard's RTF, among its files, or in this page.

import { copiedImage } from "./copy";
import { sanitizeForEditor } from "./editor";
import { decodeRaster, isRaster, rasterAt } from "./raster";
import { rtfPictures, type Crop, type RtfPicture } from "./rtf-pictures";
import { imageSource } from "./urls";
import { attributeOf, vmlShapes, withVmlImages } from "./word";

const IMAGE = /<img\s[^<>]*>/gi;
/** Word's HTML and RTF round a picture's width differently. */
const WIDTH_TOLERANCE_PX = 2;

interface Transfer {
  html: string;
  rtf: string;
  files: File[];
}

/** Returns a `data:` URL for an image, or undefined to leave it out. */
type Encoder = (image: Blob) => Promise<string | undefined>;
type Finder = () => Blob | Promise<Blob | undefined>;

export function countImages(html: string): number {
  return withVmlImages(html).match(IMAGE)?.length ?? 0;
}

/** Returns whether HTML has no more than one image, and neither text nor a table. */
export function isOnlyImage(html: string): boolean {
  const nodes = sanitizeForEditor(html);
  return nodes.textContent.trim() === "" && nodes.querySelectorAll("img, td").length <= 1;
}

/**
 * Returns the HTML with `data:` URLs for the images that are found. It is not sanitized. Returns no promise if nothing
 * has to be read, so that the next key comes after the paste. `encode` also gets the images that have such a URL.
 */
export function withPastedImages(transfer: Transfer, encode?: Encoder): string | Promise<string> {
  const html = withVmlImages(transfer.html);
  const tags = Array.from(html.matchAll(IMAGE), ([tag]) => tag);
  const finders = tags.map((tag) => finderOf(attributeOf(tag, "src") ?? "", transfer.files, encode !== undefined));
  const isLocal = (source: string) => imageSource(source) === null && !/^(data|blob):/i.test(source);
  const local = tags.flatMap((tag, at) => (!finders[at] && isLocal(attributeOf(tag, "src") ?? "") ? [{ tag, at }] : []));
  if (local.length > 0) for (const [at, finder] of fromRtf(local, html, transfer.rtf)) finders[at] = finder;
  if (!finders.some(Boolean)) return html;
  const read = async (finder: Finder | undefined) => {
    const image = await finder?.();
    return image && ((await (encode ?? dataUrl)(image)) ?? "");
  };
  return Promise.all(finders.map((finder) => read(finder).catch(() => undefined))).then((urls) => {
    let at = 0;
    return html.replace(IMAGE, (tag) => {
      const url = urls[at++];
      return url === undefined ? tag : tag.replace(/\ssrc\s*=\s*("[^"]*"|'[^']*'|[^\s>]+)/i, () => ` src="${url}"`);
    });
  });
}

function finderOf(source: string, files: File[], readsData: boolean): Finder | undefined {
  const file = source.startsWith("file:") ? files.find(({ name, type }) => isRaster(type) && source.endsWith(`/${encodeURI(name)}`)) : undefined;
  const image = copiedImage(source) ?? rasterAt(source) ?? file ?? (readsData ? decodeRaster(source) : undefined);
  if (image) return () => image;
  // Safari gives pasted images such URLs, and another tab has its own. The page's policy lets only an `img` read them.
  if (!source.startsWith(`blob:${location.origin}/`)) return undefined;
  return async () => {
    const element = Object.assign(new Image(), { src: source });
    await element.decode();
    return redrawn(element, "image/png", [0, 0, 0, 0]);
  };
}

/** Pairs images with the pictures of the RTF: by order if they are as many, and otherwise by order and width. */
function fromRtf(images: { tag: string; at: number }[], html: string, rtf: string): Map<number, Finder> {
  const shapes = vmlShapes(html);
  const shapeOf = (tag: string) => shapes.get(attributeOf(tag, "v:shapes") ?? "");
  // The RTF has no picture of a drawing or of a list's bullet.
  const wanted = images.filter(({ tag }) => shapeOf(tag) !== null && attributeOf(tag, "alt") !== "*");
  const pictures = rtfPictures(rtf);
  const finders = new Map<number, Finder>();
  let next = 0;
  for (const { tag, at } of wanted) {
    const fits = ({ width }: RtfPicture) => Math.abs(width - Number(attributeOf(tag, "width"))) <= WIDTH_TOLERANCE_PX;
    const found = pictures.length === wanted.length ? next : pictures.findIndex((picture, index) => index >= next && fits(picture));
    const picture = pictures[found];
    if (!picture) continue;
    next = found + 1;
    const { blob } = picture;
    const crop = picture.crop.some(Boolean) ? picture.crop : vmlCrop(shapeOf(tag) ?? "");
    // What the author has cropped away must not be sent.
    if (blob) finders.set(at, crop.some(Boolean) ? async () => redrawn(await createImageBitmap(blob), blob.type, crop) : () => blob);
  }
  return finders;
}

function vmlCrop(imageData: string): Crop {
  const share = (side: string) => {
    const text = attributeOf(imageData, `crop${side}`) ?? "";
    return Math.max(parseFloat(text) || 0, 0) / (text.endsWith("f") ? 65_536 : 1);
  };
  return [share("left"), share("top"), share("right"), share("bottom")];
}

function redrawn(image: ImageBitmap | HTMLImageElement, type: string, [left, top, right, bottom]: Crop): Promise<Blob | undefined> {
  const canvas = document.createElement("canvas");
  canvas.width = Math.max(1, Math.round(image.width * (1 - left - right)));
  canvas.height = Math.max(1, Math.round(image.height * (1 - top - bottom)));
  canvas.getContext("2d")?.drawImage(image, -Math.round(image.width * left), -Math.round(image.height * top));
  return new Promise((resolve) => canvas.toBlob((blob) => resolve(blob ?? undefined), type));
}

function dataUrl(image: Blob): Promise<string | undefined> {
  return new Promise((resolve) => {
    const reader = new FileReader();
    reader.onloadend = () => resolve(typeof reader.result === "string" ? reader.result : undefined);
    reader.readAsDataURL(image);
  });
}
