/** Owner-only calls as text: for `cast`, or for a proposal if governance owns the contract. */
import assert from "node:assert/strict";
import * as AbiFunction from "ox/AbiFunction";
import * as AbiItem from "ox/AbiItem";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../node/src/chain/abi/workloads.abi.ts";
import { decodeData } from "../../node/src/lib/abiDecoding.ts";
import { shellWord } from "../lib/shellWord.ts";
import { legacyMembershipAbi } from "./legacyMembershipAbi.ts";

export type OwnerCall = { readonly to: string; readonly data: `0x${string}` };

/** Functions that only an owner calls. */
const ownerFunctions = [...membershipAbi, ...legacyMembershipAbi, ...workloadsAbi].filter(
  (item) => item.type === "function",
);

/** @param options the command-line options that name the governance contract and the signer, with a leading space */
export function formatProposeCommand(calls: readonly OwnerCall[], options: string): string {
  const callOptions = calls.map(({ to, data }) => {
    const callArguments = formatCallArguments(data);
    assert(callArguments !== null, `${to} has a function with the selector ${data.slice(0, 10)}`);
    return ` --call ${to} ${callArguments}`;
  });
  return `npx dstack-cluster governance propose${callOptions.join("")}${options}`;
}

/**
 * Formats a function's signature and arguments as `cast` and `--call` expect them. Returns null if no known contract
 * has the function.
 */
export function formatCallArguments(data: `0x${string}`): string | null {
  const calledFunction = ownerFunctions.find(
    (item) => AbiFunction.getSelector(item) === data.slice(0, 10),
  );
  if (calledFunction === undefined) return null;
  const values =
    calledFunction.inputs.length === 0 ? [] : [decodeData(calledFunction, data)].flat();
  return [AbiItem.getSignature(calledFunction), ...values.map(formatValue)]
    .map(shellWord)
    .join(" ");
}

/** A struct is written as a tuple, as `cast` expects it. */
export function formatValue(value: unknown): string {
  if (typeof value !== "object" || value === null) return String(value);
  const parts = Object.values(value).map(formatValue).join();
  return Array.isArray(value) ? `[${parts}]` : `(${parts})`;
}
