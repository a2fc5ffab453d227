/** Reads the owner's permit for a cold start without some members. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../abi/membership.abi.ts";
import type { Endpoints } from "../endpoints/failover.ts";
import { hexText, parseResult } from "../endpoints/rpc.ts";

const permitFunction = AbiFunction.fromAbi(membershipAbi, "coldStartPermit");
const slotCount = 256;

export type PermitReader = {
  /**
   * @returns the slots of the members that a cold start may omit
   * @throws ChainError chain.unreachable; RpcRefusal, also if the contract is too old to have permits
   */
  readColdStartPermit(): Promise<readonly number[]>;
  /** True once a read has shown that the contract has permits. */
  readonly hasPermits: () => boolean;
};

/** One endpoint's response is enough, because the contract checks the permit again when it is used. */
export function createPermitReader(
  { call }: Pick<Endpoints, "call">,
  contract: string,
): PermitReader {
  let wasRead = false;
  return {
    hasPermits: () => wasRead,
    async readColdStartPermit() {
      const request = { to: contract, data: AbiFunction.encodeData(permitFunction) };
      const data = parseResult(hexText, await call("eth_call", [request, "latest"]), "eth_call");
      const bitmap = AbiFunction.decodeResult(permitFunction, data as `0x${string}`);
      wasRead = true;
      const slots = Array.from({ length: slotCount }, (_, slot) => slot);
      return slots.filter((slot) => ((bitmap >> BigInt(slot)) & 1n) === 1n);
    },
  };
}
