/** Lists the members that the others have suspended. */
import { z } from "zod";
import { type Diagnosis, doubtful } from "../diagnoses/diagnosis.ts";
import { createNodeClient } from "../verify/node.ts";

const statusSchema = z.object({
  lastIndex: z.number().nullable(),
  commitIndex: z.number().nullable(),
  suspended: z.array(z.object({ name: z.string(), endpoint: z.string() })).default([]),
});

export async function checkSuspensions(
  members: readonly { readonly name: string; readonly member: { readonly endpoint: string } }[],
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const fetches = members.map(async ({ member: { endpoint } }) => {
    const status = await createNodeClient(endpoint, timeoutMs).fetchJson(statusSchema, "/status");
    return status.kind === "none" ? [] : status.value;
  });
  // A member that lags may not know that a suspension has ended.
  const [newest] = (await Promise.all(fetches))
    .flat()
    .toSorted(
      (a, b) =>
        (b.commitIndex ?? 0) - (a.commitIndex ?? 0) || (b.lastIndex ?? 0) - (a.lastIndex ?? 0),
    );
  return (newest?.suspended ?? []).map(({ name, endpoint }) =>
    doubtful(
      `${members.find(({ member }) => member.endpoint === endpoint)?.name ?? name}: suspended`,
      "it was silent, so it does not count towards a quorum until it has rejoined",
      "it rejoins by itself once it reaches a cluster that serves; replace it if it is lost",
    ),
  );
}
