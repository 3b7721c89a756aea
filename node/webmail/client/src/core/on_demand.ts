// Loads the files of the program that the first view does not need.

import { signal } from "@preact/signals";
import type * as ExtrasModule from "../extras";
import { checkConnection } from "./connection";
import { RequestError } from "./errors";
import { t } from "./i18n";
import { isObject, specified } from "./json";

/** During an upgrade, a node has sent the file of another version. */
export class OtherVersion extends Error {
  constructor() {
    super(t("The webmail has been updated. Reload the page to use this part."));
  }
}

/** A file below `/mail/` that exports its `version`. Nothing of another version is used. */
export class OnDemand<T> {
  readonly loaded = signal<T | undefined>(undefined);
  private loading: Promise<T> | undefined;
  private failures = 0;

  constructor(
    private readonly name: string,
    private readonly open: (module: unknown) => T | Promise<T>,
  ) {}

  /** After a failure, the next call asks the server again. */
  load(): Promise<T> {
    this.loading ??= this.request().catch((error: unknown) => {
      this.failures++;
      this.loading = undefined;
      throw error;
    });
    return this.loading;
  }

  private async request(): Promise<T> {
    // A browser does not import a URL twice, even if that has failed.
    const url = `/mail/${this.name}?build=${BUILD_VERSION}&attempt=${this.failures}`;
    const module: unknown = await import(url).catch(() => undefined);
    if (!isObject(module)) {
      void checkConnection();
      throw new RequestError(0);
    }
    if (module.version !== BUILD_VERSION) throw new OtherVersion();
    const opened = await this.open(module);
    this.loaded.value = opened;
    return opened;
  }
}

export type Extras = typeof ExtrasModule;

/** What tools/extras.mjs wraps around the code. */
interface Unlinked {
  styles: string;
  link: (require: () => unknown, module: object) => Extras;
}

export const extras = new OnDemand("extras.js", async (module) => {
  const { styles, link } = specified<Unlinked>(module);
  // This is the running app.js, so nothing is requested.
  const app: unknown = await import(import.meta.url);
  const linked = link(() => app, {});
  document.head.append(Object.assign(document.createElement("style"), { textContent: styles }));
  return linked;
});
