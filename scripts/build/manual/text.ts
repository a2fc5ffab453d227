/** Turns the texts of declarations into Markdown. */
import { posix } from "node:path";

export function formatCode(...names: readonly string[]): string {
  return names.map((name) => `\`${name}\``).join(", ");
}

/** Escapes the characters that Markdown would take for markup. Code spans stay as they are. */
export function escapeText(text: string): string {
  return text.replace(/(`[^`]*`)|[*<[\\]/g, (match, code?: string) => code ?? `\\${match}`);
}

/** Links in declarations start at the repository's root. This makes them relative to the page that shows them. */
export function rebaseLinks(text: string, pagePath: string): string {
  return text.replace(/(?<=\]\()[\w./-]+(?=[#)])/g, (path) =>
    posix.relative(posix.dirname(pagePath), path),
  );
}
