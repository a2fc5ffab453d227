/**
 * OpenZeppelin's TimelockController, unchanged, for one multisig. Only the multisig schedules and cancels calls, and
 * anyone executes them after the delay. It has no administrator, so a change of its roles or its delay waits too.
 */
import * as AbiConstructor from "ox/AbiConstructor";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { type Creation, encodeCreation } from "./factory.ts";
import { timelockControllerAbi, timelockControllerBytecode } from "./timelockController.ts";

export type TimelockTerms = { readonly multisig: Hex.Hex; readonly delaySeconds: number };
export type TimelockContract = Creation & { readonly kind: "timelock" };

const zeroAddress = Hex.padLeft("0x", 20);
/** The hashes of the deployed code, of every release. If a new compiler or library changes the code, add its hash. */
const codeHashes = ["0x4be85ad0a432319ad34d4be9e00807a6ac9c2a66676a745352022f22176db4f2"];

export function timelockCreation(
  membership: Hex.Hex,
  { multisig, delaySeconds }: TimelockTerms,
): TimelockContract {
  const bytecode = AbiConstructor.encode(AbiConstructor.fromAbi(timelockControllerAbi), {
    bytecode: timelockControllerBytecode,
    // The zero address means anyone as an executor, and nobody as the administrator.
    args: [BigInt(delaySeconds), [multisig], [zeroAddress], zeroAddress],
  });
  return { kind: "timelock", ...encodeCreation(bytecode, Hex.padLeft(membership, 32)) };
}

/** @param code undefined for an address without code */
export function isPlainTimelock(code: Hex.Hex | undefined): boolean {
  return code !== undefined && codeHashes.includes(Hash.keccak256(code));
}
