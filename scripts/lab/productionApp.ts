/** The app whose clients `chaos` and `bench` run in the production shape, behind sidecars with private keys. */
import { json } from "node:stream/consumers";
import { anyKey } from "../clusterAccess/tls.ts";
import { createTransport } from "../clusterAccess/transport.ts";
import { describeError, StartError } from "../lib/failure.ts";
import { pollUntil } from "../lib/wait.ts";
import type { Cluster, Sidecar } from "../local/clusterType.ts";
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
  const transport = createTransport({ pin: anyKey });
  let problem = "";

  async function callAsRoot(path: string, request: object): Promise<boolean> {
    const response = await transport.send(new URL(`${url}/v3/auth/${path}`), {
      method: "POST",
      headers: { authorization: (await root.token(url)) ?? "" },
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(callTimeoutMs),
    });
    problem = JSON.stringify(await json(response));
    return response.statusCode === 200;
  }

  const services = { key: btoa("dstack-cluster/"), range_end: btoa("dstack-cluster0") };
  const isAllowed = await pollUntil(async () => {
    try {
      // This is refused if an earlier attempt has added the role.
      await callAsRoot("role/add", { name });
      return await callAsRoot("role/grant", { name, perm: { permType: "READWRITE", ...services } });
    } catch (error) {
      problem = describeError(error);
      return false;
    }
  }, roleTimeoutMs);
  if (!isAllowed) throw new StartError(`root could not create the role ${name}: ${problem}`);
}
