/** The app whose clients `chaos` and `bench` run in the production shape, behind sidecars with private keys. */

import { anyKey } from "../clusterAccess/tls.ts";
import { describeError, StartError } from "../lib/failure.ts";
import { pollUntil } from "../lib/wait.ts";
import type { Cluster, Sidecar } from "../local/clusterType.ts";
import { callOnce } from "../store/etcd.ts";
import { createRootLogin, type RootLogin } from "./rootLogin.ts";

export type ProductionApp = {
  readonly root: RootLogin;
  /** Replicas of one app, so all have the same keys. */
  readonly sidecars: readonly Sidecar[];
};

/** The lab has to know root's password, so it ignores a `ROOT_PASSWORD` in the user's shell. */
export const generatedPasswordEnvironment = { ROOT_PASSWORD: "" } as const;

/** The name of the app, and of the role that lets it call the cluster's services. */
const name = "lab";
const sidecarCount = 2;
const callTimeoutMs = 10_000;
const roleTimeoutMs = 60_000;

/** The sidecars end with the cluster. @throws StartError */
export async function startProductionApp(cluster: Cluster): Promise<ProductionApp> {
  if (cluster.rootPassword === null) throw new StartError("root's password is not known");
  const root = createRootLogin(cluster.rootPassword);
  await allowServices(cluster.nodes[0]?.url ?? "", root);
  const starts = Array.from({ length: sidecarCount }, (_, index) =>
    cluster.startSidecar({ number: index + 1, app: name, roles: [name] }),
  );
  return { root, sidecars: await Promise.all(starts) };
}

async function allowServices(url: string, root: RootLogin): Promise<void> {
  let problem = "";
  const services = { key: btoa("dstack-cluster/"), range_end: btoa("dstack-cluster0") };
  const perm = { permType: "READWRITE", ...services };
  const isAllowed = await pollUntil(async () => {
    const token = (await root.token(url)) ?? "";
    const asRoot = { url, pin: anyKey, timeoutMs: callTimeoutMs, token };
    try {
      // This is refused if an earlier attempt has added the role.
      await callOnce(asRoot, "auth/role/add", { name }).catch(() => undefined);
      await callOnce(asRoot, "auth/role/grant", { name, perm });
      return true;
    } catch (error) {
      problem = describeError(error);
      return false;
    }
  }, roleTimeoutMs);
  if (!isAllowed) throw new StartError(`root could not create the role ${name}: ${problem}`);
}
