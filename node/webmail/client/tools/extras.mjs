// @ts-check
// Builds app.js and extras.js, which share their modules. docs/develop/decisions.md#webmail has the reasons.

import { build, transform } from "esbuild";
import { basename } from "node:path";

/**
 * Returns the contents of the files by their names, and esbuild's results.
 * @param {import("esbuild").BuildOptions & { metafile: true }} options
 */
export async function buildApp(options) {
  // `extras.ts` imports `main.tsx`. So the common chunk is the whole of app.js, and the entry `main` only has its styles.
  const result = await build({
    ...options,
    write: false,
    format: "esm",
    splitting: true,
    entryPoints: { main: "src/main.tsx", extras: "src/extras.ts" },
    chunkNames: "app",
    sourcemap: "external",
    sourcesContent: false,
  });
  /** @type {(name: string) => string} */
  const text = (name) => {
    const file = result.outputFiles.find(({ path }) => basename(path) === name);
    if (!file) throw new Error(`esbuild has not written ${name}`);
    return file.text;
  };
  /** @type {(name: string) => string[]} */
  const inputs = (name) => Object.entries(result.metafile.outputs).flatMap(([path, output]) => (basename(path) === name ? Object.keys(output.inputs) : []));

  const own = inputs("extras.css").filter((path) => !inputs("main.css").includes(path));
  const contents = own.map((path) => `@import ${JSON.stringify(`./${path}`)};`).join("");
  const styles = await build({ ...options, write: false, stdin: { contents, loader: "css", resolveDir: options.absWorkingDir } });

  // An `import` of app.js would lack the query with which the page has loaded it, and so start it again. As a function,
  // the code gets the running app.js, and does not run before its version is checked.
  const extras = await transform(`${text("extras.js")}//# sourceMappingURL=data:application/json;base64,${Buffer.from(text("extras.js.map")).toString("base64")}`, {
    format: "cjs",
    minify: true,
    charset: "utf8",
    target: options.target,
    sourcemap: "external",
    sourcesContent: false,
    banner: `export const version=${options.define?.BUILD_VERSION},styles=${JSON.stringify(styles.outputFiles[0]?.text)};export function link(require,module){`,
    footer: "return module.exports}",
  });
  const files = {
    "app.js": `${text("app.js")}//# sourceMappingURL=app.js.map\n`,
    "app.js.map": text("app.js.map"),
    "app.css": `${text("main.css")}/*# sourceMappingURL=app.css.map */\n`,
    "app.css.map": text("main.css.map"),
    "extras.js": `${extras.code}//# sourceMappingURL=extras.js.map\n`,
    "extras.js.map": extras.map,
  };
  return { files, result };
}
