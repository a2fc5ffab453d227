import { expect, test } from "vitest";
import { variables } from "../../../../node/src/config/variables.ts";
import { formatAlerts } from "../../../../scripts/build/manual/alerts.ts";
import { fillSections, formatTable } from "../../../../scripts/build/manual/markdown.ts";
import { escapeText, rebaseLinks } from "../../../../scripts/build/manual/text.ts";
import { describeDefault } from "../../../../scripts/build/manual/variables.ts";

const section = (name: string, text: string) =>
  `<!-- generated: ${name} -->\n\n${text}\n\n<!-- end -->`;

test("filling a section keeps the text around it", () => {
  expect(fillSections(`A\n${section("x", "old")}\nB`, { x: "$&" })).toBe(
    `A\n${section("x", "$&")}\nB`,
  );
});

test("a section without an end, or without a generator, is an error", () => {
  const page = `<!-- generated: x -->\nProse.\n${section("y", "")}`;
  expect(() => fillSections(page, { x: "", y: "" })).toThrow('no section "x"');
  expect(() => fillSections(section("y", ""), {})).toThrow('Nothing generates the section "y"');
});

test("plain text cannot break a table or become markup", () => {
  expect(formatTable([["head"], [escapeText("a|b\n<c> * `<d>`")]])).toBe(
    "| head |\n| --- |\n| a\\|b \\<c> \\* `<d>` |",
  );
});

test("links from the root become relative to the page, and URLs stay", () => {
  expect(rebaseLinks("[a](docs/a.md#b) [c](https://c.example/d)", "docs/reference/e.md")).toBe(
    "[a](../a.md#b) [c](https://c.example/d)",
  );
});

test.each([
  ["RPC_URLS", "", "required"],
  ["CORS_ORIGINS", "", variables.CORS_ORIGINS.whenUnset],
  ["TCB_GRACE_MS", "1296000000", "`1296000000` (15 days)"],
  ["LOG_LEVEL", `\${LOG_LEVEL:-info}`, "`info`"],
  ["PEER_PORT", "8181", "`9090`; on dstack, `8181`"],
] as const)(
  "the default of %s, with %j in the compose file, is shown as %j",
  (name, value, shown) => {
    expect(describeDefault({ name, ...variables[name] }, value)).toBe(shown);
  },
);

const rules = `groups:
  - name: disks
    rules:
      # A disk
      # is full.
      - alert: DiskFull
        # A remark on the expression.
        expr: free == 0
        labels: { severity: critical }
        annotations: { description: "It is {{ $labels.disk }}. Delete keys." }
`;

test("an alert's row has the comment above it, and its advice without templates", () => {
  expect(formatAlerts(rules)[1]).toContain(
    "| `DiskFull` | A disk is full. | 0s | critical | Delete keys. |",
  );
});

test("an alert without a comment is an error", () => {
  expect(() => formatAlerts(rules.replace(/^ {6}#.*\n/gm, ""))).toThrow(
    "DiskFull has no condition",
  );
});
