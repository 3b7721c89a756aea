// Everything that turns foreign HTML or text into nodes. No other folder parses HTML.

export { htmlToText, textToFragment, withFixedSpaces } from "./convert";
export { watchCopies, withCopiedImages } from "./copy";
export { directParagraphs, directionOf } from "./direction";
export { importHtml, sanitizeForEditor, serializeForSending, type Losses } from "./editor";
export { knownOf } from "./history";
export type { ImageLoader } from "./images";
export { fitForParser } from "./limits";
export { contentIdOf, withLocatedImages } from "./locations";
export { MailFrame } from "./MailFrame";
export { firstDirection, fixDirections } from "./paragraphs";
export { countImages, isOnlyImage, withPastedImages } from "./paste";
export { PlainText } from "./PlainText";
export { offerForPrinting, printDocument, type PrintedMessage, type Printout } from "./print";
export type { Earlier, Known } from "./quoted";
export { targetOfLink, type Omission } from "./purify";
export { decodeRaster, isRaster, rasterType, rasterUrl, releaseUrl } from "./raster";
export { backdropOf, makeReadable, textColorOf } from "./readable";
export { sanitizeMail, type SafeMail } from "./sanitize";
export { Shade } from "./shade";
export { flowedOf, unflow } from "./text";
export { linkTarget, openLink } from "./urls";
