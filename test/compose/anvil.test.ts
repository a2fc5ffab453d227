import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { parse } from "yaml";
import manifest from "../../package.json" with { type: "json" };

test("Compose runs the version of anvil that the tests run", () => {
  const { services } = parse(readFileSync("compose/cluster.yaml", "utf8"), { merge: true });
  const version = manifest.devDependencies["@foundry-rs/anvil"];
  expect(services.chain.image).toBe(`ghcr.io/foundry-rs/foundry:v${version}`);
});
