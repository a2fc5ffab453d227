/** The cluster that a command is about: the one on this machine, if no other is named. */
import { DoNotRetryError } from "../../../node/client/errors.ts";
import { createClient } from "../../../node/client/index.ts";
import type { deployments } from "../../../node/src/services/deployments/index.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import { dataDirOption } from "../../lib/arguments.ts";
import { UsageError } from "../../lib/command.ts";
import { patientEndpoint } from "../../lib/patientEndpoint.ts";
import type { Composed } from "../../target/compose.ts";
import { recordOfRunning } from "../../testbed/cluster/control/client.ts";
import { layoutOf } from "../../testbed/cluster/layout.ts";
import { rpcUrlOf } from "../../testbed/cluster/node.ts";
import { localMembers } from "../job/open.ts";
import { type Key, sealFor } from "../job/seal.ts";
import { composedFor } from "../verify/place.ts";
import { domainAt, exchange } from "../work/market.ts";

export type Where = {
  readonly url?: string;
  readonly token?: string;
  readonly rpc?: string;
  readonly contract?: string;
  readonly dataDir: string;
};

export type Cluster = Awaited<ReturnType<typeof openCluster>>;

const callMsMax = 30_000;

/** @throws ChangeError if none is named, and none runs here */
export async function openCluster(where: Where) {
  const { url, token, dataDir } = where;
  const members =
    url === undefined ? ((await composedAt(where))?.origins ?? localMembers(dataDir)) : [url];
  const { call } = createClient({
    members,
    fetch: (...args) => fetch(...args).catch(explainOwnCertificate),
    ...(token !== undefined && { token }),
  }).service<typeof deployments>();
  /** Answers of the members themselves, for which the client has no types. */
  async function text(path: string): Promise<string> {
    const bytes = await exchange({ members, token }, "GET", path, {});
    return Buffer.from(bytes).toString("utf8");
  }

  return {
    call,
    text,
    /** Only members can open them, and only for that owner. @throws Error if no member vouches for the key */
    async seal(env: Env, owner: string): Promise<string> {
      const { contract, endpoint } = await chainOf(where);
      const domain = await domainAt(members, contract);
      const whose = { ...domain, service: "deployments", owner } as const;
      const key = JSON.parse(await text("/api/v1/deployments/env-key")) as Key;
      return sealFor(key, endpoint, env, whose);
    },
  };
}

/** No later try would accept a member's own certificate, so the call ends at once. */
function explainOwnCertificate(error: Error): never {
  const { code } = (error.cause ?? {}) as NodeJS.ErrnoException;
  if (code !== "DEPTH_ZERO_SELF_SIGNED_CERT") throw error;
  const advice = "self-signed certificate; expected the --url that `dstack-cluster connect` prints";
  throw new DoNotRetryError(advice);
}

/** The cluster of `docker compose up`, if `start` was never used here, and nothing names another one. */
export async function composedAt({ url, rpc, dataDir }: Where): Promise<Composed | null> {
  if (dataDir !== dataDirOption("").defaultValue) return null;
  const composed = await composedFor({ rpc: rpc === undefined ? [] : [rpc], dataDir }, url);
  return url === undefined || composed?.origins.includes(new URL(url).origin) ? composed : null;
}

/** The contract cannot come from a node: somebody in between could name another one. */
async function chainOf(where: Where) {
  const { url, rpc, contract, dataDir } = where;
  if (rpc !== undefined && contract !== undefined) {
    return { endpoint: patientEndpoint(rpc, callMsMax), contract };
  }
  const composed = await composedAt(where);
  if (composed !== null)
    return { endpoint: composed.endpoint, contract: contract ?? composed.contract };
  if (url !== undefined) {
    throw new UsageError("--secret is sealed to a contract's members: expected --rpc, --contract");
  }
  const { basePort, deployment } = recordOfRunning(layoutOf(dataDir));
  const own = contract ?? deployment?.contract.toLowerCase() ?? null;
  return { endpoint: patientEndpoint(rpc ?? rpcUrlOf(basePort), callMsMax), contract: own };
}
