/**
 * Votes of no confidence, and consent to removals: EIP-712 signatures that the contract counts.
 *
 * @see EIP-712; the contract's
 *   `NoConfidence(uint64 mandate,address leader,uint8 successor,uint64 deadline)` and
 *   `Removal(uint64 mandate,address member,uint64 deadline)`
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import * as TypedData from "ox/TypedData";
import type { MemberId } from "../../consensus/state/ids.ts";
import type { Wallet } from "../../runtime/attestation.ts";
import type { RecoverVoter, SignVote, VoteStatement } from "../../runtime/ports.ts";
import { createDomain, type MembershipContract, recoverSigner, signHash } from "./signatures.ts";

export function createVoteSigner(contract: MembershipContract, wallet: Wallet): SignVote {
  return async (statement) => signHash(wallet, voteHash(contract, statement));
}

/** Accepts the same signatures as the contract. Never throws. */
export function createVoteRecoverer(contract: MembershipContract): RecoverVoter {
  return async (statement, signature) =>
    isVoteStatement(statement) ? recoverSigner(voteHash(contract, statement), signature) : null;
}

/** The typed data that wallets and tools need to show or sign a vote. */
export function voteTypedData(contract: MembershipContract, statement: VoteStatement) {
  const domain = createDomain(contract);
  const [mandate, deadline] = [BigInt(statement.mandate), BigInt(statement.deadline)];
  if (statement.kind === "removal") {
    const message = { mandate, member: toAddress(statement.member), deadline };
    return { domain, types: { Removal: removal }, primaryType: "Removal", message } as const;
  }
  const leader = toAddress(statement.leader);
  const message = { mandate, leader, successor: statement.successorSlot, deadline };
  const types = { NoConfidence: noConfidence };
  return { domain, types, primaryType: "NoConfidence", message } as const;
}

const removal = [
  { name: "mandate", type: "uint64" },
  { name: "member", type: "address" },
  { name: "deadline", type: "uint64" },
] as const;
const noConfidence = [
  { name: "mandate", type: "uint64" },
  { name: "leader", type: "address" },
  { name: "successor", type: "uint8" },
  { name: "deadline", type: "uint64" },
] as const;

/** The 32 bytes to sign. Throws on a statement that is out of range. */
export function voteHash(contract: MembershipContract, statement: VoteStatement): Uint8Array {
  // The union of both kinds matches no overload, but each kind does.
  const typed: TypedData.encode.Value = voteTypedData(contract, statement);
  const payload = TypedData.getSignPayload(typed);
  return hexToBytes(payload.slice(2));
}

function isVoteStatement(statement: VoteStatement): boolean {
  const slot = statement.kind === "removal" ? 0 : statement.successorSlot;
  const counts = [statement.mandate, slot, statement.deadline];
  return counts.every((count) => Number.isSafeInteger(count) && count >= 0) && slot <= 255;
}

const toAddress = (member: MemberId) => member as `0x${string}`;
