/**
 * The features that `rollingUpdate.test.ts` tries at every upgraded member, after each step of the upgrade. Add an entry
 * for each new feature that clients can request.
 */
import { expect } from "vitest";
import type { RestoreRequest } from "../../node/src/runtime/backup/restores.ts";
import { getJson } from "../support/clients.ts";

/** Oldest first. Releases are named by their commits. */
const buildOrder = ["e48c7c7e", "4838b3b4", "current"] as const;
export type Build = (typeof buildOrder)[number];

type Outcome = { readonly status: number; readonly body: unknown };

type Feature = {
  readonly name: string;
  /** Without it, the feature must work at an upgraded member whatever the others run. */
  readonly needs?: {
    /** The feature is refused while any member runs an earlier build. */
    readonly build: Build;
    /** Services' commands are refused by the leader, and `requireClusterVersion` refuses where it is called. */
    readonly refusedBy: "leader" | "receiving member";
  };
  /** @returns the first response that is not a success, or else the last one */
  use(url: string): Promise<Outcome>;
};

const emptyBackup: RestoreRequest = {
  revision: 1,
  index: 1,
  bump: 0,
  itemCount: 0,
  clusterVersion: 1,
  services: [],
  permissions: "off",
  cluster: null,
  memoryBytes: 0,
  diskBytes: 0,
  startsOver: false,
};

const features: readonly Feature[] = [
  {
    name: "a deployment with an entrypoint",
    needs: { build: "4838b3b4", refusedBy: "leader" },
    async use(url) {
      const spec = { name: "web", image: "nginx", replicas: 0, entrypoint: ["sh"] };
      const created = await send(`${url}/api/v1/deployments`, "POST", spec);
      return created.status < 300 ? send(`${url}/api/v1/deployments/web`, "DELETE") : created;
    },
  },
  {
    name: "the dry run of a Compose project's service",
    needs: { build: "current", refusedBy: "leader" },
    use(url) {
      const spec = { image: "nginx", replicas: 0, project: { name: "shop", service: "web" } };
      return send(`${url}/api/v1/deployments/shop-web/plan`, "POST", spec);
    },
  },
  {
    name: "the choice of a placement strategy",
    needs: { build: "4838b3b4", refusedBy: "leader" },
    use: (url) => send(`${url}/api/v1/placement`, "PUT", { jobs: "pareto" }),
  },
  {
    name: "a lease that keeps its remaining time",
    async use(url) {
      const { body } = await send(`${url}/v3/lease/grant`, "POST", { TTL: 600 });
      const { ID } = body as { readonly ID: string };
      const remaining = await send(`${url}/v3/lease/timetolive`, "POST", { ID });
      expect(remaining.body).toMatchObject({ ID, grantedTTL: "600" });
      return remaining;
    },
  },
  {
    name: "a forwarded write without an idempotency key, whose value is kept in a file",
    async use(url) {
      const [key, value] = [btoa("feature"), btoa(url.padEnd(1_000))];
      await send(`${url}/v3/kv/put`, "POST", { key, value });
      const range = await send(`${url}/v3/kv/range`, "POST", { key });
      expect(range.body).toMatchObject({ kvs: [{ value }] });
      return range;
    },
  },
  {
    name: "a backup",
    async use(url) {
      const response = await fetch(`${url}/@cluster/backup`, { method: "POST" });
      // A complete download ends with its summary.
      expect((await response.text()).slice(-500)).toMatch(/"sha256":"[0-9a-f]{64}"/);
      return { status: response.status, body: null };
    },
  },
  {
    name: "a restore",
    needs: { build: "current", refusedBy: "receiving member" },
    async use(url) {
      const ticket = { "restore-ticket": "7e".repeat(32) };
      const outcome = await send(`${url}/@cluster/restore`, "POST", emptyBackup, ticket);
      // This is as far as a restore can get in a cluster that has data.
      const isAccepted = JSON.stringify(outcome.body).includes("it has the key");
      return isAccepted ? { ...outcome, status: 200 } : outcome;
    },
  },
  showsFields("the leader's name, and whether the contract has recorded it", "/status", {
    leader: { name: expect.any(String), recorded: expect.any(Boolean) },
  }),
  showsFields("the cluster time", "/health?verbose", { clock: { ok: true } }),
  showsFields("the fields of the original counter", "/counter", {
    instance_id: expect.any(String),
  }),
  showsFields("a key from the shared secrets", "/api/v1/deployments/env-key", {}),
];

function showsFields(name: string, path: string, fields: object): Feature {
  return {
    name,
    async use(url) {
      const outcome = await send(`${url}${path}`, "GET");
      expect(outcome.body, name).toMatchObject(fields);
      return outcome;
    },
  };
}

export async function send(
  url: string,
  method: string,
  body?: object,
  headers: Readonly<Record<string, string>> = {},
): Promise<Outcome> {
  const response = await fetch(url, {
    method,
    headers: { "content-type": "application/json", ...headers },
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  const isJson = response.headers.get("content-type")?.includes("json") === true;
  return { status: response.status, body: isJson ? JSON.parse(text) : text };
}

type Member = { readonly name: string; readonly url: string; readonly build: Build };

/** @param findLeader resolves with the leader's position in `members` */
export async function tryNewFeatures(
  members: readonly Member[],
  findLeader: () => Promise<number>,
): Promise<void> {
  const listBehind = (needed: Build) =>
    members.filter(({ build }) => buildOrder.indexOf(build) < buildOrder.indexOf(needed));
  for (const { url } of members.filter(({ build }) => build === "current")) {
    for (const { name, needs, use } of features) {
      const behind = needs === undefined ? [] : listBehind(needs.build);
      const leader = members[await findLeader()];
      const isRefusedByLeader = behind.length > 0 && needs?.refusedBy === "leader";
      // Leaders of earlier releases do not check the other members.
      if (isRefusedByLeader && leader?.build !== "current") continue;
      const { status, body } = await use(url);
      if (isRefusedByLeader && members[await findLeader()] !== leader) continue;
      const description = `${name}, with ${members.map(({ build }) => build)}: ${JSON.stringify(body)}`;
      if (behind.length === 0) expect(status, description).toBeLessThan(300);
      else {
        const problem = body as { readonly code?: string; readonly members?: readonly string[] };
        expect([status, problem.code, problem.members?.toSorted()], description).toEqual([
          409,
          "members.behind",
          behind.map((member) => member.name),
        ]);
      }
    }
  }
  // No feature has harmed a member, whatever it runs.
  for (const { url } of members) await getJson(`${url}/api/v1/deployments`);
}
