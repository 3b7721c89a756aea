// Reads the files in TNEF, which Outlook sends as winmail.dat (MS-OXTNEF §2.1.3). Checksums are ignored, and damage
// ends only the list in which it is.

type Octets = Uint8Array<ArrayBuffer>;

export interface TnefFile {
  name: string;
  type: string;
  content: Octets;
}

export interface Tnef {
  files: TnefFile[];
  /** Whether the text is there only as RTF, which is not read. */
  hasOnlyRtf: boolean;
}

/** Returns whether one more step is allowed. */
type Step = () => boolean;

const SIGNATURE = 0x223e9f78;
const GUID_OCTETS = 16;
const NESTED_MESSAGES = 4;
const FILES = 500;
/** Limits the attributes, properties and values that are read, with those of attached messages. */
const STEPS = 100_000;

const ATTRIBUTE = { body: 0x800c, data: 0x800f, title: 0x8010, rendering: 0x9002, message: 0x9003, properties: 0x9005, codePage: 0x9007 };
const PROPERTY = { rtf: 0x1009, html: 0x1013, data: 0x3701, longName: 0x3707, type: 0x370e, firstNamed: 0x8000 };
const TYPE = { object: 0x0d, text: 0x1e, unicode: 0x1f, binary: 0x102, multiple: 0x1000 };
const CHARSETS = new Map([[932, "shift_jis"], [936, "gbk"], [949, "euc-kr"], [950, "big5"], [65001, "utf-8"]]);

/** The octets that are not read yet. */
class Input {
  rest: Octets;

  constructor(octets: Octets) {
    this.rest = octets;
  }

  /** Takes so many octets, or all that are left. */
  take(count: number): Octets {
    const taken = this.rest.subarray(0, count);
    this.rest = this.rest.subarray(count);
    return taken;
  }

  number(): number {
    return this.take(4).reduceRight((sum, octet) => sum * 256 + octet, 0);
  }

  /** Takes a value that has its length in front, and is padded to a multiple of four octets. */
  sized(): Octets {
    const count = this.number();
    return this.take(count + ((4 - (count % 4)) % 4)).subarray(0, count);
  }
}

function fixedOctets(type: number): number | undefined {
  if ([1, 2, 3, 4, 0x0a, 0x0b].includes(type)) return 4;
  if ([5, 6, 7, 0x14, 0x40].includes(type)) return 8;
  return type === 0x48 ? GUID_OCTETS : undefined;
}

/** Returns the properties of variable length, by id. */
function readProperties(octets: Octets, step: Step): Map<number, { type: number; value: Octets }> {
  const input = new Input(octets);
  const found = new Map<number, { type: number; value: Octets }>();
  for (let left = input.number(); left > 0 && input.rest.length > 0 && step(); left -= 1) {
    const tag = input.number();
    const id = tag >>> 16;
    const type = tag & 0xffff & ~TYPE.multiple;
    if (id >= PROPERTY.firstNamed) {
      input.take(GUID_OCTETS);
      if (input.number() === 0) input.take(4);
      else input.sized();
    }
    const fixed = fixedOctets(type);
    if (fixed === undefined && ![TYPE.object, TYPE.text, TYPE.unicode, TYPE.binary].includes(type)) break;
    const count = fixed === undefined || tag & TYPE.multiple ? input.number() : 1;
    if (fixed !== undefined) input.take(fixed * count);
    else for (let at = 0; at < count && input.rest.length > 0 && step(); at += 1) found.set(id, { type, value: input.sized() });
  }
  return found;
}

function decode(value: Octets, charset: string): string {
  return new TextDecoder(charset).decode(value).split("\0", 1)[0] ?? "";
}

function addProperties(file: TnefFile, octets: Octets, charset: string, step: Step): void {
  for (const [id, { type, value }] of readProperties(octets, step)) {
    const text = () => decode(value, type === TYPE.unicode ? "utf-16le" : charset);
    if (id === PROPERTY.longName) file.name = text() || file.name;
    if (id === PROPERTY.type) file.type = text().toLowerCase();
    if (id === PROPERTY.data) file.content = type === TYPE.object ? value.subarray(GUID_OCTETS) : value;
  }
}

/** Returns the files, those of attached messages, and the text if it is plain or HTML. Other input has none. */
export function readTnef(octets: Octets): Tnef {
  let steps = 0;
  return readMessage(octets, 0, () => (steps += 1) <= STEPS);
}

function readMessage(octets: Octets, depth: number, step: Step): Tnef {
  const input = new Input(octets);
  if (input.number() !== SIGNATURE) return { files: [], hasOnlyRtf: false };
  input.take(2);
  const files: TnefFile[] = [];
  let charset = "windows-1252";
  let file: TnefFile | undefined;
  const formats = new Set<number>();
  while (input.rest.length > 0 && files.length < FILES && step()) {
    input.take(1);
    const id = input.number() & 0xffff;
    const value = input.take(input.number());
    input.take(2);
    if (id === ATTRIBUTE.codePage) {
      const page = new Input(value).number();
      charset = CHARSETS.get(page) ?? (page >= 1250 && page <= 1258 ? `windows-${String(page)}` : charset);
    } else if (id === ATTRIBUTE.body) {
      formats.add(id);
      files.push({ name: "message.txt", type: "text/plain", content: new TextEncoder().encode(decode(value, charset)) });
    } else if (id === ATTRIBUTE.message) {
      const properties = readProperties(value, step);
      for (const format of [PROPERTY.rtf, PROPERTY.html]) if (properties.has(format)) formats.add(format);
      const content = properties.get(PROPERTY.html)?.value;
      if (content) files.push({ name: "message.html", type: "text/html", content });
    } else if (id === ATTRIBUTE.rendering) {
      file = { name: "", type: "", content: new Uint8Array() };
      files.push(file);
    } else if (file && id === ATTRIBUTE.title) file.name ||= decode(value, charset);
    else if (file && id === ATTRIBUTE.data) file.content = value;
    else if (file && id === ATTRIBUTE.properties) addProperties(file, value, charset, step);
  }
  const expand = (one: TnefFile) => {
    const inner = depth < NESTED_MESSAGES ? readMessage(one.content, depth + 1, step).files : [];
    return inner.length > 0 ? inner : [one];
  };
  return {
    files: files.filter(({ content }) => content.length > 0).flatMap(expand).slice(0, FILES),
    hasOnlyRtf: formats.size === 1 && formats.has(PROPERTY.rtf),
  };
}
