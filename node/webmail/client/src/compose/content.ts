// What a draft says. It is plain data, so that the browser can store it.

export interface Address {
  name: string | null;
  email: string;
}

export interface MessageRef {
  accountId: string;
  emailId: string;
}

/** An attachment, or an image in the text. */
export interface Part {
  key: string;
  name: string;
  type: string;
  charset: string | null;
  size: number;
  /** The Content-ID of an image in the text. */
  cid: string | null;
  /** Where the server has the file; null until it is uploaded. */
  blob: { accountId: string; blobId: string } | null;
}

/** The message that a draft answers or forwards, and the keyword that it gets when the draft is sent. */
export interface Answered extends MessageRef {
  keyword: "$answered" | "$forwarded";
}

export type RecipientRole = "to" | "cc" | "bcc";

export interface Content {
  identityId: string;
  from: Address;
  to: Address[];
  cc: Address[];
  bcc: Address[];
  replyTo: Address[];
  subject: string;
  isPlain: boolean;
  /** Plain text, or HTML in the form of the editor. */
  body: string;
  parts: Part[];
  inReplyTo: string[];
  references: string[];
  answered: Answered | null;
  /** The draft in a shared mailbox from which this one was opened. It is deleted when this one is sent. */
  sharedDraft: MessageRef | null;
}

export const RECIPIENT_ROLES: readonly RecipientRole[] = ["to", "cc", "bcc"];

export function isSameAddress(one: string, other: string): boolean {
  return one.toLowerCase() === other.toLowerCase();
}

/** Returns the addresses without repetitions, and without those in `except`. */
export function distinct(addresses: Address[], except: Address[] = []): Address[] {
  const seen = new Set(except.map((address) => address.email.toLowerCase()));
  return addresses.filter((address) => {
    const key = address.email.toLowerCase();
    return key !== "" && !seen.has(key) && Boolean(seen.add(key));
  });
}

export function recipientsOf(content: Pick<Content, RecipientRole>): Address[] {
  return distinct([...content.to, ...content.cc, ...content.bcc]);
}

/** Returns the parts that go with the message. An image that was deleted from the text stays in the draft for undo. */
export function usedParts(content: Content): Part[] {
  return content.parts.filter((part) => part.cid === null || content.body.includes(`cid:${part.cid}`));
}

export function partsOctets(content: Content): number {
  return usedParts(content).reduce((sum, part) => sum + part.size, 0);
}

/** Returns a media type that a single part may have. */
export function partType(type: string): string {
  const isValid = /^[\w!#$&^.+-]+\/[\w!#$&^.+-]+$/.test(type) && !/^multipart\//i.test(type);
  return isValid ? type.toLowerCase() : "application/octet-stream";
}
