// Modules that only the bundler knows.

declare module "*.css";

/** The union of the `zh.ts` of all folders. */
declare module "sterna:chinese" {
  export const chinese: Record<string, string>;
}
