import { expect, test } from "vitest";
import { chunkSize, computeCid } from "../../../node/src/services/cid.ts";
import { countTurns } from "../../support/turns.ts";

/** The CIDs that another program gives: js-ipfs 0.18, with `ipfs add --cid-version=1`. */
test.each([
  ["an empty file", 0, "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku"],
  ["one block", 262_144, "bafkreihikh24c7efhr5bc3uzvdw76csfj6jdzbhr3oloephpqx4rfsc43u"],
  ["two blocks", 262_145, "bafybeib52y4qcv2i3osexvoqxnx4exn6gi43r2zbm7axqj7jexpzchr6u4"],
  ["174 blocks", 45_613_056, "bafybeidpjt6rtujnxhaspxtbg2qw3i3tsvnihxztvm4cvmhf3hy4qwrh5a"],
  [
    "a file with a two-level tree",
    45_613_057,
    "bafybeif6zafpiafna5ldttpdnfyhfbegqpskllavtlyihriumxqxmyrj3a",
  ],
])("the CID of %s equals the CID from `ipfs add --cid-version=1`", async (_, bytes, expected) => {
  expect(await computeCid(Buffer.alloc(bytes, "attested "))).toBe(expected);
});

test("computing a large file's CID yields to the event loop after each block", async () => {
  // The first call loads modules, which takes turns too.
  await computeCid(Buffer.alloc(0));
  const getTurn = countTurns();
  await computeCid(Buffer.alloc(20 * chunkSize));
  expect(getTurn()).toBeGreaterThanOrEqual(20);
});
