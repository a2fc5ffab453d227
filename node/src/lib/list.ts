/** Lists in options and variables have commas between their entries. */

export function splitList(text: string): string[] {
  return text.split(",").flatMap((entry) => entry.trim() || []);
}

/** Whether an entry is really several, or has the brackets or quotes of another notation. */
export function hasOtherNotation(entry: string): boolean {
  return /^https?:/i.test(entry) ? isUrlList(entry) : /^[[("'`“‘]|[\s;]/.test(entry);
}

/**
 * Whether a URL's parser would take a separator, or the rest of a list, as a part of the first URL. A password or a path
 * may contain commas and semicolons.
 */
export function isUrlList(text: string): boolean {
  return (
    /\s|[,;|](?:$|\W?(?:http|ws)s?:\/\/)/i.test(text.trim()) ||
    /[,;]/.test(URL.parse(text)?.host ?? "")
  );
}
