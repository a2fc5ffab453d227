/** Opens the running cluster that the `fault` or `status` command acts on. */

import { findLocalCluster } from "../../clusterAccess/find.ts";
import { fetchFaultLabels, requestChange } from "../../local/control/client.ts";
import type { FaultRequest } from "../../local/control/messages.ts";
import { prepareCopy } from "../../local/programCopies/nodeCommands.ts";
import { findRunningRehearsal } from "../../local/rehearsal/running.ts";
import type { FaultInjector } from "../faultInjector.ts";
import { openProcesses } from "../processes/processes.ts";
import { openRehearsal } from "../processes/rehearsal.ts";
import type { FaultOptions } from "./action.ts";

type ClusterSelection = Pick<FaultOptions, "dataDir" | "dataDirIsDefault" | "project"> &
  Partial<Pick<FaultOptions, "action">>;

/** Opens the named Compose project, this terminal's rehearsal, or else the local cluster. Rejects if none runs, or several do. */
export async function openCluster(
  { dataDir, dataDirIsDefault, project, action }: ClusterSelection,
  log: (line: string) => void,
): Promise<FaultInjector> {
  if (project !== null) return loadAndOpenCompose(project, log);
  const rehearsal = dataDirIsDefault ? findRunningRehearsal() : null;
  if (rehearsal !== null) return openRehearsal(rehearsal, log);
  const cluster = await findLocalCluster({ dataDir, allowsCompose: dataDirIsDefault });
  if (cluster.kind === "compose") return loadAndOpenCompose(cluster.project, log);
  const { layout } = cluster;
  if (action?.kind === "nodes" && ["restart", "wipe", "rollback"].includes(action.act))
    await prepareCopy(layout.programCopiesDir);
  const supervisor = {
    async execute(request: FaultRequest) {
      await requestChange(layout, request, log);
    },
    notes: () => fetchFaultLabels(layout),
  };
  return openProcesses(layout, supervisor, log);
}

/** Imports the Compose support only when it is needed. */
async function loadAndOpenCompose(
  project: string,
  log: (line: string) => void,
): Promise<FaultInjector> {
  const { openCompose } = await import("../containers/compose.ts");
  return openCompose(project, log);
}
