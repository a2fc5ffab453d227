/** Real nodes behind a gateway that limits connections. */
import { once } from "node:events";
import { connect, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import type { Diagnosis } from "../../../scripts/diagnoses/diagnosis.ts";
import { tryCli } from "../../support/commandLine.ts";
import { createOperator } from "./operator.ts";

test("callers fill the gateway although the node closes their connections, and doctor finds that limit", async () => {
  const { deploy, cvms, gateway, gatewayPort, dir, environment, readGreeting } =
    await createOperator();
  // With PROXY headers, the node tells its callers apart. That does not help it either.
  const { code, stderr } = await deploy("PROXY_PROTOCOL_FROM=10.0.0.0/8");
  expect(code, stderr).toBe(0);
  const [, cvm] = cvms.all;
  if (cvm === undefined) throw new Error("expected three CVMs");
  const name = `${cvm.instanceId}-8080s.${cvm.domain}`;
  const callers: TLSSocket[] = [];
  onTestFinished(() => callers.forEach((caller) => void caller.destroy()));

  /** @returns false if the gateway refuses. Otherwise the node has responded, and has closed its side. */
  async function callAndStay(): Promise<boolean> {
    const options = { servername: name, rejectUnauthorized: false, allowHalfOpen: true };
    const caller = connect({ host: name, port: gatewayPort, ...options });
    callers.push(caller.on("error", () => undefined));
    if (!(await once(caller, "secureConnect").catch(() => false))) return false;
    caller.write("GET /status HTTP/1.1\r\nhost: node\r\nconnection: close\r\n\r\n");
    await once(caller.resume(), "end");
    return true;
  }

  async function checkGateways(): Promise<readonly Diagnosis[]> {
    const { stdout } = await tryCli(
      ["doctor", "--dir", dir, "--gateway-limit", "--json"],
      environment,
    );
    const diagnoses: readonly Diagnosis[] = JSON.parse(stdout);
    return diagnoses.filter(({ check }) => check.endsWith("gateway limit"));
  }

  // These callers alone reach the limit, because the connections of `deploy` may end at any time.
  for (let count = 0; count < 40; count += 1) expect(await callAndStay()).toBe(true);
  gateway.setLimits({ connectionsMax: 40 });
  expect(await callAndStay()).toBe(false);
  expect(await checkGateways()).toMatchObject([
    { found: "could not be judged: node2 is unhealthy" },
  ]);
  for (const caller of callers) caller.destroy();

  gateway.setLimits({ connectionsMax: 100 });
  expect(await checkGateways()).toMatchObject(
    ["prod1", "prod2"].map((machine) => ({
      check: `${machine}.localhost:${gatewayPort}: gateway limit`,
      result: "doubtful",
      remedy: expect.stringContaining("max_connections_per_app = 0"),
    })),
  );
  expect(await readGreeting(cvm)).toBe("hello");
  gateway.setLimits({ connectionsMax: 0 });
  expect(await checkGateways()).toMatchObject([{ result: "well" }, { result: "well" }]);
});
