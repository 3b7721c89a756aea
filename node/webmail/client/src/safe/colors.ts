// Calculates with colours, and adapts a simple message to the dark scheme. A message with a design keeps its colours.

export interface Color {
  red: number;
  green: number;
  blue: number;
  alpha: number;
}

/** A larger message counts as designed, because each element costs a style lookup. */
const ADAPTED_ELEMENTS = 5000;
/** Coloured areas up to this share of the message are highlights or the heads of tables. */
const DESIGNED_SHARE = 0.25;
/** A background of this brightness counts as white. */
export const WHITE_BRIGHTNESS = 0.985;
const CACHED_COLORS = 2000;

const resolved = new Map<string, Color | undefined>();
let brush: CanvasRenderingContext2D | null | undefined;

function parseColor(computed: string): Color {
  const [red = 0, green = 0, blue = 0, alpha = 1] = (computed.match(/[\d.]+/g) ?? []).map(Number);
  return { red, green, blue, alpha };
}

/** Returns the colour that a CSS value has on a light page, or undefined if it names none of its own. */
export function resolveColor(value: string): Color | undefined {
  if (/^rgba?\([\d., ]+\)$/.test(value)) return parseColor(value);
  if (/^(|inherit|initial|unset|revert.*|currentcolor)$/i.test(value)) return undefined;
  if (resolved.size > CACHED_COLORS) resolved.clear();
  if (!resolved.has(value)) resolved.set(value, paint(value.replace(/^(window|canvas)text$/i, "black").replace(/^(window|canvas)$/i, "white")));
  return resolved.get(value);
}

function paint(value: string): Color | undefined {
  brush ??= document.createElement("canvas").getContext("2d", { willReadFrequently: true });
  if (!brush || !CSS.supports("color", value)) return undefined;
  brush.fillStyle = "transparent";
  brush.fillStyle = value;
  // Browsers that resist fingerprinting falsify pixels, so these serve only for other colour spaces.
  const hex = /^#(..)(..)(..)$/.exec(brush.fillStyle)?.slice(1).map((part) => parseInt(part, 16));
  if (hex) return parseColor(hex.join());
  if (brush.fillStyle.startsWith("rgb")) return parseColor(brush.fillStyle);
  brush.clearRect(0, 0, 1, 1);
  brush.fillRect(0, 0, 1, 1);
  const [red = 0, green = 0, blue = 0, alpha = 0] = brush.getImageData(0, 0, 1, 1).data;
  return { red, green, blue, alpha: alpha / 255 };
}

export function colorText({ red, green, blue, alpha }: Color): string {
  const parts = [red, green, blue].map(Math.round).join(", ");
  return alpha < 1 ? `rgba(${parts}, ${String(alpha)})` : `rgb(${parts})`;
}

/** Returns a value from 0 to 1. */
export function brightness({ red, green, blue }: Color): number {
  return (0.299 * red + 0.587 * green + 0.114 * blue) / 255;
}

/** Returns the distance from grey, from 0 to 255. */
export function chroma({ red, green, blue }: Color): number {
  return Math.max(red, green, blue) - Math.min(red, green, blue);
}

/** Returns how a colour looks on an opaque one. */
export function over(top: Color, ground: Color): Color {
  const mix = (part: keyof Color) => top[part] * top.alpha + ground[part] * (1 - top.alpha);
  return { red: mix("red"), green: mix("green"), blue: mix("blue"), alpha: 1 };
}

/** Returns the contrast ratio of WCAG 2, from 1 to 21. */
export function contrast(text: Color, ground: Color): number {
  const linear = (part: number) => (part <= 10 ? part / 3294.6 : ((part / 255 + 0.055) / 1.055) ** 2.4);
  const luminance = ({ red, green, blue }: Color) => 0.2126 * linear(red) + 0.7152 * linear(green) + 0.0722 * linear(blue) + 0.05;
  const ratio = luminance(over(text, ground)) / luminance(ground);
  return Math.max(ratio, 1 / ratio);
}

/** Returns a colour of the same hue that is readable on a dark background. */
export function lightened(computed: string): string {
  const color = parseColor(computed);
  const own = brightness(color);
  const wanted = chroma(color) < 32 ? Math.max(0.92 - 0.6 * own, 0.62) : 0.7;
  if (own >= wanted) return computed;
  const mix = (part: number) => part + ((255 - part) * (wanted - own)) / (1 - own);
  return colorText({ red: mix(color.red), green: mix(color.green), blue: mix(color.blue), alpha: 1 });
}

function area(element: Element): number {
  const { width, height } = element.getBoundingClientRect();
  return width * height;
}

/**
 * Gives the message light text and no background, and returns true, unless it has a design. A style sheet does this, so
 * that a copy of the elements has the author's colours.
 */
export function adaptToDark(body: HTMLElement): boolean {
  const elements = [body.ownerDocument.documentElement, body, ...body.querySelectorAll<HTMLElement>("*")];
  if (elements.length > ADAPTED_ELEMENTS) return false;
  const coloured = new Set<Element | null>();
  const colors = new Map<HTMLElement, string>();
  let colouredArea = 0;
  for (const element of elements) {
    const style = getComputedStyle(element);
    const background = parseColor(style.backgroundColor);
    const hasOwn = (background.alpha > 0.1 && brightness(background) < WHITE_BRIGHTNESS) || style.backgroundImage !== "none";
    const isWithin = coloured.has(element.parentElement);
    if (hasOwn || isWithin) coloured.add(element);
    // Images from the web are mostly logos and banners, which were drawn for white.
    const isDesign = hasOwn || (element.dataset.source?.startsWith("http") ?? false);
    if (isDesign && !isWithin) colouredArea += area(element);
    colors.set(element, style.color);
  }
  if (colouredArea > DESIGNED_SHARE * area(body) || body.querySelector("table table table")) return false;
  const numbers = new Map<string, number>();
  for (const [element, color] of colors) {
    const declarations = coloured.has(element) ? `color:${color}!important` : `color:${lightened(color)}!important;background-color:transparent!important`;
    if (!numbers.has(declarations)) numbers.set(declarations, numbers.size);
    element.dataset.dark = String(numbers.get(declarations));
    dropPriority(element);
  }
  const rules = Array.from(numbers, ([declarations, number]) => `[data-dark="${String(number)}"]{${declarations}}`);
  // Important declarations in a layer win over those of the message's sheet.
  const sheet = Object.assign(body.ownerDocument.createElement("style"), { textContent: `@media screen{@layer{${rules.join("")}}}` });
  body.ownerDocument.head.append(sheet);
  return true;
}

/** Lets a style sheet override the colours in an element's `style` attribute. */
export function dropPriority({ style }: HTMLElement): void {
  for (const name of ["color", "background-color"]) {
    if (style.getPropertyPriority(name)) style.setProperty(name, style.getPropertyValue(name));
  }
}
