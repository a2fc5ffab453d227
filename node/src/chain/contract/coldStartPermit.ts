/** Reads the owner's permit for a cold start without some members. */
import * as AbiFunction from "ox/AbiFunction";
import { type MemberId, memberId } from "../../consensus/state/ids.ts";
import { decodeResult } from "../../lib/abiDecoding.ts";
import type { CallContract } from "../../lib/walletSignature.ts";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { hexText, parseResult } from "../endpoints/rpc.ts";
import { unreachable } from "../errors.ts";

const permitFunction = AbiFunction.fromAbi(membershipAbi, "coldStartPermit");
const formerMembersFunction = AbiFunction.fromAbi(membershipAbi, "excusedFormerMembers");
const slotCount = 256;

export type PermitReader = {
  /**
   * @returns the slots of the members that a cold start may omit
   * @throws ChainError chain.unreachable; RpcRefusal, also if the contract is too old to have permits
   */
  readColdStartPermit(): Promise<readonly number[]>;
  /** True once a read has shown that the contract has permits. */
  readonly hasPermits: () => boolean;
  /**
   * @returns the removed members that a cold start need not wait for; none if the contract is too old to list them
   * @throws ChainError chain.unreachable, chain.disputed
   */
  readExcusedFormerMembers(): Promise<readonly MemberId[]>;
  /** True once `readExcusedFormerMembers` has shown that the contract's permits can name removed members. */
  readonly canExcuseFormerMembers: () => boolean;
};

/**
 * For active members, one endpoint's response is enough, because the contract checks the permit again when it is used.
 * Nothing checks the former members again, so they are read with `callWithQuorum`.
 */
export function createPermitReader(
  { call, rotate }: Endpoints,
  callWithQuorum: CallContract,
  contract: string,
): PermitReader {
  let wasRead = false;
  let listsFormerMembers = false;
  return {
    hasPermits: () => wasRead,
    async readColdStartPermit() {
      const request = { to: contract, data: AbiFunction.encodeData(permitFunction) };
      const data = parseResult(hexText, await call("eth_call", [request, "latest"]), "eth_call");
      const bitmap = decodeResult(permitFunction, data as `0x${string}`);
      wasRead = true;
      // While there is no permit, the endpoints share the calls, and a stuck one cannot hide it.
      if (bitmap === 0n) rotate();
      const slots = Array.from({ length: slotCount }, (_, slot) => slot);
      return slots.filter((slot) => ((bitmap >> BigInt(slot)) & 1n) === 1n);
    },
    canExcuseFormerMembers: () => listsFormerMembers,
    async readExcusedFormerMembers() {
      const data = await callWithQuorum(contract, AbiFunction.encodeData(formerMembersFunction));
      if (data === null) return [];
      const wallets = decodeWallets(data);
      listsFormerMembers = true;
      return wallets;
    },
  };
}

function decodeWallets(data: string): readonly MemberId[] {
  try {
    const wallets = decodeResult(formerMembersFunction, data as `0x${string}`);
    return wallets.map((wallet) => memberId(wallet.toLowerCase()));
  } catch (error) {
    throw unreachable("the contract's list of excused members cannot be decoded", { cause: error });
  }
}
