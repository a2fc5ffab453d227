/** Private state moves to a standby cluster, which is another dstack app under another contract, by the manual's steps. */
import { rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { expect, test } from "vitest";
import { checkStandby } from "../../scripts/doctor/standby.ts";
import { startAppAgent } from "../../scripts/local/app/agent.ts";
import { setUp } from "../../scripts/local/chain/setup.ts";
import type { Cluster } from "../../scripts/local/clusterType.ts";
import type { AdaptNode } from "../../scripts/local/context.ts";
import { getJson } from "../support/clients.ts";
import { outgrowLog, useCluster } from "../support/cluster.ts";
import { runCli, tryCli } from "../support/commandLine.ts";
import { temporaryFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";

type Variables = Record<string, string>;
type Keys = { readonly recipient: string; readonly signer: string };

const [oldVariables, nextVariables]: [Variables, Variables] = [{}, {}];
const addVariables =
  (variables: Variables): AdaptNode =>
  (_, command) => ({ ...command, env: { ...command.env, ...variables } });
const nodeEnvironment = {
  SERVICES: resolve("test/cluster/programs/safe.ts"),
  CHECKPOINT_MS: "200",
  SNAPSHOT_EVERY: "100",
};
const old = useCluster({ nodeCount: 1, nodeEnvironment, adaptNode: addVariables(oldVariables) });
const next = useCluster({ nodeCount: 1, nodeEnvironment, adaptNode: addVariables(nextVariables) });
const getUrl = ({ nodes }: Cluster) => nodes[0]?.url ?? "";
const readKeys = (cluster: Cluster) => getJson<Keys>(`${getUrl(cluster)}/@cluster/private/keys`);
const diagnose = () => checkStandby([{ member: { endpoint: getUrl(old) } }], patienceMs);

async function restart(cluster: Cluster): Promise<void> {
  await cluster.kill(0, "SIGTERM");
  await cluster.restart(0);
  await cluster.waitUntilServing(120_000);
}

/** All local clusters are the same app. This gives the second node another app's agent, and a contract on the first chain. */
async function deployStandby(): Promise<void> {
  const { socket } = await startAppAgent("standby");
  const { rpcUrl } = old;
  await next.kill(0, "SIGKILL");
  await rm(next.layout.nodeDir("node1"), { recursive: true });
  const agents = [{ name: "node1", endpoint: socket }];
  const { contract } = await setUp({ rpcUrl, agents, contract: null, timeoutMs: 60_000 });
  const variables = { RPC_URLS: rpcUrl, CONTRACT_ADDRESS: contract };
  Object.assign(nextVariables, variables, { DSTACK_SIMULATOR_ENDPOINT: socket });
  await next.restart(0);
  await next.waitUntilServing(120_000);
}

test("a standby restores private state only from a backup that was taken after both clusters named each other", async () => {
  const folder = temporaryFolder();
  const backUp = (name: string, ...args: string[]) =>
    runCli(["backup", join(folder, name), "--url", getUrl(old), ...args]);
  const restore = (name: string) =>
    tryCli([
      "restore",
      join(folder, name),
      "--url",
      getUrl(next),
      "--data-dir",
      next.layout.dataDir,
    ]);
  expect(await diagnose()).toEqual([]);
  const body = JSON.stringify({ id: "a", content: "secret" });
  const headers = { "content-type": "application/json" };
  await fetch(`${getUrl(old)}/safe/items`, { method: "POST", body, headers });
  const digest = await getJson(`${getUrl(old)}/safe/digest`);
  expect(digest).toMatchObject({ count: 1 });
  await deployStandby();

  // This contract can be recovered, so nothing asks for a standby.
  expect((await backUp("early")).stdout).not.toContain("WARNING");
  expect(await diagnose()).toEqual([]);
  const [{ signer }, { recipient }] = await Promise.all([readKeys(old), readKeys(next)]);
  expect((await restore("early")).stderr).toContain(`PRIVATE_BACKUP_RECIPIENTS=${recipient}`);
  const moved = await tryCli([
    "move",
    "--from",
    getUrl(old),
    "--to",
    getUrl(next),
    "--rpc",
    old.rpcUrl,
  ]);
  expect(moved.stderr).toContain("has private state (tables/safe)");

  // The member then starts from a snapshot, and must arrive at the hash that it has signed.
  await outgrowLog(getUrl(old));
  Object.assign(oldVariables, { PRIVATE_BACKUP_RECIPIENTS: recipient });
  await restart(old);
  expect(await diagnose()).toMatchObject([{ found: expect.stringContaining("also sealed") }]);
  expect((await backUp("late", "--last-signed")).stdout).toContain(`SIGNERS=${signer}`);
  expect((await restore("late")).stderr).toContain("does not trust the signer");

  Object.assign(nextVariables, { PRIVATE_BACKUP_SIGNERS: signer });
  await restart(next);
  expect(await restore("late")).toMatchObject({ code: 0 });
  await restart(next);
  expect(await getJson(`${getUrl(next)}/safe/digest`)).toEqual(digest);
}, 300_000);
