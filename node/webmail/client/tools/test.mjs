// @ts-check
// Bundles the unit tests and runs them in Node.js. Usage: test.mjs [FOLDER]

import { build } from "esbuild";
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { shared, sources } from "./bundle.mjs";

const tests = sources(/\.test\.tsx?$/).filter((path) => path.startsWith(`src/${process.argv[2] ?? ""}`));
if (!tests.length) throw new Error("there are no such tests");
const outdir = mkdtempSync(join(tmpdir(), "sterna-webmail-"));
try {
  await build({
    ...shared,
    entryPoints: tests,
    outdir,
    outbase: "src",
    outExtension: { ".js": ".mjs" },
    platform: "node",
    format: "esm",
    sourcemap: "inline",
    loader: { ".css": "empty" },
  });
  const files = tests.map((path) => join(outdir, path.replace(/^src\/(.*)\.tsx?$/, "$1.mjs")));
  const command = ["--enable-source-maps", "--test", "--test-reporter=spec", ...files];
  process.exitCode = spawnSync(process.execPath, command, { stdio: "inherit" }).status ?? 1;
} finally {
  rmSync(outdir, { recursive: true });
}
