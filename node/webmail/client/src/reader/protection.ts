// Says whether a message is signed or encrypted. The webmail has no keys, so it verifies and decrypts nothing.

import { isSignature, leavesOf, t, type Leaf } from "../core";
import type { Content } from "./message";
import { valuesOf } from "./verdict";

export type Protection = "signed" | "partlySigned" | "encrypted" | "unreadable";

/** Returns what a part of S/MIME is that the server has not unwrapped. A signed or encrypted file has another name. */
function opaqueKind({ part: { type, name, headers } }: Leaf): Protection | undefined {
  if (name === null ? !/^application\/(x-)?pkcs7-mime$/.test(type) : name.toLowerCase() !== "smime.p7m") return undefined;
  return /smime-type="?(signed|compressed|certs)/i.test(valuesOf(headers ?? [], "content-type")[0] ?? "") ? "unreadable" : "encrypted";
}

export function protectionOf({ bodyStructure, bodyValues }: Pick<Content, "bodyStructure" | "bodyValues">): Protection | undefined {
  const leaves = leavesOf(bodyStructure);
  const texts = leaves.flatMap(({ part }) => (part.type === "text/plain" ? (bodyValues[part.partId ?? ""]?.value ?? []) : []));
  const hasArmor = (kind: string) => texts.some((text) => `\n${text}`.includes(`\n-----BEGIN PGP ${kind}-----`));
  const isOpenPgp = ({ part, around }: Leaf) => part.type === "application/pgp-encrypted" && (part.name === null || around[0]?.type === "multipart/encrypted");
  if (leaves.some(isOpenPgp) || hasArmor("MESSAGE")) return "encrypted";
  const opaque = leaves.map(opaqueKind).find(Boolean);
  if (opaque) return opaque;
  if (!leaves.some(isSignature)) return hasArmor("SIGNED MESSAGE") ? "signed" : undefined;
  const isCovered = leaves.map(({ around }) => around.some(({ type }) => type === "multipart/signed"));
  return isCovered.includes(true) && isCovered.includes(false) ? "partlySigned" : "signed";
}

export function protectionText(protection: Protection): string {
  if (protection === "signed") return t("This message is signed, not verified.");
  if (protection === "partlySigned") return t("A part of this message is signed, not verified.");
  return protection === "encrypted"
    ? t("This message is encrypted. Open it in a mail program that has your S/MIME or OpenPGP key.")
    : t("This message is in a form of S/MIME that needs a mail program.");
}
