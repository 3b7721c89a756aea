// Finds the parts of a message that are neither its text nor its files. gateway/message/src/files.rs has the same rules.

import type { EmailBodyPart } from "./mail";

const SIGNATURE_TYPE = /^application\/(pgp|(x-)?pkcs7)-signature$/;
/** Forms of the text for watches and for other programs. */
const OTHER_FORM = /^text\/(enriched|watch-html|x-amp-html)$/;

/** A part without subparts, and the multiparts around it, the innermost first. */
export interface Leaf {
  part: EmailBodyPart;
  around: EmailBodyPart[];
}

export function leavesOf(part: EmailBodyPart, around: EmailBodyPart[] = []): Leaf[] {
  const inner = [part, ...around];
  return part.subParts?.length ? part.subParts.flatMap((one) => leavesOf(one, inner)) : [{ part, around }];
}

/** A mailing list can take a signature out of its multipart. One with another name is that of a file. */
export function isSignature({ part, around: [parent] }: Leaf): boolean {
  const name = part.name?.toLowerCase();
  const followsSigned = parent?.type === "multipart/signed" && parent.subParts?.[0] !== part;
  if (followsSigned && (SIGNATURE_TYPE.test(part.type) || name === "signature.asc")) return true;
  return name === "smime.p7s" || (SIGNATURE_TYPE.test(part.type) && (name === undefined || name === "signature.asc"));
}

/** Returns the ids of the parts that are not shown, offered or forwarded. */
export function hiddenParts(structure: EmailBodyPart): Set<string | null> {
  const isHidden = (leaf: Leaf) => {
    const { part, around } = leaf;
    const isControl = part.type === "application/pgp-encrypted" && around[0]?.subParts?.[0] === part;
    return isSignature(leaf) || isControl || (OTHER_FORM.test(part.type) && part.name === null);
  };
  return new Set(leavesOf(structure).filter(isHidden).map(({ part }) => part.partId));
}
