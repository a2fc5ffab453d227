/** The real curl calls a deployed cluster under its public URLs, while members and machines fail. */
import { execFile } from "node:child_process";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:tls";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { get } from "../../../scripts/clusterAccess/request.ts";
import type { UrlTrial } from "../../../scripts/deploy/publicUrls.ts";
import { readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import type { FaultRequest } from "../../../scripts/local/control/messages.ts";
import { patienceMs } from "../../support/patience.ts";
import { createOperator, type Operator } from "./operator.ts";

const slowly = { timeout: patienceMs, interval: 250 };

/** Two members share the first machine and its gateway. The third has its own. */
async function deployPublicly() {
  const operator = await createOperator();
  const typed = "PUBLIC_ROUTES=GET /status, POST /increment, GET /counter";
  const { code, stdout, stderr } = await operator.deploy(typed, "--json");
  expect(code, stderr).toBe(0);
  const trials: readonly UrlTrial[] = JSON.parse(stdout).publicUrls;
  const { values, hosting } = (await readDeployment(operator.dir)) ?? expect.unreachable();
  expect(values).toMatchObject({ PUBLIC_ROUTES: "GET /status, POST /increment, GET /counter" });
  const members = Object.fromEntries(
    Object.entries(hosting?.members ?? {}).map(([name, { cvm }]) => [cvm, Number(name.slice(4))]),
  );
  async function send(path: string, body: string): Promise<void> {
    const response = await fetch(`${operator.machinesUrl}${path}`, { method: "PUT", body });
    expect(response.ok, await response.text()).toBe(true);
  }
  const fault = (request: FaultRequest) => send("/fault", JSON.stringify({ request, members }));
  return { operator, trials, send, fault, curl: createCurl(operator) };
}

function createCurl({ gatewayCa }: Operator) {
  return async (...args: readonly string[]) => {
    const options = ["-fsS", "--noproxy", "*", "--cacert", gatewayCa, "--max-time", "10"];
    return JSON.parse((await promisify(execFile)("curl", [...options, ...args])).stdout);
  };
}

/** Increments as the reference says, until it is stopped. @returns a function that stops it */
function keepIncrementing(curl: ReturnType<typeof createCurl>, url: string, values: number[]) {
  const retries = ["--retry", "120", "--retry-delay", "1", "--retry-all-errors"];
  let isRunning = true;
  const callers = Array.from({ length: 3 }, async () => {
    while (isRunning) {
      const key = ["-H", `Idempotency-Key: ${randomUUID()}`];
      values.push((await curl(...retries, ...key, "-X", "POST", `${url}/increment`)).value);
    }
  });
  async function stop(): Promise<void> {
    isRunning = false;
    await Promise.all(callers);
  }
  onTestFinished(stop);
  return stop;
}

async function waitUntilHealthy({ cvms, gatewayPort }: Operator): Promise<void> {
  for (const { instanceId, domain } of cvms.all) {
    const url = `https://${instanceId}-8080s.${domain}:${gatewayPort}/health`;
    await expect.poll(() => get(url, patienceMs), slowly).toMatchObject({ status: 200 });
  }
}

test("no call is lost or counted twice while one member after another is killed, and a URL survives a machine", async () => {
  const { operator, trials, send, fault, curl } = await deployPublicly();
  expect(trials).toMatchObject([{ problem: null }, { members: ["node2"], responseCount: 20 }]);
  const [shared = "", single = ""] = trials.map(({ url }) => url);
  const values: number[] = [];
  const stop = keepIncrementing(curl, shared, values);
  async function awaitProgress(): Promise<void> {
    const countBefore = values.length;
    await expect.poll(() => values.length, slowly).toBeGreaterThan(countBefore + 5);
  }
  for (const number of [1, 2, 3]) {
    await awaitProgress();
    await fault({ kind: "node-fault", act: "kill", number });
    await awaitProgress();
    await fault({ kind: "node-fault", act: "start", number });
    await waitUntilHealthy(operator);
  }
  await send("/cloud", new URL(single).hostname.split(".")[1] ?? "");
  await awaitProgress();
  await expect(curl(`${single}/status`)).rejects.toThrow();
  await stop();
  expect(values.toSorted((a, b) => a - b)).toEqual(values.map((_, index) => index + 1));
  expect(await curl(`${shared}/counter`)).toMatchObject({ value: values.length });
});

test("a member that is cut off leaves the URL, and comes back", async () => {
  const { operator, trials, fault, curl } = await deployPublicly();
  const [shared = "", single = ""] = trials.map(({ url }) => url);
  await fault({ kind: "partition", numbers: [2], oneWay: false });
  const readRole = () =>
    curl(`${single}/status`).then(
      ({ role }) => role,
      () => "closed",
    );
  await expect.poll(readRole, slowly).toBe("closed");
  await expect
    .poll(() => curl("-X", "POST", `${shared}/increment`), slowly)
    .toHaveProperty("value");
  await fault({ kind: "part-fault", act: "let-go" });
  await waitUntilHealthy(operator);
  await expect.poll(readRole, slowly).toMatch(/follower|leader/);
});

test("a member restarts while callers fill the URL up to a gateway's limit", async () => {
  const { operator, trials, fault, curl } = await deployPublicly();
  const { hostname: servername, origin } = new URL(trials[0]?.url ?? "");
  operator.gateway.setLimits({ connectionsMax: 100 });
  const address = {
    host: "127.0.0.1",
    port: operator.gatewayPort,
    servername,
    rejectUnauthorized: false,
  };
  for (let count = 0; count < 110; count += 1) {
    // The caller never closes its side, so the gateway goes on counting.
    const socket = connect({ ...address, allowHalfOpen: true } as typeof address).on(
      "error",
      () => undefined,
    );
    onTestFinished(() => void socket.destroy());
    await Promise.race([once(socket, "secureConnect"), once(socket, "close")]).catch(
      () => undefined,
    );
  }
  await expect(curl(`${origin}/status`)).rejects.toThrow();
  await fault({ kind: "node-fault", act: "kill", number: 2 });
  await fault({ kind: "node-fault", act: "start", number: 2 });
  await waitUntilHealthy(operator);
});

test("a member that only hears the leader leaves the URL", async () => {
  const { operator, trials, send, fault, curl } = await deployPublicly();
  const [shared = "", single = ""] = trials.map(({ url }) => url);
  // node2 cannot dial the other two, which still dial it.
  await send("/cloud", new URL(shared).hostname.replace(/^\w+\./, ""));
  await expect.poll(() => curl(`${single}/status`).catch(() => "closed"), slowly).toBe("closed");
  await fault({ kind: "part-fault", act: "let-go" });
  await waitUntilHealthy(operator);
  await expect
    .poll(() => curl("-X", "POST", `${single}/increment`), slowly)
    .toHaveProperty("value");
});
