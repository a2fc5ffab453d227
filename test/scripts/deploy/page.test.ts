import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { writePage } from "../../../scripts/deploy/page.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { createServiceProject } from "../../support/serviceProject.ts";

const SITES = "https://notes.example";
const withKeys = `https://a.example/{key},https://b.example/v2/${"K3".repeat(16)},https://me:pw@c.example`;

test.each([
  [8453, `${withKeys},https://d.example`, ["https://mainnet.base.org"]],
  [5, `${withKeys},https://d.example`, ["https://d.example"]],
  [5, withKeys, []],
])("on the chain %i, a page gets no RPC URL with a key", async (chainId, RPC_URLS, rpc) => {
  const dir = temporaryFolder();
  const lines = await writePage(dir, { chainId, contract: "0xab", values: { SITES, RPC_URLS } });
  const options = JSON.parse(readFileSync(join(dir, "page/cluster.json"), "utf8"));
  expect(options).toEqual({ chainId, contract: "0xab", rpc });
  expect(lines.join()).toContain(rpc[0] ?? "Put a public RPC URL into");
});

test("the folder has the project's page as it is now, and exists only with SITES", async () => {
  const dir = join(createServiceProject(), "deployment");
  const cluster = { chainId: 8453, contract: "0xab" };
  expect(await writePage(dir, { ...cluster, values: {} })).toEqual([]);
  expect(existsSync(dir)).toBe(false);
  mkdirSync(join(dir, "page"), { recursive: true });
  writeFileSync(join(dir, "page/deleted.html"), "");
  await writePage(dir, { ...cluster, values: { SITES } });
  expect(readdirSync(join(dir, "page"))).toEqual([
    "cluster.json",
    "dstack-cluster.js",
    "index.html",
  ]);
});

test("hidden files, and links that leave the folder or lead nowhere, are left out and named", async () => {
  const project = createServiceProject();
  const [dir, page] = [join(project, "deployment"), join(project, "page")];
  mkdirSync(dir);
  mkdirSync(join(page, ".well-known"));
  for (const name of ["../secret", ".env", ".well-known/a"]) writeFileSync(join(page, name), "");
  symlinkSync("../secret", join(page, "outside"));
  symlinkSync("nowhere", join(page, "lock"));
  symlinkSync("index.html", join(page, "copy.html"));
  const lines = await writePage(dir, { chainId: 8453, contract: "0xab", values: { SITES } });
  expect(lines[1]?.split(/: |, /).slice(1).sort()).toEqual([".env", "lock", "outside"]);
  expect(readdirSync(join(dir, "page"), { recursive: true }).sort()).toEqual([
    ".well-known",
    ".well-known/a",
    "cluster.json",
    "copy.html",
    "dstack-cluster.js",
    "index.html",
  ]);
});
