/** Reads the few elements of S3's responses that backups need. None of them has attributes or contains itself. */

const entities: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
};

/** The content of each element with this name, as XML. */
export function listElements(xml: string, name: string): readonly string[] {
  const [, ...pieces] = xml.split(`<${name}>`);
  return pieces.map((piece) => piece.split(`</${name}>`, 1)[0] ?? "");
}

/** The text of the first element with this name; empty if there is none. */
export function readText(xml: string, name: string): string {
  const [content = ""] = listElements(xml, name);
  return content.replaceAll(
    /&(?:(amp|lt|gt|quot|apos)|#(\d{1,5}|x[0-9a-fA-F]{1,4}));/g,
    (_, entity: string, number: string | undefined) =>
      number === undefined ? (entities[entity] ?? "") : String.fromCharCode(Number(`0${number}`)),
  );
}

export function escapeText(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;");
}
