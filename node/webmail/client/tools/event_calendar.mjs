// @ts-check
// Compiles EventCalendar from its sources. Its own bundle assigns to `innerHTML`, which Trusted Types refuse.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join } from "node:path";

const root = dirname(createRequire(import.meta.url).resolve("@event-calendar/core/package.json"));

/** The package's entry, without the views that the webmail does not use. */
const ENTRY = `
  import { mount, unmount } from "svelte";
  import Calendar from "./Calendar.svelte";
  export { default as DayGrid } from "./plugins/day-grid";
  export { default as Interaction } from "./plugins/interaction";
  export { default as TimeGrid } from "./plugins/time-grid";
  export const createCalendar = (target, plugins, options) => mount(Calendar, { target, props: { plugins, options } });
  export const destroyCalendar = unmount;`;

/** Replaces the part of Svelte that creates a Trusted Types policy for any string. Compiled as a tree, nothing calls it. */
const NO_MARKUP = `
  export function create_trusted_html() { throw new Error("no markup from strings"); }
  export const create_fragment_from_html = create_trusted_html;`;

/**
 * Writes Svelte's flags into its source. As imported constants, they would keep its debugging code in the bundle.
 * @param {string} source
 */
const inProduction = (source) =>
  source.replace(/^import .* from 'esm-env';/m, "").replace(/\bDEV\b/g, "false").replace(/\bBROWSER\b/g, "true");

/**
 * Removes the roles of a table, which must not contain the buttons that stand for events, and the landmarks inside
 * the grid. The style sheet, which the calendar imports itself, selects by class.
 * @param {string} source
 */
const withoutTable = (source) =>
  source
    .replace("import './styles/index.css';", "")
    .replace(/(?<=<\/?)(article|aside|header|nav|section)\b/g, "div")
    .replace(/\s(role|aria-colspan|aria-colindex)="(?!button")[^"]*"|\saria-label="[^"]*"|\s\{role\}/g, "");

/** @type {import("esbuild").Plugin} */
export const eventCalendar = {
  name: "event-calendar",
  setup(build) {
    build.onResolve({ filter: /^@event-calendar\/core$/ }, () => ({ path: "event-calendar", namespace: "sterna" }));
    build.onLoad({ filter: /^event-calendar$/, namespace: "sterna" }, () => ({ contents: ENTRY, resolveDir: join(root, "src") }));
    build.onLoad({ filter: /\/svelte\/src\/.*\.js$/ }, ({ path }) => ({
      contents: path.endsWith("/dom/reconciler.js") ? NO_MARKUP : inProduction(readFileSync(path, "utf8")),
    }));
    build.onLoad({ filter: /\.svelte(\.js)?$/ }, async ({ path }) => {
      const { compile, compileModule } = await import("svelte/compiler");
      const source = readFileSync(path, "utf8");
      const { js } = path.endsWith(".js")
        ? compileModule(source, {})
        : compile(withoutTable(source), { fragments: "tree", discloseVersion: false, runes: true });
      return { contents: js.code };
    });
  },
};
