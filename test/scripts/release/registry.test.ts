import { expect, test } from "vitest";
import { findPullProblem, toManifestUrl } from "../../../scripts/release/registry.ts";
import { publicDigest, startFakeRegistry } from "../../support/fakeRegistry.ts";

test.each(["single", "index"])(
  "the public image %s can be pulled with an anonymous token",
  async (name) => {
    expect(
      await findPullProblem(`${await startFakeRegistry()}/${name}@${publicDigest}`),
    ).toBeNull();
  },
);

test.each([
  ["missing", true, "not the image's id"],
  ["private", true, "make the image public"],
  ["arm", true, "--platform linux/amd64"],
  ["single-arm", true, "--platform linux/amd64"],
  ["busy", false, "status 429"],
  ["portal", false, "no usable response"],
])("the image %s has a problem, which is certain: %s", async (name, isCertain, reason) => {
  expect(await findPullProblem(`${await startFakeRegistry()}/${name}@${publicDigest}`)).toEqual({
    isCertain,
    reason: expect.stringContaining(reason),
  });
});

test.each([
  ["shop", "https://registry-1.docker.io/v2/library/shop"],
  ["me/shop", "https://registry-1.docker.io/v2/me/shop"],
  ["my.shop", "https://registry-1.docker.io/v2/library/my.shop"],
  ["docker.io/me/shop", "https://registry-1.docker.io/v2/me/shop"],
  ["registry.example:5000/me/a/shop", "https://registry.example:5000/v2/me/a/shop"],
  ["localhost/shop", "http://localhost/v2/shop"],
])("the image %s is at %s", (name, url) => {
  expect(toManifestUrl(`${name}@${publicDigest}`)).toBe(`${url}/manifests/${publicDigest}`);
});
