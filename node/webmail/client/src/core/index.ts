// What all parts of the webmail share: the JMAP client, the user's place, texts, preferences and shortcuts.

export { checkConnection, connection, successorId } from "./connection";
export * from "./errors";
export * from "./format";
export { http, type RequestOptions } from "./http";
export * from "./i18n";
export { setLanguage } from "./language";
export * from "./ids";
export * from "./jmap/batch";
export * from "./jmap/blobs";
export { CAPABILITY } from "./jmap/capabilities";
export * from "./jmap/chunks";
export type * from "./jmap/mail";
export type * from "./jmap/methods";
export * from "./jmap/push";
export * from "./jmap/session";
export type * from "./jmap/standard";
export * from "./json";
export * from "./notify";
export * from "./preferences";
export * from "./router";
export * from "./screen";
export * from "./shortcuts";
export * from "./start";
export { onLogout, stored } from "./storage";
export * from "./title";
