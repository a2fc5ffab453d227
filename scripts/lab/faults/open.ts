/** Opens the running cluster that the `fault` or `status` command acts on. Each kind of cluster loads only its own code. */

import { findLocalCluster } from "../../clusterAccess/find.ts";
import type { Layout } from "../../clusterAccess/layout.ts";
import { fetchFaultLabels, requestChange } from "../../local/control/client.ts";
import type { FaultRequest } from "../../local/control/messages.ts";
import { findRunningRehearsal } from "../../local/rehearsal/running.ts";
import type { FaultInjector } from "../faultInjector.ts";
import { type Observer, observeProcesses } from "../processes/observe.ts";
import type { FaultOptions } from "./action.ts";

type Log = (line: string) => void;
type ClusterSelection = Pick<FaultOptions, "dataDir" | "dataDirIsDefault" | "project"> &
  Partial<Pick<FaultOptions, "action">>;

/** Opens the named Compose project, this terminal's rehearsal, or else the local cluster. Rejects if none runs, or several do. */
export function openCluster(selection: ClusterSelection, log: Log): Promise<FaultInjector> {
  return openSelected(selection, log, async (layout) => {
    const { action } = selection;
    if (action?.kind === "nodes" && ["restart", "wipe", "rollback"].includes(action.act)) {
      const { prepareCopy } = await import("../../local/programCopies/nodeCommands.ts");
      await prepareCopy(layout.programCopiesDir);
    }
    const supervisor = {
      async execute(request: FaultRequest) {
        await requestChange(layout, request, log);
      },
      notes: () => fetchFaultLabels(layout),
    };
    const { openProcesses } = await import("../processes/processes.ts");
    return openProcesses(layout, supervisor, log);
  });
}

/** Like `openCluster`, for a caller that injects no fault. */
export function observeCluster(selection: ClusterSelection, log: Log): Promise<Observer> {
  return openSelected(selection, log, async (layout) =>
    observeProcesses(layout, () => fetchFaultLabels(layout)),
  );
}

async function openSelected<Local>(
  { dataDir, dataDirIsDefault, project }: ClusterSelection,
  log: Log,
  openLocal: (layout: Layout) => Promise<Local>,
): Promise<FaultInjector | Local> {
  if (project !== null) return loadAndOpenCompose(project, log);
  const rehearsal = dataDirIsDefault ? findRunningRehearsal() : null;
  if (rehearsal !== null) {
    const { openRehearsal } = await import("../processes/rehearsal.ts");
    return openRehearsal(rehearsal, log);
  }
  const cluster = await findLocalCluster({ dataDir, allowsCompose: dataDirIsDefault });
  if (cluster.kind === "compose") return loadAndOpenCompose(cluster.project, log);
  return openLocal(cluster.layout);
}

async function loadAndOpenCompose(project: string, log: Log): Promise<FaultInjector> {
  const { openCompose } = await import("../containers/compose.ts");
  return openCompose(project, log);
}
