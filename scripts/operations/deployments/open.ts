/** The cluster that a command is about: the one on this machine, if no other is named. */
import type { deployments } from "../../../node/src/services/deployments/index.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import { UsageError } from "../../lib/command.ts";
import { patientEndpoint } from "../../lib/patientEndpoint.ts";
import { domainAt, exchange, openClient } from "../../target/client.ts";
import { createFailover } from "../../target/failover.ts";
import { findComposeCluster, findLocalCluster, findMembers } from "../../target/find.ts";
import { type MemberOptions, namedMembers } from "../../target/options.ts";
import { type Key, sealFor } from "../jobs/seal.ts";
import { parseMemberNames } from "./memberName.ts";

export type Where = MemberOptions & {
  readonly token?: string;
  readonly rpc?: string;
  readonly contract?: string;
  readonly dataDir: string;
};

export type Cluster = Awaited<ReturnType<typeof openCluster>>;

const callMsMax = 30_000;

/** @throws ChangeError if none is named, and none runs here */
export async function openCluster(where: Where) {
  const { token } = where;
  const members = await findMembers(where);
  const { call } = openClient(members, token).service<typeof deployments>();
  const failover = createFailover(members);
  /** Answers of the members themselves, for which the client has no types. */
  async function text(path: string): Promise<string> {
    const bytes = await exchange({ failover, token }, "GET", path, {});
    return Buffer.from(bytes).toString("utf8");
  }

  return {
    call,
    text,
    /** The members' names. If they cannot be fetched, members are shown by their wallets. */
    names: async () => parseMemberNames(await text("/members").catch(() => "")),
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

/** The contract cannot come from a node: somebody in between could name another one. */
async function chainOf(where: Where) {
  const { rpc, contract } = where;
  if (rpc !== undefined && contract !== undefined) {
    return { endpoint: patientEndpoint(rpc, callMsMax), contract };
  }
  const [member] = namedMembers(where) ?? [];
  const local = await (member === undefined
    ? findLocalCluster(where)
    : findComposeCluster(where, member));
  if (local === null) {
    throw new UsageError("--secret is sealed to a contract's members: expected --rpc, --contract");
  }
  return {
    endpoint: rpc === undefined ? local.openChain(callMsMax) : patientEndpoint(rpc, callMsMax),
    contract: contract ?? (await local.readContract()),
  };
}
