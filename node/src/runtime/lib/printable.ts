/**
 * Makes text from others safe to print: from peers, clients, RPC endpoints, guest agents and the
 * contract. It must not control a terminal, or hide, reorder or break the text around it.
 *
 * Such characters are escaped as in JSON, for example \u001b, so JSON keeps its meaning.
 */

const plain = /^[ -~]*$/;
/** Control and format characters, and separators of lines and paragraphs. */
const unprintable = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** The text in one line. */
export function printable(text: string): string {
  return plain.test(text) ? text : text.replaceAll(unprintable, escapeCharacter);
}

/** For text whose line breaks are ours. */
export function printableLines(text: string): string {
  return text.split("\n").map(printable).join("\n");
}

function escapeCharacter(character: string): string {
  const units = Array.from({ length: character.length }, (_, at) => character.charCodeAt(at));
  return units.map((unit) => `\\u${unit.toString(16).padStart(4, "0")}`).join("");
}
