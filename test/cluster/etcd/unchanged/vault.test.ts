/** Two Vault servers behind sidecars, with Vault's default path, and its default of syncing the member list. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { useCluster } from "../../../support/cluster.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import {
  expectHiddenFromRoot,
  injectFaults,
  patience,
  startSidecars,
  startWriter,
} from "./sidecars.ts";

/** Above the ports of nodes, their links and clones, and below the chain's. */
const vaultPortOffset = 450;

/** @param port the first of two ports in a row */
function startVault(sidecar: { readonly url: string }, port: number) {
  const folder = temporaryFolder();
  const url = `http://127.0.0.1:${port}`;
  // The store has no such user. Programs often come with a login in their configuration.
  const etcd = { address: sidecar.url, ha_enabled: "true", username: "vault", password: "any" };
  const config = {
    storage: { etcd },
    listener: { tcp: { address: `127.0.0.1:${port}`, tls_disable: true } },
    api_addr: url,
    cluster_addr: `https://127.0.0.1:${port + 1}`,
    disable_mlock: true,
    // Otherwise the active server would read from its memory.
    disable_cache: true,
  };
  writeFileSync(join(folder, "vault.json"), JSON.stringify(config));
  const log = openSync(join(folder, "vault.log"), "a");
  const { PATH } = process.env;
  const server = spawn("vault", ["server", "-config=vault.json"], {
    cwd: folder,
    env: { PATH, HOME: folder },
    stdio: ["ignore", log, log],
  });
  async function kill(): Promise<void> {
    if (server.kill("SIGKILL")) await once(server, "exit");
  }
  onTestFinished(async ({ task }) => {
    await kill();
    if (task.result?.state === "fail")
      console.error(readFileSync(join(folder, "vault.log"), "utf8").slice(-4_000));
  });
  function call(path: string, body?: object, token = ""): Promise<Response> {
    return fetch(`${url}/v1/${path}`, {
      method: body === undefined ? "GET" : "POST",
      headers: { "x-vault-token": token },
      ...(body && { body: JSON.stringify(body) }),
    });
  }
  /** 200 if it is active, 429 for a standby, 501 before it is initialized, and 503 while it is sealed. */
  const readHealth = async () => (await call("sys/health")).status;
  return { call, kill, readHealth };
}

describe.runIf(spawnSync("vault", ["version"]).status === 0)("Vault", () => {
  const cluster = useCluster({ production: true });

  test("Vault keeps its secrets through the store's faults, and its standby takes over", {
    timeout: 900_000,
  }, async () => {
    const sidecars = await startSidecars(cluster, "vault");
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
    await injectFaults(cluster, writer.expectProgress);
    const acknowledged = await writer.stop();

    const [active, standby] = (await first.readHealth()) === 200 ? servers : [second, first];
    await active.kill();
    await expect.poll(standby.readHealth, patience).toBe(200);
    for (const number of acknowledged) {
      const response = await standby.call(`secret/${number}`, undefined, token);
      expect(await response.json()).toMatchObject({ data: { number } });
    }
    await expectHiddenFromRoot(cluster);
  });
});
