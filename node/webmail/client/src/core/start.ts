// What the server has written into the page about the user.

import { parseJson, specified } from "./json";

export interface Start {
  address: string;
  name: string;
  accountId: string;
  csrfToken: string;
  brand: { name: string; logo: string | null };
  preferences: Record<string, unknown>;
  mayAdminister: boolean;
}

/** Unit tests have no page. */
const WITHOUT_PAGE: Start = {
  address: "",
  name: "",
  accountId: "",
  csrfToken: "",
  brand: { name: "", logo: null },
  preferences: {},
  mayAdminister: false,
};

/** `csrfToken` changes with a new login. */
export const start: Start =
  typeof document === "undefined"
    ? WITHOUT_PAGE
    : specified<Start>(parseJson(document.getElementById("start")?.textContent));
