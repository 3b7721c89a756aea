// Reads what this server has found out about a message on its arrival.
//
// The server writes its fields above its own Received field, and everything of the sender's is below that. So a
// sender can neither add to the result nor hide it.

export interface Field {
  name: string;
  value: string;
}

export interface Verdict {
  /** Whether the server has judged the message as junk. */
  isJunk: boolean;
  /** The codes of docs/reference/verdicts.md, the weightiest first. */
  reasons: string[];
  /** Whether a login, SPF or DKIM confirms the domain in From. */
  isAuthenticated: boolean;
  /** The valid DKIM signatures. */
  signatures: { domain: string; selector: string }[];
}

/** Returns the unfolded values of the fields with this name, which is given in lower case. */
export function valuesOf(fields: Field[], name: string): string[] {
  const named = fields.filter((field) => field.name.toLowerCase() === name);
  return named.map((field) => field.value.replace(/\s+/g, " ").trim());
}

/** Returns the fields that the server has added, up to its Received. Mail that it has not received has none. */
export function ownFields(fields: Field[]): Field[] {
  const names = fields.map((field) => field.name.toLowerCase());
  const end = names.indexOf("received") + 1;
  const isDelivered = names[0] === "return-path" && names[1] === "delivered-to";
  // Automatic replies have no Received field of this server, and their text may come from a user.
  return isDelivered && !names.slice(0, end).includes("from") ? fields.slice(0, end) : [];
}

/** Returns the verdict on a message with this header and these addresses in From. */
export function readVerdict(fields: Field[], authors: string[]): Verdict {
  const own = ownFields(fields);
  const status = valuesOf(own, "x-spam-status")[0] ?? "";
  const tests = (status.split("tests=")[1] ?? "").split(",").map((test) => test.trim().split("="));
  // Only the quarantine of a milter has no score, and it decides alone.
  tests.sort((one, other) => Number(other[1] ?? 1000) - Number(one[1] ?? 1000));
  // A quoted value comes from the sender, and may look like a result.
  const results = (valuesOf(own, "authentication-results")[0] ?? "").toLowerCase().replace(/"[^"]*"/g, "").split(";");
  const passed = (method: string) => results.filter((result) => result.trim().startsWith(`${method}=pass `));
  const signatures = passed("dkim").map((result) => ({
    domain: property(result, "header.d"),
    selector: property(result, "header.s"),
  }));
  const confirmed = [
    ...passed("dmarc").map((result) => property(result, "header.from")),
    ...passed("spf").map((result) => property(result, "smtp.mailfrom")),
    ...signatures.map(({ domain }) => domain),
  ];
  const hasOneAuthor = authors.length === 1 && valuesOf(fields, "from").length === 1;
  const domain = hasOneAuthor ? (authors[0]?.split("@").pop()?.toLowerCase() ?? "") : "";
  const hasFailed = results.some((result) => result.trim().startsWith("dmarc=fail"));
  const isAligned = !hasFailed && confirmed.some((name) => areAligned(name, domain));
  // A Sieve script can change From before it redirects a submitted message.
  const isOfSender = areAligned(/@([^@]+)>$/.exec(valuesOf(own, "return-path")[0] ?? "")?.[1]?.toLowerCase() ?? "", domain);
  // A login confirms only the Resent fields of resent mail.
  const isResent = fields.some((field) => /^resent-(from|sender)$/i.test(field.name.trim()));
  const isSubmitted = isOfSender && !isResent && /^by \S+ with (HTTP|\S+A) id /.test(valuesOf(own, "received")[0] ?? "");
  return {
    isJunk: status.startsWith("Yes"),
    reasons: tests.map(([code = ""]) => code).filter((code) => code !== "" && code !== "none"),
    isAuthenticated: domain !== "" && (isAligned || isSubmitted),
    signatures,
  };
}

function property(result: string, name: string): string {
  return result.split(" ").find((word) => word.startsWith(`${name}=`))?.slice(name.length + 1) ?? "";
}

function areAligned(one: string, other: string): boolean {
  return one !== "" && (one === other || one.endsWith(`.${other}`) || other.endsWith(`.${one}`));
}
