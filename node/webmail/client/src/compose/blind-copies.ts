// Removes Bcc from a raw message. The copy in Sent has that field, and would reveal it if forwarded as an attachment.

const LINE_FEED = 10;
const CARRIAGE_RETURN = 13;

export async function withoutBlindCopies(message: Blob): Promise<Blob> {
  const octets = new Uint8Array(await message.arrayBuffer());
  const decoder = new TextDecoder("latin1");
  const kept: BlobPart[] = [];
  let start = 0;
  let isBlind = false;
  while (start < octets.length && octets[start] !== LINE_FEED && octets[start] !== CARRIAGE_RETURN) {
    const end = octets.indexOf(LINE_FEED, start) + 1 || octets.length;
    const line = octets.subarray(start, end);
    const text = decoder.decode(line);
    if (!/^[ \t]/.test(text)) isBlind = /^(resent-)?bcc[ \t]*:/i.test(text);
    if (!isBlind) kept.push(line);
    start = end;
  }
  return new Blob([...kept, octets.subarray(start)], { type: "message/rfc822" });
}
