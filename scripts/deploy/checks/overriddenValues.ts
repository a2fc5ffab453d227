/** Finds changed values that would have no effect, because the cluster's store has its own. */
import { z } from "zod";
import { overrideCauses } from "../../../node/src/runtime/report/overriddenVariables.ts";
import type { ClusterValues } from "../../release/appCompose.ts";
import { createNodeClient } from "../../verify/node.ts";

export type Findings = {
  readonly refusals: readonly string[];
  readonly warnings: readonly string[];
};

const responseTimeoutMs = 5_000;
const statusSchema = z.object({ overridden: z.array(z.string()) });

/** @param before the variables of the measured file so far */
export async function findOverriddenValues(
  before: ClusterValues,
  after: ClusterValues,
  listMemberUrls: () => Promise<readonly string[]>,
): Promise<Findings> {
  const changed = Object.entries(overrideCauses).filter(
    ([name]) => name in before && before[name] !== after[name],
  );
  const urls = changed.length === 0 ? [] : await listMemberUrls();
  const [refusals, warnings]: [string[], string[]] = [[], []];
  if (urls.length === 0) return { refusals, warnings };
  const overridden = await fetchOverridden(urls);
  for (const [name, { cause, remedy }] of changed) {
    if (overridden === null)
      warnings.push(
        `the new ${name} has no effect if ${cause}, which no member reports; in that case, ${remedy}`,
      );
    if (!overridden?.includes(name)) continue;
    // Whether ROOT_PASSWORD is set at all still decides whether permissions can be off.
    const hasOtherEffect = name === "ROOT_PASSWORD" && (before[name] === "" || after[name] === "");
    if (hasOtherEffect) warnings.push(`root keeps its password, because ${cause}: ${remedy}`);
    else
      refusals.push(
        `the new ${name} would have no effect, because ${cause}: keep the old value, and ${remedy}`,
      );
  }
  return { refusals, warnings };
}

/** @returns a sentence for each of these variables that has no effect at the member */
export async function describeOverridden(
  given: NodeJS.ProcessEnv,
  url: string,
): Promise<readonly string[]> {
  const overridden = await fetchOverridden([url]);
  return Object.entries(overrideCauses)
    .filter(([name]) => given[name] && overridden?.includes(name))
    .map(
      ([name, { cause, remedy }]) =>
        `the value of ${name} is not used, because ${cause}: ${remedy}`,
    );
}

/** All members are asked, because one may lag. @returns null if none reports it, because none has rejoined or responds */
async function fetchOverridden(urls: readonly string[]): Promise<readonly string[] | null> {
  const responses = await Promise.all(
    urls.map((url) => createNodeClient(url, responseTimeoutMs).fetchJson(statusSchema, "/status")),
  );
  const lists = responses.flatMap((response) =>
    response.kind === "answer" ? [response.value.overridden] : [],
  );
  return lists.length === 0 ? null : lists.flat();
}
