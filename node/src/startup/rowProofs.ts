/** Makes the proofs that contracts/src/ProvableRows.sol checks. */
import * as AbiParameters from "ox/AbiParameters";
import { packSignatures } from "../chain/signed/signatures.ts";
import { headerBytes, openPartOf } from "../consensus/state/entry.ts";
import type { SendToLeader } from "../runtime/anchoring/leaderRequests.ts";
import { overloaded } from "../runtime/calls/calls.ts";
import { findServingLeader } from "../runtime/calls/currentLeader.ts";
import type { ProveRow } from "../runtime/hosting/atMember.ts";
import type { Member } from "../runtime/memberTypes.ts";
import type { NodeApi } from "../runtime/nodeApi.ts";
import { ProofError } from "../runtime/proofs/proofs.ts";
import type { Receipt } from "../runtime/proofs/receipt.ts";
import { attestRowService } from "../stateMachine/attestRow.ts";
import type { Bytes } from "../store/bytes.ts";
import { versionAt } from "../store/keyspace.ts";

const parameters = AbiParameters.from(
  "(bytes value, bytes32 prevHash, bytes entry, bytes32[] path, (bytes32 beginning, uint64 index, bytes32 logRoot, bytes32 stateHash) checkpoint, uint256 signerBitmap, bytes signatures)",
);

/** Anyone may ask for a proof, and each costs a log entry. */
const provingMax = 256;

/** The function throws CallError, ProofError and ReceiptError. */
export function createRowProver(
  service: Pick<NodeApi, "command" | "query">,
  { receipts, signing, runner }: Pick<Member, "receipts" | "signing" | "runner">,
  send: SendToLeader,
): ProveRow {
  /** By revision and key, so that nobody joins the proof of a value that was replaced before they asked. */
  const proving = new Map<string, ReturnType<ProveRow>>();
  let requestedIndex = 0;
  let round: Promise<void> | null = null;

  /** Otherwise a client would give up its attempt at about the time of the next regular checkpoint. */
  async function requestCheckpointAndPause(index: number): Promise<void> {
    const leader = findServingLeader(runner.replica());
    if (leader !== null && requestedIndex < index) {
      const response = await send(leader, { kind: "checkpoint", app: "" });
      if (response.kind === "done") requestedIndex = response.index;
    }
    await signing.pause();
  }

  async function waitUntilSigned(index: number): Promise<void> {
    const startMs = signing.nowMs();
    while (((await signing.certificates.newest())?.checkpoint.index ?? 0) < index) {
      const waitedMs = Math.round(signing.nowMs() - startMs);
      if (waitedMs >= signing.msMax)
        throw new ProofError({ code: "proof.unsigned", waitedMs }, "no quorum has signed the log");
      round ??= requestCheckpointAndPause(index).finally(() => {
        round = null;
      });
      await round;
    }
  }

  async function prove(key: Bytes): ReturnType<ProveRow> {
    const request = { caller: null, idempotencyKey: null, service: attestRowService, command: key };
    const { index, result } = await service.command(request, true);
    if (result === "") return null;
    await waitUntilSigned(index);
    return { value: result as Bytes, proof: encodeProof(result, await receipts.get(index)) };
  }

  return async (key) => {
    const revision = await service.query(
      "linearizable",
      ({ data }, at) => versionAt(data, key, at.data)?.modRevision,
    );
    if (revision === undefined) return null;
    const id = `${revision} ${key}`;
    if (!proving.has(id) && proving.size >= provingMax) throw overloaded("slowCalls");
    return proving.getOrInsertComputed(id, () => prove(key).finally(() => proving.delete(id)));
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
