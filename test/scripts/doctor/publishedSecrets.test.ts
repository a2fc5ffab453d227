/** `doctor` reads the file that a member serves, whatever the folder says. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { recordPlaceholderRelease } from "../../../scripts/deploy/rehearse.ts";
import { checkPublishedSecrets } from "../../../scripts/doctor/publishedSecrets.ts";
import { computeComposeHash } from "../../../scripts/release/composeHash.ts";
import { renderReleaseAppCompose } from "../../../scripts/release/machine.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";

async function serveFile(name: string, key: string) {
  const record = await recordPlaceholderRelease(temporaryFolder(), "1.0.0");
  const values = {
    RPC_URLS: `https://a.example,https://b.example/v2/${key}`,
    CONTRACT_ADDRESS: `0x${"5f".repeat(20)}`,
  };
  const file = await renderReleaseAppCompose({ record, release: "1.0.0" }, values, undefined);
  const server = createServer((_, response) => response.end(file)).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { name, endpoint, composeHash: `0x${computeComposeHash(Buffer.from(file))}` as const };
}

test("doctor names a published key and its member, and does not repeat the key", async () => {
  const members = [await serveFile("node1", "{key}"), await serveFile("node2", "a1".repeat(16))];
  expect(await checkPublishedSecrets(members, patienceMs)).toEqual([
    {
      check: "published secret",
      result: "ill",
      found: "entry 2 of RPC_URLS has a password or a key, which anyone can read at node2",
      remedy: expect.stringContaining("replace it at its provider"),
    },
  ]);
});
