/** Faults that need the production shape: an RPC provider fails or lies, or root's password changes. */
import { setTimeout as delay } from "node:timers/promises";
import { create } from "../../../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../../../node/src/stateMachine/etcd/schema.ts";
import { toBytes } from "../../../../node/src/store/bytes.ts";
import { providerName } from "../../../clusterAccess/addresses.ts";
import { providerCount } from "../../../clusterAccess/ports.ts";
import { describeError } from "../../../lib/failure.ts";
import { pollUntil } from "../../../lib/wait.ts";
import type { ProviderBehaviour } from "../../../local/control/messages.ts";
import { callEtcd, txn } from "../clients/etcd.ts";
import { type Fault, type FaultContext, type InjectedFault, never, nodeNumbers } from "./fault.ts";

const providerFails: Fault = {
  name: "provider-503",
  description: "an RPC provider responds with 503, while all nodes restart one by one",
  needs: ["production"],
  nodesMin: 3,
  targets: ["all"],
  holdMs: [8_000, 10_000],
  isFeatured: true,
  writesContinue: never,
  inject: (context) => restartWithoutProvider(context, "503", nodeNumbers(context.testCluster)),
};

const providerHangs: Fault = {
  name: "provider-hangs",
  description: "an RPC provider never responds, while a node restarts",
  needs: ["production"],
  nodesMin: 3,
  targets: ["leader", "follower"],
  holdMs: [4_000, 6_000],
  isFeatured: true,
  writesContinue: never,
  inject: (context) => restartWithoutProvider(context, "hangs", [context.target]),
};

/** A restarted node has a new key, which each sidecar has to verify with the remaining providers. */
async function restartWithoutProvider(
  { testCluster: { cluster }, random, readLogs, waitUntilHealthy }: FaultContext,
  behaviour: ProviderBehaviour,
  restarted: readonly number[],
): Promise<InjectedFault> {
  const provider = random.integer(1, providerCount);
  await cluster.setProvider(provider, behaviour);
  const fault = { affected: restarted, detail: providerName(provider), heal: cluster.clearFaults };
  try {
    for (const node of restarted) {
      await readLogs();
      await cluster.nodes.kill(node);
      await cluster.nodes.start(node);
      await waitUntilHealthy();
    }
    return fault;
  } catch (error) {
    return { ...fault, stuck: `without ${providerName(provider)}, ${describeError(error)}` };
  }
}

const providerLies: Fault = {
  name: "provider-lies",
  description: "an RPC provider lies, while reorgs drop one, three and five blocks",
  needs: ["production"],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [6_000, 8_000],
  isFeatured: true,
  writesContinue: never,
  async inject({ testCluster: { cluster }, random, holdMs, revertBlocks }) {
    const provider = random.integer(1, providerCount);
    await cluster.setProvider(provider, "lies");
    const depths = [1, 3, 5];
    for (const depth of depths) {
      await delay(holdMs / (depths.length + 1));
      await revertBlocks("reorg", depth);
    }
    return { affected: [], detail: providerName(provider), heal: cluster.clearFaults };
  },
};

const changePassword = {
  path: "auth/user/changepw",
  request: schema.userPasswordRequest,
  response: schema.headerResponse,
};
const readOfApp = { compare: [create(schema.compare, { key: toBytes("chaos/login") })] };
const changeTimeoutMs = 60_000;

const rootPassword: Fault = {
  name: "root-password",
  description: "the root user's password changes, which revokes the sidecars' certificates",
  needs: ["production"],
  nodesMin: 1,
  targets: ["all"],
  holdMs: [1_000, 2_500],
  isFeatured: true,
  // All of the app's connections are closed until a new quote has been verified.
  writesContinue: never,
  async inject({ testCluster: { nodes, sidecars }, random }) {
    const password = `password-${random.integer(0, 2 ** 31)}`;
    nodes[0]?.root?.expectPassword(password);
    const isChanged = await pollUntil(async () => {
      const reply = await callEtcd(random.pick(nodes), changePassword, { name: "root", password });
      return reply.outcome === "ok";
    }, changeTimeoutMs);
    const fault = { affected: [], heal: async () => undefined };
    if (!isChanged) return { ...fault, stuck: "root could not change its password" };
    // Health checks need no login, so they would pass while the app is locked out.
    for (const sidecar of sidecars) {
      const isSignedIn = async () => (await callEtcd(sidecar, txn, readOfApp)).outcome === "ok";
      if (!(await pollUntil(isSignedIn, changeTimeoutMs)))
        return { ...fault, stuck: `${sidecar.name} did not sign in again` };
    }
    return fault;
  },
};

export const productionFaults: readonly Fault[] = [
  providerFails,
  providerHangs,
  providerLies,
  rootPassword,
];
