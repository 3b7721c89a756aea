// Keeps the offer to install the app, which comes before the settings are loaded.

import { signal } from "@preact/signals";

declare global {
  interface WindowEventMap {
    beforeinstallprompt: Event & { prompt: () => Promise<unknown> };
  }
}

/** The browser's offer to install the app. It comes once, soon after the page has loaded. */
export const installation = signal<WindowEventMap["beforeinstallprompt"] | undefined>(undefined);
addEventListener("beforeinstallprompt", (event) => (installation.value = event));
