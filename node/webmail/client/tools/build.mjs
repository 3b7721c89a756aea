// @ts-check
// Builds the files that the server includes. Usage: build.mjs [--out FOLDER]; the default is node/webmail/served.
// The output depends only on the sources and the lock file, not on where they are.

import { build } from "esbuild";
import { createHash } from "node:crypto";
import { cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { parseArgs } from "node:util";
import { client, shared } from "./bundle.mjs";
import { buildApp } from "./extras.mjs";
import { buildPdf } from "./pdf.mjs";

/** The licences under which a library may be bundled. Of `A OR B`, one is enough. */
const LICENCES = ["MIT", "ISC", "Apache-2.0", "BSD-2-Clause", "BSD-3-Clause", "0BSD"];

/** Stands for the version until the files are built. It is as long as a version, so the source maps stay right. */
const NO_VERSION = "version-of-the-build";

/**
 * Returns the name, version and licence text of a package.
 * @param {string} folder
 */
function licenceOf(folder) {
  const { name, version, license } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
  const chosen = String(license).replace(/[()]/g, "").split(" OR ").find((one) => LICENCES.includes(one));
  if (!chosen) throw new Error(`${name} has the licence ${license}, which is not allowed`);
  const file = readdirSync(folder).sort().find((one) => /^licen[cs]e/i.test(one));
  // The folder `licenses` has the texts of packages that come without one.
  const path = file ? join(folder, file) : join(client, "licenses", `${name.replace("/", "-")}.txt`);
  const text = readFileSync(path, "utf8").replaceAll("\r", "").trim();
  return `${name} ${version} (${chosen})\n\n${text}\n`;
}

const { values } = parseArgs({ options: { out: { type: "string" } } });
const outdir = resolve(values.out ?? join(client, "../served"));
mkdirSync(outdir, { recursive: true });

/** @satisfies {import("esbuild").BuildOptions} */
const options = {
  ...shared,
  outdir,
  minify: true,
  metafile: true,
  define: { BUILD_VERSION: JSON.stringify(NO_VERSION) },
  legalComments: "none",
  target: ["chrome114", "firefox126", "safari17"],
};
const pdf = await buildPdf(options);
const [app, grid, small] = await Promise.all([
  buildApp(options),
  build({ ...options, write: false, format: "esm", entryPoints: { grid: "src/calendar/grid_library.ts" } }),
  build({ ...options, format: "iife", entryPoints: { boot: "src/boot.ts", worker: "src/worker/worker.ts" } }),
]);
const results = [await pdf.result, app.result, grid, small];

// The files that run together in a page have one version, which changes with each of them.
const files = Object.entries({ ...app.files, "grid.js": grid.outputFiles[0]?.text ?? "" });
const code = files.filter(([name]) => !name.endsWith(".map"));
const version = createHash("sha256").update(JSON.stringify(code)).digest("hex").slice(0, NO_VERSION.length);
for (const [name, text] of files) writeFileSync(join(outdir, name), text.replaceAll(NO_VERSION, version));

// The maps name each source from the client's folder, wherever the output and the packages are.
for (const path of ["app.js.map", "app.css.map", "extras.js.map"].map((name) => join(outdir, name))) {
  /** @type {{ sources: string[] }} */
  const map = JSON.parse(readFileSync(path, "utf8"));
  const sources = map.sources.map((source) => /node_modules\/.*/.exec(source)?.[0] ?? relative(client, resolve(outdir, source)));
  writeFileSync(path, JSON.stringify({ ...map, sources }));
}

const packages = results
  .flatMap((result) => Object.values(result.metafile.outputs))
  .flatMap((output) => Object.entries(output.inputs))
  .filter(([, input]) => input.bytesInOutput > 0)
  .flatMap(([path]) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []);
const licences = [...new Set(packages)].map((folder) => licenceOf(resolve(client, folder))).sort();
const heading = "Sterna's webmail contains these libraries.\n";
writeFileSync(join(outdir, "licenses.txt"), [heading, ...licences, ...pdf.licences].join(`\n${"-".repeat(80)}\n\n`));
cpSync(join(client, "icons"), outdir, { recursive: true });
