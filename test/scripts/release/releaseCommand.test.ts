/**
 * `dstack-cluster release` as a person runs it, except for the parts that need a container engine, and its output.
 */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { parseReleaseOptions } from "../../../scripts/release/releaseCli.ts";
import { formatChecks, formatRelease } from "../../../scripts/release/releaseMain.ts";
import { publicDigest, startFakeRegistry } from "../../support/fakeRegistry.ts";
import { sharedFolder } from "../../support/folders.ts";
import { runCommand } from "../run.ts";
import { digest, sampleRelease } from "./samples.ts";

const version = ["--version", "1.0.0"];
const image = ["--image", `x/y@${digest}`];
const folder = sharedFolder();
const record = join(folder, "releases.json");

beforeAll(async () => {
  await writeFile(record, JSON.stringify([sampleRelease("1.0.0")]));
});

const run = (args: readonly string[]) => runCommand(["release", ...args]);

test.each<readonly [args: readonly string[], complaint: RegExp]>([
  [[], /expected either --build or --image, or --check with a recorded version/],
  [[...image, "--push"], /--push pushes the built images, so it requires --build/],
  [version, /expected either --build or --image/],
  [[...version, ...image, "--build", "x/y"], /expected either --build or --image/],
  [
    [...version, ...image, "--oci", "x.tar"],
    /--oci writes the built images, so it requires --build/,
  ],
  [[...version, "--image", "x/y:1.0.0"], /Expected name@sha256:… with 64 hex digits, without tag/],
  [[...version, "--image", "x/y@sha256:12"], /Expected name@sha256:… with 64 hex digits/],
  [[...version, "--image", `x/y:1@${digest}`], /Expected name@sha256:… .* without tag/],
  [[...version, "--build", "x/y:1"], /Expected an image's name .* without tag and digest/],
  [[...version, "--build", "x/Y"], /Expected an image's name in lower case/],
  [["--version", "1.0"], /Expected a version like 1\.2\.3/],
  [["--check", "1.0.0", ...image], /--check reads its settings from the record/],
  [["--check", "1.0.0", "--commit", "HEAD"], /--check reads its settings from the record/],
])("invalid arguments exit with 2", async (args, complaint) => {
  const result = await run(args);
  expect(result.complaint).toMatch(complaint);
  expect(result).toMatchObject({ code: 2, output: "" });
});

test("a release that is not recorded cannot be checked", async () => {
  expect(await run(["--check", "2.0.0", "--record", record])).toEqual({
    code: 1,
    output: "",
    complaint:
      "error: there is no release 2.0.0; recorded are: 1.0.0; `npx dstack-cluster release " +
      "--build ghcr.io/OWNER/dstack-cluster --push --version 2.0.0` makes one\n",
  });
});

test("a registry's port is part of an image's name", () => {
  const name = `localhost:5000/x/y@${digest}`;
  expect(parseReleaseOptions([...version, "--image", name]).image).toBe(name);
});

test("a difference from the recorded release is reported with both values", () => {
  const same = { what: "image id", expected: "a", found: "a" };
  const other = { what: "image digest", expected: "a", found: "b" };
  expect(formatChecks("1.0.0", [same, other])).toBe(
    "what          result   value\n" +
      "image id      ok       a\n" +
      "image digest  differs  recorded a, found b\n\n" +
      "Release 1.0.0 is not reproduced.",
  );
  expect(formatChecks("1.0.0", [same])).toMatch(/\n\nRelease 1\.0\.0 is reproduced\.$/);
});

test("a recorded release is printed field by field", () => {
  const text = formatRelease({ ...sampleRelease("1.0.0"), imageId: null }, true, "a/b.json");
  expect(text).toMatch(/^template +a\/releases\/1\.0\.0\/template\.json$/m);
  expect(text).toContain(`\nimageDigest      ${digest}\nimageId          not known\n`);
  expect(text).toMatch(/\n\nRelease 1\.0\.0 is recorded\.$/);
  expect(formatRelease(sampleRelease("1.0.0"), false, "b.json")).toMatch(
    /Release 1\.0\.0 was already recorded\.$/,
  );
});

test("the version defaults to that in package.json", async () => {
  const { version } = JSON.parse(await readFile("package.json", "utf8"));
  const { output } = await run([
    "--core",
    ...["--image", `${await startFakeRegistry()}/single@${publicDigest}`],
    "--record",
    join(folder, "new.json"),
    "--json",
  ]);
  expect(JSON.parse(output)).toMatchObject({ version: `${version}+core` });
});
