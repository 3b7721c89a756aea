// The messages between the page and the worker that draws a PDF. The worker answers one request at a time.
// In WebKit it can read no blob.

export type Request =
  | { kind: "open"; file: ArrayBuffer; password: string }
  | { kind: "draw"; number: number; widthPixels: number }
  /** The content of pdf.bin, after the worker has asked for it. */
  | { kind: "resources"; file: ArrayBuffer };

/** A piece of text. `matrix` maps a line of the height 1, which begins at the origin, to the page. */
export interface TextRun {
  text: string;
  matrix: number[];
  length: number;
}

/** The size of a page, in points. */
export interface Size {
  width: number;
  height: number;
}

export interface Opened extends Size {
  kind: "opened";
  pages: number;
}

export interface Drawn extends Size {
  kind: "drawn";
  /** An `ImageBitmap` can arrive empty in WebKit. */
  pixels: ImageData;
  runs: TextRun[];
  /** Whether a picture or a font could not be read. */
  isIncomplete: boolean;
}

export type Answer = Opened | Drawn | { kind: "locked" | "failed" | "needsResources" };
