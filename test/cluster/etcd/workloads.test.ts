/** A workload gets its own prefix only by its quote: from the entry on the chain to the store's keys. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { request } from "node:https";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { hashPassword } from "../../../node/src/http/etcd/passwords.ts";
import { readResponseBody, waitForResponse } from "../../../node/src/lib/httpResponse.ts";
import { guestSocket } from "../../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { createContentClient } from "../../../scripts/optional/jobs/worker/content.ts";
import { openMarket } from "../../../scripts/optional/jobs/worker/market.ts";
import { runWorker } from "../../../scripts/optional/jobs/worker/worker.ts";
import { main as workload } from "../../../scripts/owner/workload.ts";
import { main as admission } from "../../../scripts/signIn/admission.ts";
import type { Identity } from "../../support/authority.ts";
import { useCluster } from "../../support/cluster.ts";
import { program } from "../../support/commandLine.ts";
import { patienceMs } from "../../support/patience.ts";

const base64 = (text: string) => Buffer.from(text).toString("base64");
const patience = { timeout: patienceMs, interval: 200 };
const ROOT_PASSWORD = await hashPassword("of the measured text");
const nodeEnvironment = { ROOT_PASSWORD, CHAIN_POLL_MS: "500" };
const cluster = useCluster({ tls: true, nodeEnvironment });

async function call(path: string, body: object, identity: Partial<Identity>, authorization = "") {
  const options = { method: "POST", headers: { authorization }, agent: false, ...identity };
  const url = new URL(`/v3/${path}`, cluster.nodes[2]?.url);
  const outgoing = request(url, { ...options, rejectUnauthorized: false });
  outgoing.end(JSON.stringify(body));
  return (await readResponseBody(await waitForResponse(outgoing), 65_536)).toString();
}

/**
 * Requests admission with a quote of the simulated guest agent.
 * @returns the output, with the reason for a refusal
 */
const admit = () => {
  const agent = guestSocket(readRecord(cluster.layout.record)?.socketDir ?? "", "node1");
  return admission([
    cluster.nodes[0]?.url ?? "",
    "--agent",
    agent,
    "--dir",
    cluster.layout.dataDir,
  ]).then(
    () => "admitted",
    (error: Error) => error.message,
  );
};

/** The workload's user name, and how the contract's owner changes its permissions. */
async function discoverWorkload() {
  const { contract } = cluster.deployment;
  await expect.poll(admit, patience).toContain("expected a user");
  const [, user = ""] = /([0-9a-f]{40}\/[0-9a-f]{64}), expected a user/.exec(await admit()) ?? [];
  const owner = "0xf39fd6e51aad88f6f4ce6ab8827279cfffb92266";
  const chainArgs = ["--contract", contract, "--rpc", cluster.rpcUrl, "--unlocked", owner, "--yes"];
  const change = async (...options: readonly string[]) =>
    expect(await workload([user, ...options, ...chainArgs])).toMatchObject({ exitCode: 0 });
  return { user, change };
}

test("a workload has the role that the contract's owner granted, until the role is revoked", async () => {
  const { token } = JSON.parse(
    await call("auth/authenticate", { name: "root", password: "of the measured text" }, {}),
  ) as { token: string };
  const perm = { permType: "READWRITE", key: base64("shop/"), range_end: base64("shop0") };
  await call("auth/role/add", { name: "shop" }, {}, token);
  await call("auth/role/grant", { name: "shop", perm }, {}, token);

  const { user, change } = await discoverWorkload();
  expect(user).toContain(`${cluster.deployment.appId}/`);
  await change("--role", "shop");
  await expect.poll(admit, patience).toBe("admitted");

  const [cert, key] = await Promise.all(
    ["workload.pem", "workload-key.pem"].map((file) =>
      readFile(join(cluster.layout.dataDir, file), "utf8"),
    ),
  );
  const identity = { cert: cert ?? "", key: key ?? "" };
  const put = (name: string) => call("kv/put", { key: base64(name), value: "MQ==" }, identity);
  await expect.poll(() => put("shop/a"), patience).toContain('"revision"');
  expect(await put("stock/a")).toContain("permission denied");
  await change("--remove");
  await expect.poll(() => put("shop/a"), patience).toContain("user name is empty");
});

test("a worker admitted as a workload is verified by its quote, until its role is revoked", async () => {
  const { user, change } = await discoverWorkload();
  await change("--role", "worker");
  await expect.poll(admit, patience).toBe("admitted");
  const port = `${Number(new URL(cluster.nodes[0]?.url ?? "").port) + 900}`;
  const files = ["workload.pem", "workload-key.pem"].map((file) =>
    join(cluster.layout.dataDir, file),
  );
  const certificateArgs = ["--cert", files[0] ?? "", "--key", files[1] ?? ""];
  const options = [
    "--root",
    "dev",
    "--data-dir",
    cluster.layout.dataDir,
    "--port",
    port,
    ...certificateArgs,
  ];
  const tunnel = spawn(process.execPath, [program, "connect", ...options]);
  onTestFinished(() => void tunnel.kill());
  await once(tunnel.stdout, "data");

  const members = [`http://127.0.0.1:${port}`];
  const leaving = new AbortController();
  const market = await openMarket({ members, signer: `0x${"a1".repeat(32)}`, contract: null });
  const working = runWorker({
    market,
    content: createContentClient(market),
    contact: null,
    minReward: 0n,
    policy: null,
    jobsMax: null,
    programs: {},
    log: () => undefined,
    drainSignal: leaving.signal,
    abortSignal: leaving.signal,
    capabilities: {
      cpu: 1,
      memoryMb: 64,
      gpuModel: null,
      vramMb: 0,
      docker: false,
      wasm: true,
      network: false,
    },
  });
  const params = { address: market.address };
  const worker = () => market.call<object>("GET /api/v1/workers/:address", { params });
  await expect.poll(worker, patience).toMatchObject({ verified: true, verifiedBy: user });
  await change("--remove");
  await expect.poll(worker, patience).toMatchObject({ verified: false, verifiedBy: user });
  leaving.abort();
  await working;
});
