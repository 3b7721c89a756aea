// @ts-check
// Builds what draws a PDF: the worker pdf.js, and pdf.bin with the data that only some files need.

import { build } from "esbuild";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { fileURLToPath } from "node:url";

const library = dirname(fileURLToPath(import.meta.resolve("pdfjs-dist/package.json")));

/** The other standard fonts come from the system. */
const FILES = ["wasm/jbig2.wasm", "wasm/openjpeg.wasm", "standard_fonts/FoxitDingbats.pfb", "standard_fonts/FoxitSymbol.pfb"];
const LICENCES = ["cmaps/LICENSE", "standard_fonts/LICENSE_FOXIT", "wasm/LICENSE_JBIG2", "wasm/LICENSE_OPENJPEG", "wasm/LICENSE_PDFJS_JBIG2", "wasm/LICENSE_PDFJS_OPENJPEG"];

/** Returns the length of an index, the index with the range of each file, and the files. */
function resources() {
  const maps = readdirSync(join(library, "cmaps")).filter((name) => name.endsWith(".bcmap")).sort();
  const files = [...maps.map((name) => `cmaps/${name}`), ...FILES].map((path) => ({ path, content: readFileSync(join(library, path)) }));
  let end = 0;
  const index = Buffer.from(JSON.stringify(files.map(({ path, content }) => [basename(path), [end, (end += content.length)]])));
  const length = Buffer.alloc(4);
  length.writeUInt32BE(index.length);
  return Buffer.concat([length, index, ...files.map(({ content }) => content)]);
}

/**
 * Writes both files. Returns the result with the bundled packages, and the licences of the data.
 * @param {import("esbuild").BuildOptions & { outdir: string }} options
 */
export async function buildPdf(options) {
  const drawing = await build({
    ...options,
    format: "iife",
    entryPoints: ["src/pdf/drawing.ts"],
    define: { "import.meta.url": '"about:blank"' },
    metafile: true,
    write: false,
  });
  const define = { DRAWING_SOURCE: JSON.stringify(drawing.outputFiles[0]?.text ?? "") };
  await build({ ...options, format: "iife", entryPoints: { pdf: "src/pdf/launcher.ts" }, define });
  writeFileSync(join(options.outdir, "pdf.bin"), resources());
  const licences = LICENCES.map((path) => `pdfjs-dist, ${path}\n\n${readFileSync(join(library, path), "utf8").replaceAll("\r", "").trim()}\n`);
  return { result: drawing, licences };
}
