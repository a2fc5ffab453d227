/**
 * Members' signatures over checkpoints. They follow EIP-712, so that the contract can check
 * certificates, and can detect that a member signed two roots for one index.
 *
 * @see EIP-712; the contract's
 *   `Checkpoint(bytes32 beginning,uint64 index,bytes32 logRoot,bytes32 stateHash)`
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import * as TypedData from "ox/TypedData";
import type { Checkpoint } from "../../consensus/checkpoints/checkpoint.ts";
import type { Wallet } from "../../runtime/attestation.ts";
import type { RecoverCheckpointSigner, SignCheckpoint } from "../../runtime/ports.ts";
import { createDomain, type MembershipContract, recoverSigner, signHash } from "./signatures.ts";

export function createCheckpointSigner(
  contract: MembershipContract,
  wallet: Wallet,
): SignCheckpoint {
  return async (checkpoint) => signHash(wallet, checkpointHash(contract, checkpoint));
}

/** Accepts the same signatures as the contract. Never throws. */
export function createCheckpointSignerRecoverer(
  contract: MembershipContract,
): RecoverCheckpointSigner {
  return async (checkpoint, signature) =>
    isCheckpoint(checkpoint)
      ? recoverSigner(checkpointHash(contract, checkpoint), signature)
      : null;
}

/** The typed data that wallets and tools need to show or check a checkpoint. */
export function checkpointTypedData(contract: MembershipContract, checkpoint: Checkpoint) {
  return {
    domain: createDomain(contract),
    types: {
      Checkpoint: [
        { name: "beginning", type: "bytes32" },
        { name: "index", type: "uint64" },
        { name: "logRoot", type: "bytes32" },
        { name: "stateHash", type: "bytes32" },
      ],
    },
    primaryType: "Checkpoint",
    message: toContractCheckpoint(checkpoint),
  } as const;
}

/** The 32 bytes to sign. Throws on a checkpoint that is out of range. */
export function checkpointHash(contract: MembershipContract, checkpoint: Checkpoint): Uint8Array {
  const payload = TypedData.getSignPayload(checkpointTypedData(contract, checkpoint));
  return hexToBytes(payload.slice(2));
}

/** The checkpoint in the contract's types. */
export function toContractCheckpoint({ beginning, index, logRoot, stateHash }: Checkpoint) {
  return {
    beginning: `0x${beginning}`,
    index: BigInt(index),
    logRoot: `0x${logRoot}`,
    stateHash: `0x${stateHash}`,
  } as const;
}

function isCheckpoint({ beginning, index, logRoot, stateHash }: Checkpoint): boolean {
  return (
    Number.isSafeInteger(index) &&
    index >= 0 &&
    [beginning, logRoot, stateHash].every((word) => /^[0-9a-f]{64}$/.test(word))
  );
}
