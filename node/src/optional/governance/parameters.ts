/**
 * The parameters that a `ClusterParams` contract sets. Each takes effect at the same log index for all members. A
 * service that uses one has `parameterChanges` among its tables, and reads it where it is needed.
 */
import { z } from "../../framework/service.ts";
import type { Rows } from "../../framework/tables.ts";
import type { ChainEvent } from "../../services/events/handlers.ts";
import type { GovernanceTables } from "./tables.ts";

type Changes = Rows<{ readonly name: string; readonly value: number }>;

/**
 * All governed parameters. `value` is the default until a vote changes it. A voted value is clamped to the range from
 * `least` to `most`.
 */
export const governedParameters = {
  // With a lower value, a leader could be deposed just for the time that its services take. With a higher value, writes
  // would fail for a long time after a leader crashes.
  SUSPECT_AFTER_MS: { value: 1_000, least: 1_000, most: 60_000 },
  REPUTATION_FIRST: { value: 500, least: 0, most: 1_000 },
  REPUTATION_VERIFIED_LEAST: { value: 600, least: 0, most: 1_000 },
  REPUTATION_GAINED_QUALITY_90: { value: 20, least: 0, most: 500 },
  REPUTATION_GAINED_QUALITY_75: { value: 10, least: 0, most: 500 },
  REPUTATION_GAINED_QUALITY_60: { value: 5, least: 0, most: 500 },
  REPUTATION_LOST_REJECTED: { value: 15, least: 0, most: 500 },
  REPUTATION_LOST_ABANDONED: { value: 25, least: 0, most: 500 },
  REPUTATION_LOST_TIMED_OUT: { value: 25, least: 0, most: 500 },
} as const;
export type GovernedParameters = Readonly<Record<keyof typeof governedParameters, number>>;

const parameterSet = z.object({
  version: z.coerce.number(),
  name: z.string(),
  /** Values too large to represent exactly are clamped to the largest safe integer. */
  value: z.coerce.number().transform((value) => Math.min(value, Number.MAX_SAFE_INTEGER)),
});

/** The newest value of each name. */
export function readParameters(changes: Changes): Readonly<Record<string, number>> {
  return Object.fromEntries([...changes.entries()].map(([, { name, value }]) => [name, value]));
}

/** The values in force. */
export function readEffectiveParameters(changes: Changes): GovernedParameters {
  const changed = readParameters(changes);
  const effectiveValues = Object.entries(governedParameters).map(
    ([name, { value, least, most }]) => {
      return [name, Math.min(most, Math.max(least, changed[name] ?? value))];
    },
  );
  return Object.fromEntries(effectiveValues);
}

const feeSet = z.object({ basisPoints: z.coerce.number() });

/** Records the job book's fee. Members only display it, because the contract itself collects the fee. */
export function onJobBook(
  { jobFees }: GovernanceTables,
  { name, args, nth, state }: ChainEvent,
): void {
  if (name !== "FeeSet") return;
  const id = String(nth).padStart(16, "0");
  if (state === "reverted") jobFees.delete(id);
  else jobFees.set(id, feeSet.parse(args).basisPoints);
}

/** In hundredths of a percent. */
export function readJobFee({ jobFees }: { readonly jobFees: Rows<number> }): number {
  return [...jobFees.entries()].at(-1)?.[1] ?? 0;
}

export function onParams(
  { parameterChanges, suspectAfterMs }: GovernanceTables,
  { name: event, args, state }: ChainEvent,
): void {
  if (event !== "ParameterSet") return;
  const { version, name, value } = parameterSet.parse(args);
  // Padded, so that ids sort by version.
  const id = String(version).padStart(16, "0");
  if (state === "reverted") parameterChanges.delete(id);
  else parameterChanges.set(id, { name, value });
  if (name !== "SUSPECT_AFTER_MS") return;
  if (name in readParameters(parameterChanges)) {
    suspectAfterMs.set(readEffectiveParameters(parameterChanges)[name]);
  } else suspectAfterMs.delete();
}
