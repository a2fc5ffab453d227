/** A real Vault server that stores its data through a sidecar, and ends with the test. */
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { onTestFinished } from "vitest";
import { temporaryFolder } from "./folders.ts";

export const hasVault = spawnSync("vault", ["version"]).status === 0;

export function startVault(
  sidecar: { readonly url: string },
  port: number,
  clusterPort = port + 1,
) {
  const folder = temporaryFolder();
  const url = `http://127.0.0.1:${port}`;
  // The store has no such user. Programs often come with a login in their configuration.
  const etcd = { address: sidecar.url, ha_enabled: "true", username: "vault", password: "any" };
  const config = {
    storage: { etcd },
    listener: {
      tcp: {
        address: `127.0.0.1:${port}`,
        cluster_address: `127.0.0.1:${clusterPort}`,
        tls_disable: true,
      },
    },
    api_addr: url,
    cluster_addr: `https://127.0.0.1:${clusterPort}`,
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
