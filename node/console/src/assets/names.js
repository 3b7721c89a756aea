// @ts-check
// Shows international domain names as people write them. Browsers convert only in the other direction.

const DIGITS = 'abcdefghijklmnopqrstuvwxyz0123456789';

/**
 * Converts the A-labels in a local domain name or address: `ann@xn--bcher-kva.example` to `ann@bücher.example`.
 * Foreign names keep their A-labels, so that they cannot pass for local ones.
 * @param {string} name
 */
export function readable(name) {
  const start = name.lastIndexOf('@') + 1;
  const convert = (/** @type {string} */ label) => (/^xn--[a-z\d_-]{1,59}$/.test(label) && decode(label.slice(4))) || label;
  return name.slice(0, start) + name.slice(start).split('.').map(convert).join('.');
}

/**
 * Decodes Punycode (RFC 3492 §6.2). Returns `null` if the text is invalid.
 * @param {string} text
 */
function decode(text) {
  const delimiter = text.lastIndexOf('-');
  const output = [...text.slice(0, Math.max(delimiter, 0))];
  const digits = [...text.slice(delimiter + 1)].map((digit) => DIGITS.indexOf(digit));
  let [code, position, bias] = [128, 0, 72];
  while (digits.length) {
    const delta = takeNumber(digits, bias);
    const length = output.length + 1;
    bias = adapt(delta, length, position === 0);
    code += Math.floor((position + delta) / length);
    if (code > 0x10ffff) return null;
    position = (position + delta) % length;
    output.splice(position, 0, String.fromCodePoint(code));
    position += 1;
  }
  return output.join('');
}

/**
 * Removes one number of variable length from the digits. Returns a number beyond Unicode if it has no end.
 * @param {number[]} digits
 * @param {number} bias
 */
function takeNumber(digits, bias) {
  let [number, weight] = [0, 1];
  for (let step = 36; digits[0] >= 0; step += 36) {
    const [digit] = digits.splice(0, 1);
    const threshold = Math.min(Math.max(step - bias, 1), 26);
    number += digit * weight;
    if (digit < threshold) return number;
    weight *= 36 - threshold;
  }
  return Number.MAX_SAFE_INTEGER;
}

/**
 * Returns the next bias (RFC 3492 §6.1).
 * @param {number} delta
 * @param {number} length
 * @param {boolean} isFirst
 */
function adapt(delta, length, isFirst) {
  let rest = Math.floor(delta / (isFirst ? 700 : 2));
  rest += Math.floor(rest / length);
  let bias = 0;
  for (; rest > 455; bias += 36) rest = Math.floor(rest / 35);
  return bias + Math.floor((36 * rest) / (rest + 38));
}
