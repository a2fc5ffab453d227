/**
 * The guard as a separate process, with an engine that lists containers by their labels and has commands of any
 * length.
 */
import { spawn } from "node:child_process";
import { createServer } from "node:http";
import { connect } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { disconnectLimitLabel } from "../../../../../node/src/optional/deployments/member/containers.ts";
import {
  guardProgramPath,
  guardRole,
  guardSocket,
  nowMs,
} from "../../../../../node/src/optional/deployments/member/guard.ts";
import { helperNodeFlags } from "../../../../../node/src/optional/deployments/member/helperContainer.ts";
import { temporaryFolder } from "../../../../support/folders.ts";
import { patienceMs } from "../../../../support/patience.ts";

const label = "dstack-cluster.node=1";
const patience = { timeout: patienceMs, interval: 50 };
const hour = 3_600_000;

type Container = { readonly Id: string; readonly Labels: object; readonly Command: string };

/** @returns the guard's folder, and the containers that it has removed */
async function startGuard(containers: readonly Container[]) {
  const folder = temporaryFolder();
  const removed: string[] = [];
  // Serialized beforehand: on a busy machine that takes longer than the guard waits for a response.
  const serialized = containers.map((each) => ({
    ...each,
    json: Buffer.from(JSON.stringify(each)),
  }));
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://engine");
    if (request.method === "DELETE") removed.push(pathname);
    const { label: wanted = [] } = JSON.parse(searchParams.get("filters") ?? "{}");
    const listed = serialized.filter(({ Labels }) => {
      const all = Object.entries(Labels).flatMap(([name, value]) => [name, `${name}=${value}`]);
      return wanted.every((each: string) => all.includes(each));
    });
    response.write("[");
    for (const [position, { json }] of (pathname === "/containers/json" ? listed : []).entries()) {
      if (position > 0) response.write(",");
      response.write(json);
    }
    response.end("]");
  });
  const socket = join(folder, "engine.sock");
  await new Promise<void>((resolve) => server.listen(socket, resolve));
  const args = [
    ...helperNodeFlags,
    guardProgramPath,
    guardRole,
    socket,
    label,
    String(nowMs() - hour),
  ];
  const guard = spawn(process.execPath, args, { cwd: folder, stdio: "inherit" });
  onTestFinished(() => {
    guard.kill("SIGKILL");
    server.closeAllConnections();
    server.close();
  });
  return { folder, removed };
}

function createContainer(Id: string, extraLabels: object, commandMiB: number): Container {
  const Labels = {
    "dstack-cluster.node": "1",
    "dstack-cluster.replica": `web/${Id}`,
    ...extraLabels,
  };
  return { Id, Labels, Command: "a".repeat(commandMiB * 2 ** 20) };
}

test("the guard process removes a disconnected member's at-most-once containers, even if other containers have very long commands", async () => {
  const { removed } = await startGuard([
    createContainer("1-0", {}, 20),
    createContainer("2-0", { [disconnectLimitLabel]: "5000" }, 15),
  ]);
  await expect.poll(() => removed, patience).toContain("/containers/2-0");
  expect(removed).not.toContain("/containers/1-0");
});

test("the guard process reports a container list that is too long to read", async () => {
  const { folder } = await startGuard([
    createContainer("2-0", { [disconnectLimitLabel]: "5000" }, 17),
  ]);
  const queryGuard = () =>
    new Promise((resolve) => {
      const asked = connect(join(folder, guardSocket), () => asked.write("0"));
      asked.on("data", (chunk) => resolve(String(chunk)));
      asked.on("error", resolve);
    });
  await expect.poll(queryGuard, patience).toMatch(/with more than 16777216 bytes$/);
});
