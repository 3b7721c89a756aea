// Everything that turns foreign HTML or text into nodes. No other folder parses HTML.

export { htmlToText, textToFragment } from "./convert";
export { sanitizeForEditor, serializeForSending } from "./editor";
export type { ImageLoader } from "./images";
export { MailFrame } from "./MailFrame";
export { PlainText } from "./PlainText";
export { printDocument, type PrintedMessage } from "./print";
export { isRaster, rasterType, rasterUrl, releaseUrl } from "./raster";
export { sanitizeMail, type SafeMail } from "./sanitize";
export { linkTarget, openLink } from "./urls";
