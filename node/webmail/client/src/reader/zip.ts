// Writes a ZIP archive without compression (APPNOTE 6.3 §4.3). Files are read piece by piece, and never copied.

/** Most file systems allow 255 octets. The rest is for a number and for the extension. */
const STEM_OCTETS = 200;
const VERSION = 20;
const UTF8_NAMES = 1 << 11;

let crcTable: Uint32Array | undefined;

async function crcOf(blob: Blob): Promise<number> {
  const table = (crcTable ??= Uint32Array.from({ length: 256 }, (_, octet) => {
    let value = octet;
    for (let bit = 0; bit < 8; bit += 1) value = value & 1 ? 0xedb88320 ^ (value >>> 1) : value >>> 1;
    return value;
  }));
  let crc = -1;
  for (let start = 0; start < blob.size; start += 1 << 20) {
    for (const octet of new Uint8Array(await blob.slice(start, start + (1 << 20)).arrayBuffer())) crc = (table[(crc ^ octet) & 0xff] ?? 0) ^ (crc >>> 8);
  }
  return ~crc >>> 0;
}

/** Returns a name without a path, which Windows, macOS and Linux accept. */
export function safeName(given: string): { stem: string; extension: string } {
  const name = given.normalize("NFC").replace(/[\p{Cc}\p{Cs}\\/:*?"<>|]/gu, "_").replace(/^[. ]+/, "");
  const trimmed = name.slice(0, name.search(/[^. ][. ]*$/) + 1);
  const extension = /\.\w{1,12}$/.exec(trimmed)?.[0] ?? "";
  const whole = trimmed.slice(0, trimmed.length - extension.length);
  const stem = whole.slice(0, new TextEncoder().encodeInto(whole, new Uint8Array(STEM_OCTETS)).read);
  return { stem: /^((con|prn|aux|nul|com\d|lpt\d) *(\.|$)|$)/i.test(stem) ? `_${stem}` : stem, extension };
}

/** Returns safe names that differ in more than case. */
export function uniqueNames(names: string[]): string[] {
  const taken = new Set<string>();
  return names.map(safeName).map(({ stem, extension }) => {
    let name = stem + extension;
    for (let number = 2; taken.has(name.toLowerCase()); number += 1) name = `${stem} (${String(number)})${extension}`;
    taken.add(name.toLowerCase());
    return name;
  });
}

const short = (value: number) => [value & 0xff, (value >>> 8) & 0xff];
const long = (value: number) => [...short(value), ...short(value >>> 16)];

/** The caller keeps the archive below 4 GiB and 65,535 files. */
export async function zip(files: { name: string; content: Blob }[], modified: Date): Promise<Blob> {
  const names = uniqueNames(files.map(({ name }) => name));
  const time = (modified.getHours() << 11) | (modified.getMinutes() << 5);
  const date = ((modified.getFullYear() - 1980) << 9) | ((modified.getMonth() + 1) << 5) | modified.getDate();
  const entries: BlobPart[] = [];
  const directory: number[] = [];
  let offset = 0;
  for (const [at, { content }] of files.entries()) {
    const name = new TextEncoder().encode(names[at]);
    const sizes = [await crcOf(content), content.size, content.size].flatMap(long);
    const shared = [...[VERSION, UTF8_NAMES, 0, time, date].flatMap(short), ...sizes, ...short(name.length), ...short(0)];
    const header = Uint8Array.from([...long(0x04034b50), ...shared, ...name]);
    // Info-ZIP recodes the names of an archive from DOS, so this one is from Unix, and has the mode of a file.
    directory.push(...long(0x02014b50), VERSION, 3, ...shared, ...[0, 0, 0, 0, 0o100644].flatMap(short), ...long(offset), ...name);
    entries.push(header, content);
    offset += header.length + content.size;
  }
  const end = [...long(0x06054b50), ...[0, 0, files.length, files.length].flatMap(short), ...long(directory.length), ...long(offset), ...short(0)];
  return new Blob([...entries, Uint8Array.from(directory), Uint8Array.from(end)]);
}
