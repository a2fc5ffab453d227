/** In the production shape, tenants fill their shares, and the operator frees them by the manual's commands. */
import { resolve } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { runCli, tryCli } from "../support/commandLine.ts";
import {
  type App,
  call,
  callAsRoot,
  patience,
  restart,
  runAsRoot,
  startApp,
} from "./privateData/clients.ts";

const services = ["deadHook", "pinVault"].map((name) =>
  resolve(`test/support/services/${name}.ts`),
);
const cluster = useCluster({
  production: true,
  nodeEnvironment: { SERVICES: services.join(), STORE_MEMORY_QUOTA: "8MiB" },
});
const text = "x".repeat(100_000);
const locate = () => ["--data-dir", cluster.layout.dataDir];
let app: App;

beforeAll(async () => {
  app = await startApp(cluster);
});

/** @returns the owner that the refusal names */
async function fill(write: (nth: number) => Promise<unknown>): Promise<string> {
  for (let nth = 0; ; nth += 1) {
    const refusal = await write(nth).then(() => null, String);
    if (refusal !== null)
      return /(\S+) has reached its share/.exec(refusal)?.[1] ?? expect.fail(refusal);
  }
}

async function expectRoomForRoot(): Promise<void> {
  await expect(callAsRoot(cluster, 0, "/v3/kv/put", { key: btoa("k") })).resolves.toBeDefined();
  await expect(callAsRoot(cluster, 1, "/v3/lease/grant", { TTL: 5 })).resolves.toBeDefined();
}

test("a dead webhook stops only its service, and root drops its effects", async () => {
  const order = () => call(`${app.url}/orders`, { text });
  expect(await fill(order)).toBe("services/dead-hook");
  await expectRoomForRoot();
  expect((await tryCli(["doctor", ...locate()])).stdout).toMatch(
    /services\/dead-hook.* of its share/,
  );
  expect((await runAsRoot(cluster, "shares")).stdout).toMatch(
    /services\/dead-hook +2\.0 MB +2\.1 MB +9\d % +default +effects/,
  );
  const owner = "services/dead-hook";
  await runCli(["permit-drop", owner, "effects", "--number", "1", "--yes", ...locate()]);
  const drop = () => runAsRoot(cluster, "shares", owner, "--drop", "effects", "--yes");
  await expect.poll(async () => (await drop()).stdout, patience).toContain("Freed 2.0 MB");
  await order();
});

test("an app stops at its share, and its keys are dropped only after a transaction", async () => {
  const owner = await fill((nth) =>
    call(`${app.url}/v3/kv/put`, { key: btoa(`${nth}`), value: btoa(text) }),
  );
  await expectRoomForRoot();
  expect(await call(`${app.url}/@cluster/shares`)).toMatchObject({ owners: [{ owner }] });
  const drop = () => runAsRoot(cluster, "shares", owner, "--drop", "all", "--yes");
  await expect(drop()).rejects.toThrow(`permit-drop ${owner} all --number 1`);
  await runCli(["permit-drop", owner, "all", "--number", "1", "--yes", ...locate()]);
  expect((await tryCli(["verify", "--root", "dev", ...locate()])).stdout).toContain(
    `drop:all:${owner}:1`,
  );
  await expect.poll(async () => (await drop()).stdout, patience).toContain("Freed 2.0 MB");
  const allKeys = { key: btoa("\0"), range_end: btoa("\0") };
  expect(await call(`${app.url}/v3/kv/range`, allKeys)).not.toHaveProperty("kvs");
});

test("a limit and a killed leader give a vault no fourth try", async () => {
  const body = JSON.stringify({ pin: "9", secret: "seed" });
  expect((await fetch(`${app.url}/pins/ada`, { method: "PUT", body })).status).toBe(204);
  const guess = (pin: string) =>
    call(`${app.url}/pins/ada/open`, { pin }, { "idempotency-key": pin });
  await runAsRoot(cluster, "shares", "services/pin-vault", "--set", "0");
  for (const pin of ["1", "9"]) await expect(guess(pin)).rejects.toThrow("has reached its share");
  await runAsRoot(cluster, "shares", "services/pin-vault", "--set", "default");
  const leader = await leaderPosition(cluster);
  const guesses = Promise.all(["1", "2", "3"].map(guess));
  await restart(cluster, leader, "SIGKILL");
  expect(await guesses).toEqual(
    expect.arrayContaining([0, 1, 2].map((triesLeft) => ({ triesLeft }))),
  );
  await expect(guess("9")).rejects.toThrow("pin.locked");
});
