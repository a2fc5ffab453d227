/** The sidecar's image: its files, and the health check for which an app in a Compose project waits. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { stringify } from "yaml";
import { attestationRoot } from "../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../scripts/clusterAccess/record.ts";
import { startAppAgent } from "../../scripts/local/app/agent.ts";
import { grantRoles } from "../../scripts/local/app/grantRoles.ts";
import { useCluster } from "../support/cluster.ts";
import { temporaryFolder } from "../support/folders.ts";
import { patienceMs } from "../support/patience.ts";
import { freePort } from "../support/processes.ts";
import { docker } from "./project.ts";

const cluster = useCluster({ production: true, nodeCount: 1 });
const patience = { timeout: 2 * patienceMs, interval: 1_000 };

test("the image has no file of a package that the sidecar does not load", async () => {
  const image = `dstack-cluster:test-${await freePort()}-connect`;
  await docker(["build", "-f", "compose/Dockerfile", "--target", "connect", "-t", image, "."]);
  onTestFinished(() => docker(["image", "rm", image]).then(() => undefined), patienceMs);
  const tool = join(import.meta.dirname, "../../scripts/release/loadedPackages.ts");
  const listFiles = async (program: string, ...args: string[]) => {
    const options = ["--rm", "--read-only", "--user=0", "--volume", `${tool}:/tool.mts:ro`];
    const output = await docker(["run", ...options, "--entrypoint", program, image, ...args]);
    return output.trim().split("\n").toSorted();
  };
  const loaded = await listFiles("node", "/tool.mts", ".", "scripts/commands/connect/alone.js");
  expect(await listFiles("find", "node_modules", "-type", "f")).toEqual(loaded);
}, 900_000);

test("the app starts only once its sidecar has the grant, and the sidecar is unhealthy without members", async () => {
  const [agent, port] = [await startAppAgent("bot"), await freePort()];
  const [name, file] = [`dstack-cluster-${port}`, join(temporaryFolder(), "compose.yaml")];
  const image = `dstack-cluster:test-${port}-connect`;
  const root = attestationRoot(readRecord(cluster.layout.record)?.socketDir ?? "");
  const store = {
    image,
    command: [
      ...["--attest", "--namespace", "--contract", cluster.deployment.contract],
      ...cluster.clientRpcUrls.flatMap((url) => ["--rpc", url]),
      ...["--root", "/root.pem", "--port", `${port}`],
    ],
    // The cluster listens on this machine's loopback interface.
    network_mode: "host",
    user: "0:0",
    cap_drop: ["ALL"],
    cap_add: ["DAC_OVERRIDE"],
    read_only: true,
    init: true,
    volumes: [`${agent.socket}:/var/run/dstack.sock`, `${root}:/root.pem:ro`],
    healthcheck: { interval: "1s" },
  };
  const program = `
    const put = () => fetch("http://127.0.0.1:${port}/v3/kv/put", { method: "POST", body: '{"key": "YQ=="}' });
    put().then(({ status }) => console.log("status", status));`;
  const bot = {
    image,
    entrypoint: ["node", "--eval", program],
    network_mode: "service:store",
    depends_on: { store: { condition: "service_healthy" } },
  };
  await writeFile(file, stringify({ services: { store, bot } }));
  const compose = (...args: string[]) => docker(["compose", "-p", name, "-f", file, ...args]);
  const inspect = (format: string) => docker(["inspect", "--format", format, `${name}-store-1`]);
  await docker(["build", "-f", "compose/Dockerfile", "--target", "connect", "-t", image, "."]);
  onTestFinished(async () => {
    await compose("down", "--timeout", "1");
    await docker(["image", "rm", image]);
  }, 2 * patienceMs);

  const started = compose("up", "--detach").then(() => "started", String);
  await expect.poll(() => compose("logs", "store"), patience).toContain("to allow the workload");
  // Three failures would make a container unhealthy after its start period.
  await expect
    .poll(() => inspect("{{len .State.Health.Log}} {{.State.Health.Status}}"), patience)
    .toBe("5 starting\n");
  await grantRoles(cluster.layout, agent.user, ["private"]);
  expect(await started).toBe("started");
  await expect.poll(() => compose("logs", "bot"), patience).toContain("status 200");

  await cluster.kill(0, "SIGKILL");
  await expect.poll(() => inspect("{{.State.Health.Status}}"), patience).toBe("unhealthy\n");
}, 900_000);
