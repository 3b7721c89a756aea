// Modules that only the bundler knows.

declare module "*.css";

/** A hash of the files that run together in a page, from tools/build.mjs. */
declare const BUILD_VERSION: string;
