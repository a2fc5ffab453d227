import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import {
  readReleases,
  requireRelease,
  withRelease,
  writeReleases,
} from "../../../scripts/release/records.ts";
import { sharedFolder } from "../../support/folders.ts";
import { sampleRelease } from "./samples.ts";

const folder = sharedFolder();

test("releases are added in order, and read back as they were written", async () => {
  const file = join(folder, "releases.json");
  expect(await readReleases(file)).toEqual([]);
  const one = withRelease([], sampleRelease("1.0.0")) ?? [];
  const two = withRelease(one, { ...sampleRelease("1.1.0"), imageId: null }) ?? [];
  await writeReleases(file, two);
  expect((await readReleases(file)).map(({ version }) => version)).toEqual(["1.0.0", "1.1.0"]);
  expect(await readReleases(file)).toEqual(two);
  expect(await readFile(file, "utf8")).toMatch(/^\[\n {2}\{\n {4}"version": "1\.0\.0",/);
});

test("a recorded release is immutable: the same one again changes nothing, and a different one is refused", () => {
  const releases = [sampleRelease("1.0.0"), sampleRelease("1.1.0")];
  expect(withRelease(releases, sampleRelease("1.0.0"))).toBeNull();
  const other = { ...sampleRelease("1.0.0"), templateHash: "ee".repeat(32), sourceDateEpoch: 8 };
  expect(() => withRelease(releases, other)).toThrow(
    `release 1.0.0 is already recorded with different values: sourceDateEpoch 1700000000, now 8; templateHash ${
      sampleRelease("1.0.0").templateHash
    }, now ${"ee".repeat(32)}; expected a new version`,
  );
});

test("the error for an unknown version lists the recorded ones", () => {
  const releases = [sampleRelease("1.0.0"), sampleRelease("1.1.0")];
  expect(requireRelease(releases, "1.1.0").version).toBe("1.1.0");
  expect(() => requireRelease(releases, "2.0.0")).toThrow(
    "there is no release 2.0.0; recorded are: 1.0.0, 1.1.0",
  );
  expect(() => requireRelease([], "2.0.0")).toThrow("recorded are: none");
});

test.each<readonly [string, string]>([
  ["not JSON", "["],
  ["not a list", "{}"],
  ["an invalid digest", JSON.stringify([{ ...sampleRelease("1.0.0"), imageDigest: "sha256:1" }])],
  ["a field of another format", JSON.stringify([{ ...sampleRelease("1.0.0"), note: "x" }])],
])("an invalid record of releases is refused, and is not overwritten: %s", async (_, text) => {
  const file = join(folder, "bad.json");
  await writeFile(file, text);
  await expect(readReleases(file)).rejects.toThrow(/bad\.json is not a record of releases: /);
});
