import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import type { FetchFiles } from "../../../../node/src/consensus/effect.ts";
import type { FilesFetched } from "../../../../node/src/consensus/input.ts";
import { origin } from "../../../../node/src/consensus/state/log.ts";
import { createSnapshotFetcher } from "../../../../node/src/runtime/state/snapshotFetcher.ts";
import { a, b } from "../../consensus/boots.ts";

test("a new leader's snapshot is fetched without waiting for an unresponsive former leader", async () => {
  const reports: FilesFetched[] = [];
  const started: Uint8Array[] = [];
  const fetcher = createSnapshotFetcher({
    files: {
      async fetch({ state }, from) {
        started.push(state);
        return await from({ name: "", offset: 0, length: 1, hash: "" });
      },
    },
    client: {
      fetchPieceFrom: (member) => () =>
        member === a ? new Promise(() => undefined) : Promise.resolve(Uint8Array.of(1)),
    },
    report: (fetched) => reports.push(fetched),
    onInternalError: () => expect.fail(),
  });
  const former: FetchFiles = { kind: "fetch-files", from: a, at: origin, state: Uint8Array.of(1) };
  const newer: FetchFiles = { ...former, from: b, state: Uint8Array.of(2) };
  for (const offer of [former, former, newer]) {
    fetcher.fetch(offer);
    await nextTurn();
  }
  expect(started).toEqual([former.state, newer.state]);
  expect(reports).toEqual([
    { kind: "files-fetched", state: newer.state, ownState: Uint8Array.of(1) },
  ]);
});
