/** Makes the proofs that contracts/src/ProvableRows.sol checks. */
import * as AbiParameters from "ox/AbiParameters";
import { packSignatures } from "../chain/signed/signatures.ts";
import { headerBytes, openPartOf } from "../consensus/state/entry.ts";
import type { SendToLeader } from "../runtime/anchoring/leaderRequests.ts";
import { findServingLeader } from "../runtime/calls/currentLeader.ts";
import type { ProveRow } from "../runtime/hosting/atMember.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { NodeApi } from "../runtime/nodeApi.ts";
import { ProofError } from "../runtime/proofs/proofs.ts";
import type { Receipt } from "../runtime/proofs/receipt.ts";
import { attestRowService } from "../stateMachine/attestRow.ts";
import type { Bytes } from "../store/bytes.ts";

const parameters = AbiParameters.from(
  "(bytes value, bytes32 prevHash, bytes entry, bytes32[] path, (bytes32 beginning, uint64 index, bytes32 logRoot, bytes32 stateHash) checkpoint, uint256 signerBitmap, bytes signatures)",
);

/** The function throws CallError, ProofError and ReceiptError. */
export function createRowProver(
  service: Pick<NodeApi, "command">,
  { receipts, signing, runner }: Pick<Member, "receipts" | "signing" | "runner">,
  send: SendToLeader,
): ProveRow {
  async function waitUntilSigned(index: number): Promise<void> {
    const startMs = signing.nowMs();
    let isRequested = false;
    while (((await signing.certificates.newest())?.checkpoint.index ?? 0) < index) {
      const waitedMs = Math.round(signing.nowMs() - startMs);
      if (waitedMs >= signing.msMax)
        throw new ProofError({ code: "proof.unsigned", waitedMs }, "no quorum has signed the log");
      // A client would give up its attempt at about the time of the next regular checkpoint.
      const leader = findServingLeader(runner.replica());
      if (leader !== null && !isRequested)
        isRequested = (await send(leader, { kind: "checkpoint", app: "" })).kind === "done";
      await signing.pause();
    }
  }

  return async (key) => {
    const request = { caller: null, idempotencyKey: null, service: attestRowService, command: key };
    const { index, result } = await service.command(request, true);
    if (result === "") return null;
    await waitUntilSigned(index);
    return { value: result as Bytes, proof: encodeProof(result, await receipts.get(index)) };
  };
}

function encodeProof(value: string, receipt: Receipt): `0x${string}` {
  const { prevHash, path, checkpoint } = receipt;
  const entry = Uint8Array.fromHex(receipt.entry.slice(2));
  const openBytes = headerBytes + openPartOf(entry.subarray(headerBytes)).length;
  const { signerBitmap, blob } = packSignatures(receipt.signatures);
  return AbiParameters.encode(parameters, [
    {
      value: `0x${Buffer.from(value, "latin1").toHex()}`,
      prevHash,
      entry: `0x${entry.subarray(0, openBytes).toHex()}`,
      path,
      checkpoint: { ...checkpoint, index: BigInt(checkpoint.index) },
      signerBitmap,
      signatures: blob,
    },
  ]);
}
