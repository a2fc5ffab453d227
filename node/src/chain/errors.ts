/** The chain adapter's errors, and the text for a revert. */
import * as AbiError from "ox/AbiError";
import { ClusterError } from "../errors.ts";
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
  return new ChainError(
    { code: "chain.reverted", call, error },
    `the contract refused ${call}: ${error}`,
  );
}

/**
 * Describes a revert in readable form: `StaleMandate(3, 4)`.
 *
 * @param data the data returned by the call, 0x-hex; unknown errors are shown unchanged
 * @param others errors to recognise in addition to the membership contract's
 */
export function revertText(data: string, others: readonly AbiError.AbiError[] = []): string {
  return truncateMessage(decodeRevert(data, others));
}

const charactersMax = 300;

/** An endpoint's message may have megabytes, and ends up in logs and answers. */
export function truncateMessage(text: string): string {
  return text.length <= charactersMax ? text : `${text.slice(0, charactersMax)}…`;
}

function decodeRevert(data: string, others: readonly AbiError.AbiError[]): string {
  const selector = data.slice(0, 10);
  const hasSelector = (error: AbiError.AbiError) => AbiError.getSelector(error) === selector;
  const error = errorsBySelector().get(selector) ?? others.find(hasSelector);
  if (error === undefined) return data === "0x" ? "no reason given" : data;
  try {
    const decoded: unknown = error.inputs.length === 0 ? [] : AbiError.decode(error, hex(data));
    // A single value is not in a list; several are.
    const values = error.inputs.length === 1 ? [decoded] : (decoded as readonly unknown[]);
    return `${error.name}(${values.map(String).join(", ")})`;
  } catch {
    return data;
  }
}

const builtIn = [
  AbiError.from("error Error(string reason)"),
  AbiError.from("error Panic(uint256 code)"),
];

let table: ReadonlyMap<string, AbiError.AbiError> | null = null;

function errorsBySelector(): ReadonlyMap<string, AbiError.AbiError> {
  const declared = membershipAbi.filter((item) => item.type === "error");
  table ??= new Map(
    [...builtIn, ...declared].map((error) => [AbiError.getSelector(error), error] as const),
  );
  return table;
}

function hex(text: string): `0x${string}` {
  return text as `0x${string}`;
}
