/**
 * Makes untrusted text safe to print: text from peers, clients, RPC endpoints, guest agents and the contract. It must
 * not control a terminal, or hide, reorder or break the text around it.
 *
 * Characters that could do so are escaped as in JSON, for example \u001b, so JSON keeps its meaning.
 */

const printableAscii = /^[ -~]*$/;
/** Control and format characters, and separators of lines and paragraphs. */
const unprintable = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Escapes the text, including its line breaks, so that it fits on one line. */
export function printable(text: string): string {
  return printableAscii.test(text) ? text : text.replaceAll(unprintable, escapeCharacter);
}

/** Like `printable`, but keeps line breaks: for text whose line breaks are trusted. */
export function printableLines(text: string): string {
  return text.split("\n").map(printable).join("\n");
}

/** For text whose line breaks are not trusted: a further line cannot pass for the start of another message. */
export function indentFurtherLines(text: string): string {
  return text.replaceAll("\n", "\n    ");
}

function escapeCharacter(character: string): string {
  const units = Array.from({ length: character.length }, (_, index) => character.charCodeAt(index));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, "0")}`).join("");
}
