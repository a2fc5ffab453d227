/** The chain adapter's errors, and the text for a revert. */
import * as AbiError from "ox/AbiError";
import { ClusterError } from "../errors.ts";
import { decodeError } from "../lib/abiDecoding.ts";
import { printable } from "../runtime/lib/printable.ts";
import type { ChainFault } from "../runtime/ports.ts";
import { membershipAbi } from "./abi/membership.abi.ts";

export class ChainError extends ClusterError<ChainFault> {}

export function unreachable(reason: string, options?: ErrorOptions): ChainError {
  return new ChainError(
    { code: "chain.unreachable", reason },
    `the chain cannot be reached: ${reason}`,
    options,
  );
}

export function reverted(call: string, error: string): ChainError {
  const advice = error.startsWith("InstanceInUse(")
    ? ", because another wallet is registered for this instance: each member needs its own guest agent, and one that has lost its WALLET_SECRET must be replaced"
    : "";
  return new ChainError(
    { code: "chain.reverted", call, error },
    `the contract refused ${call}: ${error}${advice}`,
  );
}

/**
 * Describes a revert in readable form: `StaleMandate(3, 4)`.
 *
 * @param data the data returned by the call, 0x-hex; unknown errors are shown unchanged
 * @param extraErrors errors to recognise in addition to those of the membership contract
 */
export function revertText(data: string, extraErrors: readonly AbiError.AbiError[] = []): string {
  return printable(truncateMessage(decodeRevert(data, extraErrors)));
}

const charactersMax = 300;

/** Shortens an endpoint's error message, which may be megabytes long and ends up in logs and responses. */
export function truncateMessage(text: string): string {
  return text.length <= charactersMax ? text : `${text.slice(0, charactersMax)}…`;
}

function decodeRevert(data: string, extraErrors: readonly AbiError.AbiError[]): string {
  const selector = data.slice(0, 10);
  const hasSelector = (error: AbiError.AbiError) => AbiError.getSelector(error) === selector;
  const error = errorsBySelector().get(selector) ?? extraErrors.find(hasSelector);
  if (error === undefined) return data === "0x" ? "no reason given" : data;
  try {
    const decoded: unknown = error.inputs.length === 0 ? [] : decodeError(error, hex(data));
    // The decoder returns a single value as it is, and several values as a list.
    const values = error.inputs.length === 1 ? [decoded] : (decoded as readonly unknown[]);
    return `${error.name}(${values.map(String).join(", ")})`;
  } catch {
    return data;
  }
}

const builtIn = [
  { type: "error", name: "Error", inputs: [{ type: "string", name: "reason" }] },
  { type: "error", name: "Panic", inputs: [{ type: "uint256", name: "code" }] },
] as const;

let errorTable: ReadonlyMap<string, AbiError.AbiError> | null = null;

function errorsBySelector(): ReadonlyMap<string, AbiError.AbiError> {
  const declared = membershipAbi.filter((item) => item.type === "error");
  errorTable ??= new Map(
    [...builtIn, ...declared].map((error) => [AbiError.getSelector(error), error] as const),
  );
  return errorTable;
}

function hex(text: string): `0x${string}` {
  return text as `0x${string}`;
}
