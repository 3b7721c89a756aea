// Draws the pages of a PDF with pdf.js, in a worker without an origin, a document or a network. No script of the PDF runs.

import "pdfjs-dist/legacy/build/pdf.worker.mjs";
import { getDocument, Util, type PDFDocumentProxy, type PDFPageProxy } from "pdfjs-dist/legacy/build/pdf.mjs";
import { specified } from "../core/json";
import type { Answer, Request, TextRun } from "./protocol";

/** A page is drawn with no more pixels. Safari on phones draws nothing above 16 million. */
const PAGE_PIXELS = 8_000_000;
/** A larger picture is left out. A4 at 1,200 dpi has 140 million pixels. */
const PICTURE_PIXELS = 150_000_000;
/** Further text of a page cannot be selected. */
const PAGE_RUNS = 5_000;

/** pdf.js reports what it leaves out only as a warning. */
const OMISSION = /Unable to decode image|Image exceeded|ignoring (XObject|errors)/;
/** It warns of a font only once, so all further pages may lack that font. */
const LOST_FONT = /translateFont failed/;

let port: MessagePort | undefined;
let pdf: PDFDocumentProxy | undefined;
let isIncomplete = false;
let lacksFont = false;
let resources: Promise<ArrayBuffer> | undefined;
let receiveResources: ((file: ArrayBuffer) => void) | undefined;

/** Reads character maps, fonts and decoders from pdf.bin: the length of an index, the index, and the files. */
class BinaryDataFactory {
  async fetch({ filename }: { filename: string }): Promise<Uint8Array> {
    resources ??= new Promise((resolve) => {
      receiveResources = resolve;
      port?.postMessage({ kind: "needsResources" } satisfies Answer);
    });
    const file = await resources;
    const start = 4 + new DataView(file).getUint32(0);
    const index = new Map(specified<[string, [number, number]][]>(JSON.parse(new TextDecoder().decode(file.slice(4, start)))));
    const range = index.get(filename);
    if (!range) throw new Error(`${filename} is not included`);
    return new Uint8Array(file.slice(start + range[0], start + range[1]));
  }
}

interface Surface {
  canvas: OffscreenCanvas;
}

class CanvasFactory {
  create(width: number, height: number) {
    const canvas = new OffscreenCanvas(width, height);
    return { canvas, context: canvas.getContext("2d", { willReadFrequently: true }) };
  }

  getNoAlphaContext(canvas: OffscreenCanvas) {
    return canvas.getContext("2d", { alpha: false, willReadFrequently: true });
  }

  reset({ canvas }: Surface, width: number, height: number): void {
    Object.assign(canvas, { width, height });
  }

  destroy(surface: Surface): void {
    this.reset(surface, 0, 0);
  }
}

/** Filters need a document. Without them, pdf.js computes masks pixel by pixel. */
class FilterFactory {
  addFilter = () => "none";
  addAlphaFilter = () => "none";
  addLuminosityFilter = () => "none";
  addKnockoutFilter = () => "none";
  destroy = () => undefined;
}

async function open(file: ArrayBuffer, password: string): Promise<Answer> {
  const task = getDocument({
    data: file,
    password,
    ownerDocument: specified(self),
    BinaryDataFactory,
    CanvasFactory,
    FilterFactory,
    useWorkerFetch: false,
    maxImageSize: PICTURE_PIXELS,
  });
  try {
    pdf = await task.promise;
  } catch (error) {
    await task.destroy();
    return { kind: error instanceof Error && error.name === "PasswordException" ? "locked" : "failed" };
  }
  const { width, height } = (await pdf.getPage(1)).getViewport({ scale: 1 });
  return { kind: "opened", pages: pdf.numPages, width, height };
}

async function runsOf(page: PDFPageProxy): Promise<TextRun[]> {
  const { transform } = page.getViewport({ scale: 1 });
  const runs: TextRun[] = [];
  // `getTextContent` iterates over this stream in a way that Safari lacks.
  const reader = specified<ReadableStream<Awaited<ReturnType<PDFPageProxy["getTextContent"]>>>>(page.streamTextContent()).getReader();
  for (let read = await reader.read(); !read.done; read = await reader.read()) {
    for (const item of read.value.items) {
      if (!("str" in item) || item.str === "" || runs.length >= PAGE_RUNS) continue;
      const [a = 1, b = 0, c = 0, d = 1, e = 0, f = 0] = specified<number[]>(Util.transform(transform, item.transform));
      runs.push({ text: item.str, matrix: [a, b, -c, -d, e, f], length: item.width / (Math.hypot(a, b) || 1) });
    }
  }
  return runs;
}

async function draw(page: PDFPageProxy, widthPixels: number): Promise<Answer> {
  const { width, height } = page.getViewport({ scale: 1 });
  const viewport = page.getViewport({ scale: Math.min(widthPixels / width, Math.sqrt(PAGE_PIXELS / (width * height)), 16_000 / height) });
  const canvas = new OffscreenCanvas(Math.ceil(viewport.width), Math.ceil(viewport.height));
  const context = new CanvasFactory().getNoAlphaContext(canvas);
  if (!context) return { kind: "failed" };
  isIncomplete = lacksFont;
  await page.render({ canvas: specified(canvas), viewport }).promise;
  const runs = await runsOf(page).catch(() => []);
  page.cleanup();
  return { kind: "drawn", pixels: context.getImageData(0, 0, canvas.width, canvas.height), width, height, runs, isIncomplete };
}

async function answer(request: Request): Promise<Answer | undefined> {
  if (request.kind === "resources") return void receiveResources?.(request.file);
  if (self.origin !== "null") return { kind: "failed" };
  if (request.kind === "open") return open(request.file, request.password);
  return pdf ? draw(await pdf.getPage(request.number), request.widthPixels) : { kind: "failed" };
}

console.warn = (message: unknown) => {
  lacksFont ||= LOST_FONT.test(String(message));
  isIncomplete ||= lacksFont || OMISSION.test(String(message));
};
// pdf.js draws in steps, one for each frame of a window.
Object.assign(self, { window: { requestAnimationFrame: (step: () => void) => void Promise.resolve().then(step) } });

onmessage = ({ ports: [given] }) => {
  if (!given) return;
  port = given;
  given.onmessage = async ({ data }: MessageEvent<Request>) => {
    const result = await answer(data).catch((): Answer => ({ kind: "failed" }));
    if (result) given.postMessage(result, result.kind === "drawn" ? [result.pixels.data.buffer] : []);
  };
};
