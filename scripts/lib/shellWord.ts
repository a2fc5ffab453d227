/** Quotes one word of a shell command if necessary, for people who copy it. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

/** Plain text, an escaped character, or a text in single or double quotes. */
const wordPartPattern = /[^\s'"\\|&;<>]|\\.|'[^']*'|"(?:[^"\\]|\\.)*"/gs;
const wordPattern = new RegExp(`(?:${wordPartPattern.source})+`, "gs");

/**
 * Splits a command into words as a shell does, but expands nothing.
 *
 * @returns null if a quote is not closed, or if the command has an operator such as `|`, which only a shell could run
 */
export function shellWords(command: string): readonly string[] | null {
  if (command.replace(wordPattern, "").trim() !== "") return null;
  return (command.match(wordPattern) ?? []).map((each) => each.replace(wordPartPattern, unquote));
}

function unquote(text: string): string {
  if (text.startsWith("'")) return text.slice(1, -1);
  if (text.startsWith('"')) return text.slice(1, -1).replace(/\\(["\\$`])/g, "$1");
  return text.replace(/^\\/, "");
}
