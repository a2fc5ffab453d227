/** In a rehearsal, an app gets a CVM and a contract of its own. */
import { listRpcUrls } from "../../clusterAccess/addresses.ts";
import { setProgress, stopProgress } from "../../lib/progress.ts";
import { bootAppCvm } from "../rehearsal/appCvm.ts";
import { readAppFile } from "../rehearsal/appFile.ts";
import { startFileSidecar } from "../rehearsal/appSidecar.ts";
import { fetchCluster, openChain, type RunningRehearsal } from "../rehearsal/running.ts";
import type { AppOptions } from "./cli.ts";
import { grantIfUnlocked, inTurn } from "./grantRoles.ts";
import { type RunningApp, signIn } from "./signIn.ts";

export async function startInRehearsal(
  options: AppOptions,
  rehearsal: RunningRehearsal,
): Promise<RunningApp> {
  const { compose, roles, port } = options;
  const { rpc, root, basePort, workspace } = rehearsal;
  setProgress("Starting the app's CVM");
  if (compose !== undefined) {
    const file = readAppFile(compose, rehearsal, process.env);
    const agent = await bootAppCvm(rehearsal, { ...options, composeFile: file.text });
    // The sidecar's process prints what it waits for.
    stopProgress();
    return { agent, ...(await startFileSidecar(rehearsal, { file, agent, port })) };
  }
  const agent = await bootAppCvm(rehearsal, options);
  const { contract } = await fetchCluster(rehearsal);
  setProgress("Granting the app's roles on the chain");
  const missing = await inTurn(workspace, () =>
    grantIfUnlocked(openChain(rehearsal), { contract, user: agent.user, roles }),
  );
  const url = await signIn(options, agent, {
    cluster: { contract, root, rpc: listRpcUrls({ basePort, production: true }, "clients") },
    ownerOptions: ` --contract ${contract} --rpc ${rpc} --account operator`,
    isGranted: missing === null,
  });
  return { agent, url };
}
