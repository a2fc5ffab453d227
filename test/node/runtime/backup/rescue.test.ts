import * as fc from "fast-check";
import { expect, test } from "vitest";
import { signText } from "../../../../node/src/chain/signed/signatures.ts";
import type { Body, Entry } from "../../../../node/src/consensus/state/entry.ts";
import { noHash } from "../../../../node/src/consensus/state/ids.ts";
import { boot } from "../../../../node/src/consensus/state/replica.ts";
import type { Snapshot } from "../../../../node/src/consensus/state/snapshot.ts";
import type { BackupHeader } from "../../../../node/src/runtime/backup/format.ts";
import { listRescuedState } from "../../../../node/src/runtime/backup/rescue.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { noLogRoot } from "../../../../node/src/runtime/proofs/certified.ts";
import {
  type CommitEvents,
  createReplicated,
} from "../../../../node/src/runtime/state/replicated.ts";
import { noBytes, singleKey, toBytes } from "../../../../node/src/store/bytes.ts";
import { encodeWrites, type SpaceName, type Write } from "../../../../node/src/store/writes.ts";
import { createWallet } from "../../../../node/src/tee/own/wallet.ts";
import { checkSigners } from "../../../../scripts/backup/signers.ts";
import type { SavedRoster } from "../../../../scripts/verify/receipts/roster.ts";
import { roster } from "../../../scripts/verify/receipts/samples.ts";
import { storeOptions } from "../../../support/storeCommands.ts";
import { makeBoot, makeEntries, makeSetup } from "../../consensus/support.ts";

const ignore = () => undefined;
const events: CommitEvents = {
  onOutcome: ignore,
  onStateHashed: ignore,
  onDivergence: ignore,
  onApplied: ignore,
};
const view = { view: { beginnings: [noHash] }, block: { number: 1n } } as unknown as ChainView;
const wallet = createWallet(Buffer.alloc(32, 9));

function toBody(write: Write): Body {
  return { kind: "command", payload: encodeWrites([write], storeOptions.sha256) };
}

function put(key: string, value = "", space: SpaceName = "data"): Body {
  const salt = storeOptions.makeSalt();
  return toBody({
    kind: "put",
    space,
    key: toBytes(key),
    value: toBytes(value),
    lease: noBytes,
    salt,
  });
}

function toEntries(bodies: readonly Body[]): readonly Entry[] {
  return makeEntries(bodies.map((body) => [1, body]));
}

/** A member that has applied its log up to `commitIndex`. */
async function rescue(
  entries: readonly Entry[],
  commitIndex: number,
  snapshot: Snapshot | null = null,
) {
  const replicated = createReplicated({ ...storeOptions, turnMs: Number.POSITIVE_INFINITY });
  replicated.commit(entries.slice(0, commitIndex), events);
  const booted = boot(makeSetup(makeBoot(0)), { promised: null, snapshot, entries }, 0);
  return await listRescuedState(
    {
      replicated,
      replica: () => ({ ...booted, commitIndex }),
      lastSigned: { get: () => null },
      chainView: () => ({ view }),
      cluster: roster,
      signText: (text) => signText(wallet, text),
    },
    function* (_state, details) {
      yield;
      return details;
    },
  );
}

const action = fc.record({
  kind: fc.constantFrom("put", "put", "remove", "compact"),
  space: fc.constantFrom("data", "system"),
  key: fc.constantFrom("a", "b", "c"),
});

test("a rescue has the whole log's state, however little of it is known to be committed", async () => {
  const property = fc.asyncProperty(
    fc.array(action, { minLength: 10, maxLength: 30 }),
    fc.integer({ min: 1, max: 10 }),
    async (actions, commitIndex) => {
      const expected = new Map<string, string>();
      const entries = toEntries(
        actions.map(({ kind, space, key }, index) => {
          if (kind === "compact") return toBody({ kind: "compact", revision: index + 1 });
          expected.delete(`${space} ${key}`);
          if (kind === "remove")
            return toBody({ kind: "delete", space, ...singleKey(toBytes(key)) });
          expected.set(`${space} ${key}`, String(index));
          return put(key, String(index), space);
        }),
      );
      const state = await rescue(entries, commitIndex);
      const records = (["system", "data"] as const).flatMap((space) =>
        state[space].map(({ key, value }) => [`${space} ${key}`, value] as const),
      );
      expect(new Map(records)).toEqual(expected);
      const { stateHash } = (await rescue(entries, entries.length)).certified.checkpoint;
      expect(state.certified.checkpoint.stateHash).toBe(stateHash);
    },
  );
  await fc.assert(property, { numRuns: 30 });
});

test("a rescue's checkpoint names only an index that is known to be committed", async () => {
  const checkpoint = { beginning: noHash, index: 2, logRoot: noHash, stateHash: noHash };
  const entries = toEntries([
    put("a"),
    { kind: "mark" },
    put("b"),
    { kind: "checkpoint", checkpoint },
    put("c"),
  ]);
  const restarted = await rescue(entries, 0);
  expect(restarted.certified).toMatchObject({
    checkpoint: { index: 2, logRoot: noLogRoot },
    signatures: [],
  });
  expect(restarted.extra).toMatchObject({ index: 5, rescue: { term: 1, index: 5 } });
  expect((await rescue(entries, 3)).certified.checkpoint.index).toBe(3);
  await expect(rescue(entries.slice(0, 3), 0)).rejects.toThrow("no committed entry");
});

test("a rescue is refused while the member's state is behind its snapshot", async () => {
  const [first] = toEntries([put("a")]);
  const replica = boot(makeSetup(makeBoot(0)), { promised: null, snapshot: null, entries: [] }, 0);
  const snapshot = { at: first, membership: replica.membership } as unknown as Snapshot;
  await expect(rescue([], 1, snapshot)).rejects.toThrow("still reading");
});

test("a rescue is confirmed only by a member that is not revoked, and only unchanged", async () => {
  const { certified, extra } = await rescue(toEntries([put("a")]), 1);
  const header = { ...extra, certified } as BackupHeader;
  const member = { slot: 0, wallet: wallet.address, revoked: false };
  async function judge(members: readonly object[], change: Partial<BackupHeader> = {}) {
    const { steps } = await checkSigners({ ...header, ...change }, {
      ...roster,
      members,
    } as SavedRoster);
    return steps.find(({ step }) => step === "member" || step === "quorum")?.result;
  }
  expect(await judge([member])).toBe("ok");
  expect(await judge(roster.members)).toBe("failed");
  expect(await judge([{ ...member, revoked: true }])).toBe("failed");
  expect(await judge([member], { rescue: undefined })).toBe("failed");
  for (const change of [{ stateHash: noLogRoot }, { index: 2 }]) {
    const checkpoint = { ...certified.checkpoint, ...change };
    expect(await judge([member], { certified: { ...certified, checkpoint } })).toBe("failed");
  }
});
