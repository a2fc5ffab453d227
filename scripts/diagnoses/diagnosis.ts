/** The result of one check, in one line: what was found, and the remedy unless it passed. */
import { columns } from "../lib/columns.ts";
import { describeError } from "../lib/failure.ts";

export type Diagnosis = {
  readonly check: string;
  /** "well" is a pass and "ill" is a failure. "doubtful" is a warning: it works now, but may fail soon. */
  readonly result: "well" | "doubtful" | "ill";
  readonly found: string;
  readonly remedy?: string;
  /** On a warning whose check could not be made. */
  readonly isUnjudged?: true;
};

export type DatabaseOptions = {
  readonly timeoutMs: number;
  /** Whether this machine is on the nodes' network. From elsewhere, the database may be unreachable by design. */
  readonly isBesideNodes: boolean;
  /** Whether the caller may be a holder, who does not have the owner's password. */
  readonly mayLackPassword?: boolean;
};

export const healthy = (check: string, found: string): Diagnosis => ({
  check,
  result: "well",
  found,
});

export const doubtful = (check: string, found: string, remedy: string): Diagnosis => {
  return { check, result: "doubtful", found, remedy };
};

export const failure = (check: string, found: string, remedy: string): Diagnosis => {
  return { check, result: "ill", found, remedy };
};

export function unjudged(check: string, reason: string, remedy: string): Diagnosis {
  return { ...doubtful(check, `could not be judged: ${reason}`, remedy), isUnjudged: true };
}

/** Turns the failure of a check into a diagnosis. */
export async function catchAsFailure(
  diagnoses: Promise<readonly Diagnosis[]>,
  check: string,
  remedy: string,
): Promise<readonly Diagnosis[]> {
  return diagnoses.catch((error: unknown) => [failure(check, describeError(error), remedy)]);
}

const resultLabels = { well: "ok", doubtful: "warning", ill: "FAIL" } as const;

export function formatDiagnoses(diagnoses: readonly Diagnosis[]): string {
  const rows = diagnoses.map(({ check, result, found, remedy }) => {
    return [resultLabels[result], check, remedy === undefined ? found : `${found}; ${remedy}`];
  });
  return [...columns(rows), "", summarize(diagnoses)].join("\n");
}

function summarize(diagnoses: readonly Diagnosis[]): string {
  const count = (wanted: Diagnosis["result"]) =>
    diagnoses.filter(({ result }) => result === wanted).length;
  if (count("ill") > 0) return `${count("ill")} of ${diagnoses.length} checks failed.`;
  const unjudgedCount = diagnoses.filter(({ isUnjudged }) => isUnjudged).length;
  if (unjudgedCount > 0) return `No check failed, but ${unjudgedCount} could not be judged.`;
  if (count("doubtful") > 0) return `All checks passed, ${count("doubtful")} with a warning.`;
  return "All checks passed.";
}
