// Makes an image small enough for a signature, which the server stores with the identity.

/** The width in a message. The image has twice as many pixels, for sharp screens. */
const WIDTH_PX = 240;
/** The longest data URL. An identity can have 90,000 octets. */
const URL_OCTETS = 60_000;

/** Returns undefined if the file is no image, or cannot be made small enough. */
export async function smallImage(file: Blob): Promise<{ url: string; width: number } | undefined> {
  const bitmap = await createImageBitmap(file).catch(() => undefined);
  if (!bitmap) return undefined;
  const width = Math.min(bitmap.width, WIDTH_PX);
  const canvas = document.createElement("canvas");
  for (const [scale, type] of [[2, "image/png"], [1, "image/png"], [1, "image/jpeg"]] as const) {
    canvas.width = Math.min(bitmap.width, width * scale);
    canvas.height = Math.max(1, Math.round((bitmap.height * canvas.width) / bitmap.width));
    const context = canvas.getContext("2d");
    if (!context) return undefined;
    context.fillStyle = type === "image/jpeg" ? "white" : "transparent";
    context.fillRect(0, 0, canvas.width, canvas.height);
    context.drawImage(bitmap, 0, 0, canvas.width, canvas.height);
    const url = canvas.toDataURL(type, 0.85);
    if (url.length <= URL_OCTETS) return { url, width };
  }
  return undefined;
}
