import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { findStalePages, updatePages } from "../../../../scripts/build/manual/files.ts";
import { formatPage } from "../../../../scripts/build/manual/markdown.ts";
import { temporaryFolder } from "../../../support/folders.ts";

const createPages = (...names: readonly string[]) =>
  new Map(names.map((name) => [`docs/${name}.md`, formatPage(name, "source.ts", ["Text."])]));

test("edited, missing and left-over pages are stale until an update, which keeps pages written by hand", async () => {
  const root = temporaryFolder();
  await updatePages(createPages("same", "edited", "old"), root);
  writeFileSync(join(root, "docs/edited.md"), "# Edited\n");
  writeFileSync(join(root, "docs/guide.md"), "# Guide\n\nRun `npm run docs`.\n");
  const pages = createPages("same", "edited", "new");
  expect(findStalePages(pages, root)).toEqual(["docs/edited.md", "docs/new.md", "docs/old.md"]);

  await updatePages(pages, root);

  expect(findStalePages(pages, root)).toEqual([]);
  expect(readdirSync(join(root, "docs")).toSorted()).toEqual([
    "edited.md",
    "guide.md",
    "new.md",
    "same.md",
  ]);
});
