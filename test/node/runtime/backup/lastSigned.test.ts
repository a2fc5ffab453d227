import { expect, test } from "vitest";
import { noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import { boot, type Replica } from "../../../../node/src/consensus/state/replica.ts";
import { trackLastSigned } from "../../../../node/src/runtime/backup/lastSigned.ts";
import { decodeSignedMark } from "../../../../node/src/runtime/backup/lastSignedFile.ts";
import type { ChainView } from "../../../../node/src/runtime/ports.ts";
import { createCertificates } from "../../../../node/src/runtime/proofs/certificates.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { cluster, recoverCheckpointSigner } from "../../../support/signedCheckpoints.ts";
import { makeBoot, makeEntries, makeSetup } from "../../consensus/support.ts";

type Disk = { entryCount: number; file?: Uint8Array; durable?: Replica["durable"] };

const view = { view: { beginnings: [noHash] }, block: { number: 1n } } as unknown as ChainView;
const checkpoint = { beginning: noHash, logRoot: noHash, index: 1, stateHash: noHash };

/** @param isSigned whether this boot gets a certificate for entry 1 */
function startMember(disk: Disk, isSigned: boolean) {
  const entries = makeEntries([[1, { kind: "mark" }]]).slice(0, disk.entryCount);
  const replica = () => ({
    ...boot(makeSetup(makeBoot(0)), { promised: null, snapshot: null, entries }, 0),
    ...(disk.durable && { durable: disk.durable }),
  });
  return trackLastSigned({
    replica,
    certificates: {
      ...createCertificates({ replica, recoverCheckpointSigner, cluster }),
      newest: async () => (isSigned ? { checkpoint, signatures: [] } : null),
    },
    chainView: () => ({ view }),
    lastSignedFile: {
      read: () => disk.file ?? null,
      write: async (file) => void Object.assign(disk, { file }),
    },
    nowMs: () => 0,
    log: recordingLog().log,
  });
}

test.for([
  { lastIndex: 0, state: "lacks it" },
  { lastIndex: 9, state: "still has a former leader's longer log" },
])("a signed entry is not saved while the disk $state", async ({ lastIndex }) => {
  const disk: Disk = {
    entryCount: 1,
    durable: { promisedTerm: term(1), lastIndex, lastHash: noHash },
  };
  const member = startMember(disk, true);
  await member.save();
  expect(disk.file).toBeUndefined();
  delete disk.durable;
  await member.save();
  expect(decodeSignedMark(disk.file ?? expect.fail())).toMatchObject({ index: 1, block: 1 });
});

test("a signed entry that a cold start has dropped is not saved again", async () => {
  const disk: Disk = { entryCount: 1 };
  await startMember(disk, true).save();
  disk.entryCount = 0;
  const restarted = startMember(disk, false);
  expect(restarted.get()).toMatchObject({ index: 1 });
  delete disk.file;
  await restarted.save();
  expect(disk.file).toBeUndefined();
});
