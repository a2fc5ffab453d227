/**
 * Reads a list as people type it: with commas, semicolons, blanks or line breaks between its entries, perhaps in
 * brackets or quotes as in JSON, and with a separator at its end.
 */

// The lookbehinds keep the time linear in a long run of such characters.
const quotes = /^["'`“”‘’]+|(?<!["'`“”‘’])["'`“”‘’]+$/g;
/** A URL may contain commas and semicolons, so they separate only before a blank, the next URL or the end. */
const urlSeparator = /(?<![,;|])(?:[,;|]*(?:\s+|$)|[,;|]+(?=["'`“‘]?(?:http|ws)s?:\/\/))/i;

/** For entries that contain no separator, such as names, numbers and keys. */
export function splitList(text: string): string[] {
  return splitAt(text, /[\s,;]+/);
}

export function splitUrls(text: string): string[] {
  return splitAt(text, urlSeparator);
}

/** Whether a URL's parser would take a separator, or the rest of a list, as a part of the first URL. */
export function isUrlList(text: string): boolean {
  const [first] = text.trim().split(urlSeparator);
  return first !== text.trim() || /[,;]/.test(URL.parse(text)?.host ?? "");
}

function splitAt(text: string, separator: RegExp): string[] {
  return text
    .trim()
    .replace(/^\[(.*)\]$|^\((.*)\)$/s, "$1$2")
    .split(separator)
    .map((entry) => entry.replace(quotes, ""))
    .filter((entry) => entry !== "");
}
