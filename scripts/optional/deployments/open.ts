/** Opens the cluster that a command addresses. This is the local cluster unless the options name another. */
import { readProblem } from "../../../node/client/problem.ts";
import type { deployments } from "../../../node/src/optional/deployments/index.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import { openClient, transferBytes } from "../../clusterAccess/client.ts";
import { findContract, findMembers } from "../../clusterAccess/find.ts";
import { fetchDomain } from "../../clusterAccess/identify.ts";
import { MemberError, openMembers } from "../../clusterAccess/members.ts";
import type { ClusterOptions } from "../../clusterAccess/options.ts";
import { defaultTransport } from "../../clusterAccess/transport.ts";
import { describeError } from "../../lib/failure.ts";
import { type SealingKey, verifyKeyAndSeal } from "../jobs/seal.ts";
import { parseMemberNames } from "./memberName.ts";

export type OpenClusterOptions = ClusterOptions & { readonly token?: string };

export type Cluster = Awaited<ReturnType<typeof openCluster>>;

const callMsMax = 30_000;

/** @throws ChangeError if no cluster is named and no local cluster is running */
export async function openCluster(options: OpenClusterOptions) {
  const { token } = options;
  const members = await findMembers(options);
  if (options.contract !== undefined) await fetchDomain(members, options.contract);
  const { call } = openClient(members, token).service<typeof deployments>();
  const failover = openMembers(members, { discovers: true });
  /** Fetches from the members' own routes, for which the client has no types. */
  async function text(path: string): Promise<string> {
    const bytes = await transferBytes({ failover, token }, "GET", path, {});
    return Buffer.from(bytes).toString("utf8");
  }

  async function fetchSealingKey(): Promise<SealingKey> {
    return JSON.parse(await text("/api/v1/deployments/env-key")) as SealingKey;
  }

  return {
    call,
    text,
    /** The members' names. If they cannot be fetched, members are shown by their wallets. */
    names: async () => parseMemberNames(await text("/members").catch(() => "")),
    /** What the deployment's tag names now. Each member is asked once, until one can tell. */
    lookUpImage: (name: string): Promise<{ image: string } | { problem: string }> =>
      failover
        .send((member, signal) => fetchImage(member, name, { signal, token }))
        .catch((error: unknown) => ({ problem: describeError(error) })),
    /**
     * Encrypts the variables so that only members can decrypt them, and only for that owner.
     * @throws Error if no member has signed the encryption key
     */
    async seal(env: Env, owner: string): Promise<string> {
      const { contract, rpc } = await findContract(options, callMsMax);
      const domain = await fetchDomain(members, contract);
      const scope = { ...domain, service: "deployments", owner } as const;
      return verifyKeyAndSeal(await fetchSealingKey(), rpc, env, scope);
    },
    /** Whether two ciphertexts of that deployment hold the same variables. Only members can tell. */
    async isSameEnv(name: string, before: string, after: string): Promise<boolean> {
      const body = Buffer.from(JSON.stringify({ name, before, after }));
      const path = "/api/v1/deployments/env/compare";
      const bytes = await transferBytes({ failover, token }, "POST", path, { body });
      return (JSON.parse(Buffer.from(bytes).toString()) as { isSame: boolean }).isSame;
    },
    /** Differs whenever what was sealed for one cluster may not open in the other, as after a restore. */
    async fetchSealingId(): Promise<string> {
      const { chainId, contract } = await fetchDomain(members, options.contract ?? null);
      return `${chainId} ${contract} ${(await fetchSealingKey()).publicKey}`;
    },
  };
}

/** @throws MemberError, because another member may have an engine, or reach the registry */
async function fetchImage(
  member: string,
  name: string,
  { signal, token }: { readonly signal: AbortSignal; readonly token: string | undefined },
): Promise<{ image: string }> {
  try {
    const url = `${member.replace(/\/$/, "")}/api/v1/deployments/${encodeURIComponent(name)}/image`;
    const response = await defaultTransport.fetch(url, {
      headers: token === undefined ? {} : { authorization: token },
      signal: AbortSignal.any([signal, AbortSignal.timeout(callMsMax)]),
    });
    if (response.ok) return (await response.json()) as { image: string };
    const { title, detail = title } = await readProblem(response);
    throw new Error(detail);
  } catch (cause) {
    throw new MemberError(describeError(cause), { cause, isTemporary: false });
  }
}
