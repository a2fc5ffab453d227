/** Converts text to UTF-8 with one character per byte, and back, using only JavaScript's built-in functions. */

export function toUtf8(text: string): string {
  if (/^[\0-\x7f]*$/.test(text)) return text;
  // `unescape` is used because a callback for each character would block a leader when the text is long.
  return unescape(encodeURIComponent(text.toWellFormed()));
}

/** @returns null when the bytes are not valid UTF-8 */
export function fromUtf8(bytes: string): string | null {
  if (/^[\0-\x7f]*$/.test(bytes)) return bytes;
  try {
    return decodeURIComponent(escape(bytes));
  } catch {
    return null;
  }
}
