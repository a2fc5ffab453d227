/** `deployment rollback`: returns to an earlier version, and says which settings that changes. */
import { diffSpecs, formatDiff } from "./diff.ts";
import type { Cluster } from "./open.ts";
import { fetchDeployment } from "./wait.ts";

/**
 * @param to the version's number; by default the last healthy version before the current one
 * @returns a human-readable description of the changes
 */
export async function rollBack(
  { call }: Pick<Cluster, "call">,
  { name, to }: { readonly name: string; readonly to?: number },
): Promise<string> {
  const before = await fetchDeployment({ call }, name);
  const { spec, closedFronts } =
    to === undefined
      ? await call("POST /api/v1/deployments/:name/rollback", { params: { name } })
      : await call("POST /api/v1/deployments/:name/versions/:number/rollback", {
          params: { name, number: `${to}` },
        });
  const closedFrontMessages = closedFronts.map(
    ({ at, port }) =>
      `The front ${at} is closed, because this version has no port ${port}. \`run --front\` opens it again.`,
  );
  return [formatDiff(name, diffSpecs(before.spec, spec)), ...closedFrontMessages].join("\n");
}
