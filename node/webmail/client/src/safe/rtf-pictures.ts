// Finds the pictures in the RTF that Word puts on the clipboard beside its HTML (RTF 1.9.1, "Pictures").

/** The shares of a picture that are cut off at the left, top, right and bottom. */
export type Crop = [number, number, number, number];

export interface RtfPicture {
  /** Undefined for a metafile, which browsers do not show. */
  blob: Blob | undefined;
  /** As the document shows it, in pixels. */
  width: number;
  crop: Crop;
}

/** Groups that repeat a picture for old readers, or that the HTML does not have. */
const SKIPPED = /^(nonshppict|shprslt|listpicture|listtable|(header|footer)[lrf]?|objdata|background|mmathPict)$/;
const TWIPS_PER_PIXEL = 15;

/** Returns the pictures in the order of the text. */
export function rtfPictures(rtf: string): RtfPicture[] {
  const pictures: RtfPicture[] = [];
  const tokens = /\\([a-z]+)(-?\d+)? ?|\\[^]|[{}]|[^\\{}]+/gi;
  let depth = 0;
  let skippedDepth = Infinity;
  let open: { depth: number; words: Map<string, number>; hex: string } | undefined;
  for (let token = tokens.exec(rtf); token; token = tokens.exec(rtf)) {
    const [text, word, number] = token;
    if (text === "{") depth += 1;
    else if (text === "}") {
      if (open?.depth === depth) pictures.push(pictureOf(open.words, open.hex));
      if (open?.depth === depth) open = undefined;
      if (skippedDepth === depth) skippedDepth = Infinity;
      depth -= 1;
    } else if (word === "bin") tokens.lastIndex += Math.max(Number(number ?? 0), 0);
    else if (depth >= skippedDepth) continue;
    else if (word !== undefined && SKIPPED.test(word)) skippedDepth = depth;
    else if (word === "pict") open = { depth, words: new Map(), hex: "" };
    else if (open?.depth !== depth) continue;
    else if (word !== undefined) open.words.set(word, Number(number ?? 0));
    else if (!text.startsWith("\\")) open.hex += text;
  }
  return pictures;
}

function pictureOf(words: Map<string, number>, text: string): RtfPicture {
  const type = words.has("pngblip") ? "image/png" : words.has("jpegblip") ? "image/jpeg" : undefined;
  const hex = type ? text.replace(/\s+/g, "") : "";
  const octets = new Uint8Array(hex.length >> 1).map((_, at) => parseInt(hex.slice(2 * at, 2 * at + 2), 16));
  const share = (side: string, whole: string) => Math.max(words.get(`piccrop${side}`) ?? 0, 0) / (words.get(whole) || Infinity);
  const crop: Crop = [share("l", "picwgoal"), share("t", "pichgoal"), share("r", "picwgoal"), share("b", "pichgoal")];
  const twips = ((words.get("picwgoal") ?? 0) * (1 - crop[0] - crop[2]) * (words.get("picscalex") ?? 100)) / 100;
  return { blob: type && octets.length > 0 ? new Blob([octets], { type }) : undefined, width: twips / TWIPS_PER_PIXEL, crop };
}
