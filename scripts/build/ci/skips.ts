/** The tests that CI may skip. Any other skip fails the run, because a missing program would otherwise count as success. */
import type { TestResult } from "./reports.ts";

export type AllowedSkip = {
  /** A test file, or a folder of them. */
  readonly path: string;
  /** Without it, every test there may be skipped. */
  readonly title?: RegExp;
  readonly reason: string;
};

export type SkipReport = {
  /** One line for each reason that applied. */
  readonly allowed: readonly string[];
  /** One line for each test. */
  readonly unexpected: readonly string[];
};

export type Surroundings = {
  readonly hasVectors: boolean;
  readonly hasQuotes: boolean;
  readonly hasRecordings: boolean;
  /** False in a shallow clone, unless the run has `--all`: a release must be tested against the earlier ones. */
  readonly needsHistory: boolean;
};

export function listAllowedSkips(surroundings: Surroundings): readonly AllowedSkip[] {
  const { hasVectors, hasQuotes, hasRecordings, needsHistory } = surroundings;
  return [
    ...(hasVectors ? [] : withoutVectors),
    ...(hasQuotes ? [] : withoutQuotes),
    ...(hasRecordings ? [] : withoutRecordings),
    ...(needsHistory ? [] : withoutHistory),
  ];
}

const noVectors = "DSTACK_VECTORS is not set, and those values are not part of this project";
const withoutVectors: readonly AllowedSkip[] = [
  { path: "test/simulator/golden/", reason: noVectors },
  { path: "test/node/tee/quote/chainOfTrust.test.ts", title: /^a real quote/, reason: noVectors },
];

const noQuotes = "DSTACK_QUOTES is not set, and those quotes are not part of this project";
const withoutQuotes: readonly AllowedSkip[] = [
  { path: "test/node/tee/quote/realQuotes.test.ts", reason: noQuotes },
  { path: "test/cluster/consolePanes.test.ts", title: /^a real quote/, reason: noQuotes },
];

const withoutRecordings: readonly AllowedSkip[] = [
  "test/scripts/local/rehearsal/recorded.test.ts",
  "test/simulator/recorded.test.ts",
].map((path) => ({
  path,
  reason: "DSTACK_RECORDED is not set, and those responses are not part of this project",
}));

const withoutHistory: readonly AllowedSkip[] = [
  "test/cluster/rollingUpdate.test.ts",
  "test/cluster/sidecarUpgrade.test.ts",
  "test/scripts/deploy/releasedOperations.test.ts",
].map((path) => ({ path, reason: "this shallow clone lacks the commit of the last release" }));

export function checkSkips(
  results: readonly TestResult[],
  allowedSkips: readonly AllowedSkip[],
): SkipReport {
  const counts = new Map<string, number>();
  const unexpected: string[] = [];
  for (const { file, title } of results.filter(({ isSkipped }) => isSkipped)) {
    const { reason } =
      allowedSkips.find(
        (skip) => file.startsWith(skip.path) && (skip.title?.test(title) ?? true),
      ) ?? {};
    if (reason === undefined) unexpected.push(`${file}: ${title}`);
    else counts.set(reason, (counts.get(reason) ?? 0) + 1);
  }
  const allowed = [...counts].map(([reason, count]) => `${count} skipped: ${reason}`);
  return { allowed, unexpected };
}
