/** Checks whether the store is full, or an owner is near its share of it. */
import { z } from "zod";
import { type Diagnosis, doubtful, failure, healthy } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

const spaceSchema = z.object({
  isFull: z.boolean(),
  nearlyFull: z.array(z.object({ owner: z.string(), percent: z.number() })),
  unfinishedDrops: z.array(z.object({ owner: z.string(), scope: z.string() })),
});
/** `space` is null until the member has started. */
const healthSchema = z.object({ space: spaceSchema.nullable() });

export async function checkShares(
  members: readonly { readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const fetches = members.map(async ({ member: { endpoint } }) => {
    const client = createNodeClient(endpoint, timeoutMs);
    const health = await client.fetchJson(healthSchema, "/health?verbose");
    return health.kind === "none" ? [] : (health.value.space ?? []);
  });
  const reports = (await Promise.all(fetches)).flat();
  if (reports.length === 0) return [];
  const shares = reports.flatMap(({ nearlyFull }) => nearlyFull);
  const problems = [...Map.groupBy(shares, ({ owner }) => owner)].map(([owner, own]) =>
    doubtful(
      owner,
      `has used ${Math.max(...own.map(({ percent }) => percent))} % of its share of the store`,
      owner === "anonymous"
        ? "callers without a login, and users of pages, are refused at 75 %: raise STORE_ANONYMOUS_QUOTA on every member"
        : "`dstack-cluster shares` shows what it stores, and can raise the share",
    ),
  );
  for (const { owner, scope } of reports[0]?.unfinishedDrops ?? []) {
    const remedy = `run \`dstack-cluster shares ${owner} --drop ${scope} --yes\``;
    problems.push(failure(owner, "is stopped by an unfinished drop", remedy));
  }
  if (reports.some(({ isFull }) => isFull)) {
    const remedy = "delete keys, or give the members more memory or disk space";
    problems.unshift(failure("space", "the store is full, so puts are refused", remedy));
  }
  return problems.length > 0 ? problems : [healthy("space", "every owner has room in the store")];
}
