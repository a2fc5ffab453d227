/** Two Vault servers behind sidecars, with Vault's default path, and its default of syncing the member list. */
import { expect, onTestFinished } from "vitest";
import type { Cluster } from "../../../../scripts/local/clusterType.ts";
import { startVault } from "../../../support/vault.ts";
import { type Program, patience, startSidecars, startWriter } from "./sidecars.ts";

/** Above the ports of nodes, their links and clones, and below the chain's. */
const vaultPortOffset = 456;

export async function startVaults(cluster: Cluster): Promise<Program> {
  const sidecars = await startSidecars(cluster, "vault", 4);
  const port = Number(new URL(cluster.nodes[0]?.url ?? "").port) + vaultPortOffset;
  const servers = [startVault(sidecars[0], port), startVault(sidecars[1], port + 2)] as const;
  const [first, second] = servers;
  for (const { readHealth } of servers) await expect.poll(readHealth, patience).toBe(501);
  const initialized = await first.call("sys/init", { secret_shares: 1, secret_threshold: 1 });
  const { keys, root_token: token } = (await initialized.json()) as {
    keys: string[];
    root_token: string;
  };
  await first.call("sys/unseal", { key: keys[0] });
  await expect.poll(first.readHealth, patience).toBe(200);
  await second.call("sys/unseal", { key: keys[0] });
  await expect.poll(second.readHealth, patience).toBe(429);
  expect((await first.call("sys/mounts/secret", { type: "kv" }, token)).status).toBe(204);

  // A standby forwards requests to the active server.
  const writer = startWriter(
    async (number) => (await second.call(`secret/${number}`, { number }, token)).ok,
  );
  onTestFinished(async () => void (await writer.stop()));

  /** The standby takes over with all secrets. */
  async function finish(): Promise<void> {
    const acknowledged = await writer.stop();

    const [active, standby] = (await first.readHealth()) === 200 ? servers : [second, first];
    await active.kill();
    await expect.poll(standby.readHealth, patience).toBe(200);
    for (const number of acknowledged) {
      const response = await standby.call(`secret/${number}`, undefined, token);
      expect(await response.json()).toMatchObject({ data: { number } });
    }
  }
  return { expectProgress: writer.expectProgress, finish };
}
