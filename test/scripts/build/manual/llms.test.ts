import { expect, test } from "vitest";
import { formatLlmsText } from "../../../../scripts/build/manual/llms.ts";

const pages: Readonly<Record<string, string>> = {
  "README.md": "# Product\n\nIt keeps [state](docs/a.md).\nIt is small.\n\n## Start\n",
  "docs/README.md": [
    "# The manual",
    "## Paths",
    "### First",
    "1. [A](a.md#step), and [this index](#first)",
    "## Rest",
    "| [A again](a.md) | [B](reference/b.md), [code](../node/README.md) |",
  ].join("\n\n"),
  "docs/a.md": "# Do A\n\n**Run [version 0.1](b.md#x)\nfirst.** Then stop.\n",
  "docs/reference/b.md": "# B\n\n<!-- Generated. -->\n\nThese are the limits:\n",
  "node/README.md": "# The node\n\n## Map\n\nNo summary.\n",
};

test("llms.txt lists each page of the index once, with its title and its first sentence", () => {
  expect(formatLlmsText((path) => pages[path] ?? "").split("\n\n")).toEqual([
    "# Product",
    "> It keeps state. It is small.",
    expect.stringContaining("(README.md)"),
    "## First",
    "- [Do A](docs/a.md): Run version 0.1 first.",
    "## Rest",
    "- [B](docs/reference/b.md): These are the limits.\n- [The node](node/README.md)\n",
  ]);
});
