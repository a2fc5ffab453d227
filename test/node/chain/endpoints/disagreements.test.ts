import { expect, test } from "vitest";
import type { Snapshot } from "../../../../node/src/chain/contract/contractReader.ts";
import { createDisagreementLog } from "../../../../node/src/chain/endpoints/disagreements.ts";
import type { Endpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { recordingCount, recordingLog } from "../../../support/recorders.ts";

test("a late failure of an earlier read does not outweigh the endpoint's response to a later one", () => {
  const { log, lines } = recordingLog();
  const { beginRead } = createDisagreementLog(log, recordingCount().count);
  const endpoint = { name: "rpc 1" } as Endpoint;
  const agreed = { endpoint, key: "same", value: {} as Snapshot };
  const failure = { results: [], failed: [{ endpoint, reason: "timeout" }], agreed };
  beginRead()(failure);
  const recordSlowRead = beginRead();
  beginRead()({ results: [agreed], failed: [], agreed });
  recordSlowRead(failure);
  expect(lines.map(({ sentence }) => sentence)).toEqual([
    "the endpoint is not responding, but others are",
    "the endpoint agrees with the others again",
  ]);
});
