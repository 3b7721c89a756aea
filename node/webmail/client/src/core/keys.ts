// The notation of keyboard shortcuts: `e`, `I`, `#`, `Shift+ArrowDown`, `Mod+a`, and sequences such as `g i`.

type Keystroke = Pick<KeyboardEvent, "key" | "code" | "ctrlKey" | "metaKey" | "altKey" | "shiftKey">;

/** Returns a keystroke in the notation, in which `Mod` is Ctrl or Command. */
export function strokeOf(event: Keystroke, isAltGraph = false): string {
  let key = event.key === " " ? "Space" : event.key;
  // On a Cyrillic or Greek layout, the position of a key decides.
  if (/^\p{L}$/u.test(key) && !/\p{Script=Latin}/u.test(key) && /^Key[A-Z]$/.test(event.code)) key = event.code.slice(3);
  const isLetter = /^[a-z]$/i.test(key);
  const isSymbol = key.length === 1 && !isLetter;
  // Many layouts type symbols such as `#` with AltGr or Option.
  const isMod = event.metaKey || (event.ctrlKey && !isAltGraph);
  const isAlt = event.altKey && !isAltGraph && !isSymbol;
  // Shift decides the case, so that Caps Lock has no effect.
  if (isLetter && !isMod && !isAlt) return event.shiftKey ? key.toUpperCase() : key.toLowerCase();
  const modifiers = [isMod && "Mod+", isAlt && "Alt+", event.shiftKey && !isSymbol && "Shift+"];
  return modifiers.filter(Boolean).join("") + (isLetter ? key.toLowerCase() : key);
}

/** Returns the keystrokes of a shortcut as `strokeOf` writes them. */
export function normalize(keys: string): string {
  if (keys === " ") return "Space";
  return keys
    .replace(/^Shift\+([a-z])$/i, (_, letter: string) => letter.toUpperCase())
    .replace(/\+[A-Z]$/, (ending) => ending.toLowerCase());
}
