/** Generates `llms.txt`, the manual's index for language models: each page with its title and its first sentence. */
import { posix } from "node:path";
import { type Pages, readText } from "./files.ts";

const indexPath = "docs/README.md";
const linkPattern = /\[([^\]]*)\]\(([^)#]*)[^)]*\)/g;

/** @param generated the other generated pages, which may be newer than their files */
export function generateLlmsText(generated: Pages): Pages {
  const read = (path: string) => generated.get(path) ?? readText(path);
  return new Map([["llms.txt", formatLlmsText(read)]]);
}

/** A page is listed once, under the first heading of the index that links to it. */
export function formatLlmsText(read: (path: string) => string): string {
  const listed = new Set([indexPath]);
  const sections = read(indexPath)
    .split(/^#{2,} /m)
    .slice(1)
    .map((section) => {
      const paths = listLinkedPages(section).filter((path) => !listed.has(path));
      for (const path of paths) listed.add(path);
      const lines = paths.map((path) => describePage(path, read(path)));
      return lines.length === 0 ? "" : `## ${section.split("\n", 1)[0]}\n\n${lines.join("\n")}`;
    });
  const readme = read("README.md");
  const blocks = [
    `# ${readTitle(readme)}`,
    `> ${readFirstParagraph(readme)}`,
    "Start with [the README](README.md), which has the first commands and the limits.",
    ...sections,
  ];
  return `${blocks.filter((block) => block !== "").join("\n\n")}\n`;
}

function listLinkedPages(section: string): readonly string[] {
  const targets = [...section.matchAll(linkPattern)].map(([, , target = ""]) => target);
  const pages = targets.filter((target) => target.endsWith(".md"));
  return [...new Set(pages.map((target) => posix.join(posix.dirname(indexPath), target)))];
}

function describePage(path: string, page: string): string {
  const [sentence = ""] = readFirstParagraph(page).split(/(?<=\.) /);
  const link = `- [${readTitle(page)}](${path})`;
  return sentence === "" ? link : `${link}: ${sentence.replace(/:$/, ".")}`;
}

function readTitle(page: string): string {
  return /^# (.*)/m.exec(page)?.[1] ?? "";
}

/** @returns one line without links and emphasis, which is empty if the page begins with a heading, a table or a list */
function readFirstParagraph(page: string): string {
  const [, first = ""] = page
    .replace(/<!--.*?-->/gs, "")
    .trim()
    .split(/\n{2,}/);
  if (/^(#|\||```|- |\d+\. )/.test(first)) return "";
  return first.replace(linkPattern, "$1").replaceAll("**", "").replace(/\s+/g, " ");
}
