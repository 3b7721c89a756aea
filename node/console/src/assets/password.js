// Random passwords.

/** Letters and digits that people do not confuse. */
const LETTERS = 'abcdefghijkmnpqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789';

/** Returns a password of 20 characters, about 116 bits. */
export function generatePassword() {
  let password = '';
  while (password.length < 20) {
    const [octet] = crypto.getRandomValues(new Uint8Array(1));
    // Rejects the highest values to avoid modulo bias.
    if (octet < 256 - (256 % LETTERS.length)) password += LETTERS[octet % LETTERS.length];
  }
  return password.replace(/(.{5})(?=.)/g, '$1-');
}
