/** Reads Vitest's JSON reports. */
import { relative } from "node:path";

export type TestResult = {
  /** Relative to the working directory. */
  readonly file: string;
  readonly title: string;
  readonly seconds: number;
  readonly isSkipped: boolean;
};

type Report = {
  readonly testResults: readonly {
    readonly name: string;
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly duration?: number;
    }[];
  }[];
};

/** @param reports as JSON text */
export function parseReports(reports: readonly string[]): readonly TestResult[] {
  return reports
    .flatMap((report) => (JSON.parse(report) as Report).testResults)
    .flatMap(({ name, assertionResults }) =>
      assertionResults.map(({ fullName, status, duration = 0 }) => ({
        file: relative(process.cwd(), name),
        title: fullName.trim(),
        seconds: duration / 1000,
        isSkipped: status !== "passed" && status !== "failed",
      })),
    );
}
