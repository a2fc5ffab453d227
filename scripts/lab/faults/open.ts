/** Opens the running cluster that `fault` or `status` is about. */

import { requestChange, requestNotes } from "../../local/control/client.ts";
import type { FaultRequest } from "../../local/control/words.ts";
import { findLocalCluster } from "../../target/find.ts";
import type { Breakable } from "../faultInjector.ts";
import { openProcesses } from "../processes/processes.ts";
import type { FaultOptions } from "./action.ts";

type Chosen = Pick<FaultOptions, "dataDir" | "dataDirIsDefault" | "project">;

/** Opens the named Compose project, or else the local cluster. Rejects if none runs, or several do. */
export async function openCluster(
  { dataDir, dataDirIsDefault, project }: Chosen,
  say: (line: string) => void,
): Promise<Breakable> {
  if (project !== null) return openComposeNow(project, say);
  const cluster = await findLocalCluster({ dataDir, allowsCompose: dataDirIsDefault });
  if (cluster.kind === "compose") return openComposeNow(cluster.project, say);
  const { layout } = cluster;
  const starter = {
    async carryOut(request: FaultRequest) {
      await requestChange(layout, request, say);
    },
    notes: () => requestNotes(layout),
  };
  return openProcesses(layout, starter, say);
}

/** Loaded only when it is needed. */
async function openComposeNow(project: string, say: (line: string) => void): Promise<Breakable> {
  const { openCompose } = await import("../containers/compose.ts");
  return openCompose(project, say);
}
