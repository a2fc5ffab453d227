/** Converts help texts, which are written for a terminal, to Markdown for the pages in docs/reference/commands. */

const token = new RegExp(
  [
    "(?<code>`[^`]+`)",
    String.raw`\bdocs/(?<page>[\w./-]+\.md(?:#[\w-]+)?)`,
    // Options and URLs become code. Otherwise the URL of an example would become a link.
    String.raw`(?<literal>(?<![\w-])--[a-z][a-z\d-]*|\bhttps?://[^\s"]*(?<![.,;:)]))`,
    String.raw`[\\<*~[$]|\b_|_\b|^(?:[#>]|[+-](?= ))`,
  ].join("|"),
  "gm",
);

/** Paragraphs with indented lines or aligned columns keep their layout. */
export function formatHelpBlocks(text: string): readonly string[] {
  return text
    .trim()
    .split(/\n{2,}/)
    .map((block) =>
      block.includes("  ") ? `\`\`\`text\n${block}\n\`\`\`` : formatHelpLine(block),
    );
}

/** Links the manual's pages, and escapes the characters that Markdown would interpret. */
export function formatHelpLine(text: string): string {
  return text.replace(token, (match, code?: string, page?: string, literal?: string) => {
    if (code !== undefined) return code;
    if (page !== undefined) return `[${match}](../../${page})`;
    return literal === undefined ? `\\${match}` : `\`${literal}\``;
  });
}
