import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join, normalize } from "node:path";
import { expect, test } from "vitest";

const pages = execFileSync("git", ["ls-files", "-z", "*.md"], { encoding: "utf8" })
  .split("\0")
  .filter((path) => path !== "" && existsSync(path));

test("every link between the project's files leads to a file, and to a heading in it", () => {
  expect(pages.length).toBeGreaterThan(20);
  expect(pages.flatMap(brokenLinks)).toEqual([]);
});

test("every page and heading that a message, an alert, a template or a comment refers to exists", () => {
  const references = listPageReferences();
  expect(references.size).toBeGreaterThan(50);
  expect([...references].filter((target) => !targetExists("README.md", target))).toEqual([]);
});

test("the npm package includes every file that the README links to, and every page that the manual links to", () => {
  const { files }: { files: readonly string[] } = JSON.parse(readFileSync("package.json", "utf8"));
  // npm always packs these two files.
  const packed = [...files, "README.md", "LICENSE"];
  const linked = listLocalLinks("README.md").map((target) => target.split("#")[0] || "README.md");
  const linkedPages = pages
    .filter((page) => page.startsWith("docs/"))
    .flatMap((page) => listLocalLinks(page).map((target) => join(dirname(page), target)))
    .map((target) => target.replace(/#.*/, ""))
    .filter((file) => file.endsWith(".md"));
  const isPacked = (file: string) =>
    packed.some((path) => file === path || file.startsWith(`${path}/`));
  expect(linked.length).toBeGreaterThan(5);
  expect([...linked, ...linkedPages].filter((file) => !isPacked(file))).toEqual([]);
});

/** Leaves out recorded releases, and the citations of dstack's own manual, which follow its repository's name. */
function listPageReferences(): ReadonlySet<string> {
  const paths = [".", ":!test", ":!compose/releases"];
  const lines = execFileSync("git", ["grep", "-hIF", "docs/", "--", ...paths], {
    encoding: "utf8",
  });
  const text = lines.replace(/Dstack-TEE\/dstack.*? docs\//g, "");
  return new Set(text.match(/(?<!test\/)\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g));
}

function brokenLinks(page: string): readonly string[] {
  const broken = listLocalLinks(page).filter((target) => !targetExists(page, target));
  return broken.map((target) => `${page}: ${target}`);
}

function listLocalLinks(page: string): readonly string[] {
  const targets = [...readProse(page).matchAll(/\]\(([^)\s]+)\)/g)].map(
    ([, target = ""]) => target,
  );
  return targets.filter((target) => !/^\w+:/.test(target));
}

function targetExists(page: string, target: string): boolean {
  const [path = "", anchor] = target.split("#");
  const file = path === "" ? page : normalize(join(dirname(page), path));
  if (!existsSync(file)) return false;
  return anchor === undefined || !file.endsWith(".md") || listAnchors(file).includes(anchor);
}

/** The anchors that GitHub makes of headings: lower case, hyphens for spaces, no punctuation. */
function listAnchors(page: string): readonly string[] {
  const headings = [...readProse(page).matchAll(/^#+ (.*)$/gm)].map(([, heading = ""]) => heading);
  return headings.map((heading) =>
    heading
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_\- ]/gu, "")
      .replaceAll(" ", "-"),
  );
}

/** The page without code blocks, where brackets and # have other meanings. */
function readProse(page: string): string {
  return readFileSync(page, "utf8").replace(/^ *```.*?^ *```/gms, "");
}
