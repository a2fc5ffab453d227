/** A receipt as returned by a node, and the roster to check it against. */

import { createCheckpointSignerRecoverer } from "../../../../node/src/chain/signed/checkpointTypedData.ts";
import { hash, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Replica } from "../../../../node/src/consensus/state/replica.ts";
import { createCertificates } from "../../../../node/src/runtime/proofs/certificates.ts";
import { type Proof, toProofJson } from "../../../../node/src/runtime/proofs/proof.ts";
import type { Receipt } from "../../../../node/src/runtime/proofs/receipt.ts";
import { createReceipts } from "../../../../node/src/runtime/proofs/receipts.ts";
import { createStateMachine } from "../../../../node/src/stateMachine/stateMachine.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { finish } from "../../../../node/src/store/steps.ts";
import type { SavedRoster } from "../../../../scripts/verify/receipts/roster.ts";
import {
  addressForSlot,
  cluster,
  createCheckpoint,
  createEntries,
  createTestReplica,
  genesis,
  rosterForSlots,
  signCertificate,
} from "../../../support/signedCheckpoints.ts";
import { createIncrementProposer, storeOptions } from "../../../support/storeCommands.ts";

export const slots = [0, 1, 2, 5] as const;
const increment = createIncrementProposer(7)(5, "order 17");
const entries = createEntries(40, { 7: increment, 8: { kind: "mark" } });

export const roster = {
  format: 2,
  ...cluster,
  block: { number: 9, hash: `0x${"ee".repeat(32)}` },
  mandate: 2,
  beginning: `0x${genesis}`,
  formerBeginnings: [],
  members: slots.map((slot) => ({
    slot,
    wallet: addressForSlot(slot) as `0x${string}`,
    revoked: false,
  })),
} as const satisfies SavedRoster;

export async function sampleReceipt(
  index: number,
  signers: readonly number[] = [0, 1, 5],
  { contractVersion = 2, beginnings = [genesis], name = genesis } = {},
): Promise<Receipt> {
  const checkpoint = createCheckpoint(entries, 30, name);
  const certificate = await signCertificate(signers, checkpoint, contractVersion);
  const view = { beginnings };
  const replica = createTestReplica({ entries, certificate, roster: rosterForSlots(slots), view });
  return createReceipts(() => replica, createTestCertificates(replica, contractVersion)).get(index);
}

/** A state in which the counter is 5, and which remembers ten orders. */
const state = createStateMachine(storeOptions);
const raise = createIncrementProposer();
for (let index = 1; index <= 10; index += 1) {
  const { payload } = raise(index === 1 ? 5 : 0, `order ${index}`);
  state.apply({ index, term: term(1), timeMs: 1_000, payload });
}
const stateHash = hash(Buffer.from(finish(state.hash()), "latin1").toString("hex"));

export async function sampleProof(
  key: string,
  signers: readonly number[] = [0, 1, 5],
): Promise<Proof> {
  const certificate = await signCertificate(signers, {
    ...createCheckpoint(entries, 30),
    stateHash,
  });
  const replica = createTestReplica({ entries, certificate, roster: rosterForSlots(slots) });
  const proven = state.prove(toBytes(key));
  if (proven === null) throw new Error("the state was hashed");
  return toProofJson({ ...proven, certified: createTestCertificates(replica).format(certificate) });
}

function createTestCertificates(replica: Replica, contractVersion = 2) {
  const recoverCheckpointSigner = createCheckpointSignerRecoverer({ ...cluster, contractVersion });
  return createCertificates({ replica: () => replica, recoverCheckpointSigner, cluster });
}
