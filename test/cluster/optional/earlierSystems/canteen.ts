/** Canteen: containers on operators' nodes, directed by a contract. */
import { expect } from "vitest";
import { createClient } from "../../../../node/client/index.ts";
import type { counter } from "../../../../node/src/services/counter/index.ts";
import { membershipReader } from "../../../../scripts/contracts/membership.ts";
import { main as deployment } from "../../../../scripts/optional/deployments/main.ts";
import { openCluster } from "../../../../scripts/optional/deployments/open.ts";
import { frame, sendToExample } from "../../../support/optional/canteenClient.ts";
import { replayCanteen } from "./canteenContract.ts";
import {
  call,
  chain,
  cluster,
  expectEventually,
  getUrl,
  having,
  here,
  pluck,
  read,
  readAtEach,
  readNodeLog,
  sendRequest,
  soon,
  there,
  third,
} from "./fixture.ts";
import { type Row, row } from "./row.ts";
import { callDeploymentBook, image, runDoctor } from "./scenarios.ts";

const connected = { connected: true, roundTripMs: expect.any(Number) };

/** The three commands of `client.py`. */
async function replayClient(): Promise<void> {
  const members = await openCluster({ url: getUrl(here), dataDir: cluster.layout.dataDir });
  const send = (request: object) => sendToExample(members, frame(JSON.stringify(request)));
  const wallets = await pluck("/members", "wallet");
  await soon(() => send({ action: "status" })).toEqual({
    success: true,
    total_members: 3,
    connected_count: 2,
    members: wallets,
  });
  const accepted = { success: true, message: expect.any(String) };
  const [older, newer] = [
    { image: "redis:7", replicas: 2 },
    { image: "redis:8", replicas: 1 },
  ];
  for (const spec of [older, newer])
    expect(await send({ action: "deploy", ...spec })).toEqual({ ...accepted, ...spec });
  await soon(() => pluck("/api/v1/deployments", "spec")).toEqual(having(older, newer));
  for (const { image } of [older, newer]) {
    const removal = { action: "undeploy", image, replicas: 0 };
    expect(await send(removal)).toEqual({ ...accepted, image });
    expect(await send(removal)).toMatchObject({ success: false, error: expect.any(String) });
  }
  await expectEventually("/api/v1/deployments", []);
}

export const canteen: readonly Row[] = [
  row(
    "C1",
    "members discover each other through the contract, and client.py is served",
    async () => {
      const wallets = await pluck("/members", "wallet");
      const { wallet } = (await read("/status")).node;
      const others = wallets.filter((one) => one !== wallet);
      await expectEventually(
        "/peers",
        having(...others.map((one) => ({ wallet: one, ...connected }))),
      );
    },
    replayClient,
  ),
  row("C2", "contract events deploy, scale and remove deployments", async () => {
    await callDeploymentBook("deploy", "shop", image, 2, "");
    await callDeploymentBook("setReplicas", "shop", 3);
    await expectEventually("/api/v1/deployments/shop", {
      by: "contract",
      image,
      spec: { replicas: 3 },
    });
    await callDeploymentBook("remove", "shop");
    await expectEventually("/api/v1/deployments/shop", { status: 404 });
  }),
  row("C5", "Canteen's four environment variables configure a node", async () => {
    expect(readNodeLog(third)).toContain("BLOCKCHAIN_PROVIDER: read as RPC_URLS");
    expect(readNodeLog(third)).toContain("MEMORY_MB: read as CAPACITY_MEMORY_MB");
    const { node, chain } = await read("/status", third);
    expect(chain.contract).toBe(cluster.deployment.contract);
    await expectEventually("/peers", having({ wallet: node.wallet, connected: true }));
  }),
  row("C6", "each node registers itself on the chain", async () => {
    const { members } = await membershipReader(chain(), cluster.deployment.contract).membership();
    const wallets = (await readAtEach("/status")).map(({ node }) => node.wallet);
    expect(members.map(({ wallet }) => wallet).sort()).toEqual(wallets.sort());
  }),
  row("C7", "operators set memory and ports with command-line flags", async () => {
    const { wallet } = (await read("/status", third)).node;
    expect(await read("/members")).toEqual(having({ wallet, endpoint: getUrl(third) }));
  }),
  row("C8", "one command lists members, containers and free capacity", async () => {
    const { document } = await deployment(["members", "--data-dir", cluster.layout.dataDir]);
    const members = (await pluck("/members", "wallet")).map((member) => ({
      member,
      containers: [],
    }));
    expect(document).toMatchObject({ members });
  }),
  row("C9", "a deployment starts containers, which follow changes to the deployment", async () => {
    await callDeploymentBook("deploy", "mill", image, 1, "");
    await expectEventually("/api/v1/deployments/mill", {
      waiting: expect.stringContaining("no container engine"),
    });
    await callDeploymentBook("remove", "mill");
  }),
  row("C10", "a client library calls the members", async () => {
    const client = createClient({ members: [getUrl(here)] }).service<typeof counter>();
    const { value } = await client.call("POST /increment");
    expect(await read("/counter")).toMatchObject({ value });
  }),
  row("C12", "/status identifies the node in the same way as the other members do", async () => {
    const { wallet, instanceId } = (await read("/status", here)).node;
    expect(await read("/members")).toEqual(having({ wallet, instanceId }));
  }),
  row("C13", "/peers lists the connected members", () =>
    expectEventually("/peers", [connected, connected], third),
  ),
  row("C14", "/containers lists the running containers", async () => {
    expect(await read("/containers")).toEqual([]);
  }),
  row("C15", "/deploy and /undeploy deploy and remove an image manually", async () => {
    await call("POST /deploy", { image: "nginx:latest", resources: { memory_mb: 96 } });
    await expectEventually("/api/v1/deployments/nginx", { spec: { resources: { memoryMb: 96 } } });
    await expectEventually("/api/v1/deployments/nginx", {
      waiting: expect.stringContaining("no container engine"),
    });
    await call("POST /undeploy", { image: "nginx:latest" });
    await expectEventually("/api/v1/deployments/nginx", { status: 404 });
  }),
  row("C16", "common problems are reported with their remedies", async () => {
    const wrong = {
      check: "database",
      result: "ill",
      remedy: expect.stringContaining("postgres://"),
    };
    expect(await runDoctor("nonsense")).toEqual(having(wrong));
  }),
  row("C17", "debug logging adds lines", async () => {
    const headers = { "x-request-id": "find-me" };
    for (const at of [there, third]) await call("GET /counter", undefined, { at, headers });
    await soon(() => readNodeLog(third)).toMatch(/"level":"debug".*find-me/);
    expect(readNodeLog(there)).not.toContain("find-me");
  }),
  row("C18", "the traffic counters between members increase", async () => {
    const { received } = await read("/peers/stats");
    await call("POST /increment");
    await soon(async () => (await read("/peers/stats")).received.bytes).toBeGreaterThan(
      received.bytes,
    );
  }),
  row("C19", "a web page shows members and deployments, and can deploy an image", async () => {
    const { answer } = await sendRequest("GET /", undefined, {
      headers: { accept: "text/html" },
    });
    expect(answer).toContain("console/app.js");
  }),
  row(
    "C20",
    "Canteen's contract calls list members, add images and ports, and emit events",
    replayCanteen,
    async () => {
      await callDeploymentBook("deploy", "door", image, 1, '{"ports": [{"port": 80}]}');
      await expectEventually("/api/v1/deployments/door", { spec: { ports: [{ port: 80 }] } });
      await callDeploymentBook("remove", "door");
      await expectEventually("/api/v1/events?source=deploymentbook&limit=2", [
        { name: "ImageRemoved", args: { name: "door" } },
        { name: "ImageDeployment", args: { name: "door", image } },
      ]);
    },
  ),
];
