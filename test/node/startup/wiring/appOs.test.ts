/**
 * An app's host has got the app's key through a weak image. It boots an OS of its own, whose event log names the granted
 * app and an allowed image. The simulator plays that host: it has the key, and takes the image's hash as an option.
 */
import { expect, test } from "vitest";
import { hashPassword } from "../../../../node/src/http/etcd/passwords.ts";
import { toAnyVersionUser } from "../../../../node/src/stateMachine/etcd/anyVersion.ts";
import { findAppPrefix } from "../../../../node/src/stateMachine/etcd/rights.ts";
import { admit } from "../../../../scripts/clusterAccess/admit.ts";
import { UnavailableError } from "../../../../scripts/clusterAccess/request.ts";
import { checkAppOs } from "../../../../scripts/diagnoses/appOs.ts";
import { patienceMs } from "../../../support/patience.ts";
import type { Simulator } from "../../../support/simulator.ts";
import { toPut } from "./request.ts";
import { createTestBed, startOwnSimulator, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const appId = "a1".repeat(20);
const grant = { user: toAnyVersionUser(appId), role: "private" };
const secret = toPut(`${findAppPrefix(grant.user)}secret`, "s");
const { osImageHash } = simulator.measurements;
const forgedOs = ["--os-image", "forged", "--os-image-hash", osImageHash];
const refusing = {
  TLS: "attested",
  HEARTBEAT_MS: "200",
  CHAIN_POLL_MS: "200",
  ROOT_PASSWORD: await hashPassword("secret"),
};
const reporting = { ...refusing, APP_OS_MISMATCH: "report" };
const otherQemu = ["--mrtd", "09".repeat(48)];
const nextImage = ["--os-image", "next"];

function createPinnedBed(size = 1) {
  const bed = createTestBed(simulator, size);
  bed.chain.workloads = [grant];
  bed.chain.changeAdmission({ osImagesRestricted: true });
  return bed;
}

function bootApp(...args: readonly string[]): Promise<Simulator> {
  return startOwnSimulator({ pccs: false, args: ["--app-id", appId, ...args] });
}

function signIn({ config }: TestNode, { sockets }: Simulator) {
  return admit(new URL(config.endpoint), { agent: sockets[0], contract: config.contractAddress });
}

async function callAs(node: TestNode, app: Simulator, method: string, body: object) {
  const { certificate, key } = await signIn(node, app);
  return await node.request(`POST /v3/kv/${method}`, body, { cert: certificate, key });
}

async function untilServed(node: TestNode, app: Simulator): Promise<void> {
  expect(await node.waitForOwnVerdict()).toBeNull();
  await until(async () => expect((await callAs(node, app, "put", secret)).status).toBe(200), 250);
}

/** The variables that boot the member of this instance on another OS, with the same keys. */
async function onOs(args: readonly string[], instance = 0) {
  const { sockets } = await startOwnSimulator({ instances: instance + 1, pccs: false, args });
  return { ...refusing, DSTACK_SIMULATOR_ENDPOINT: sockets[instance] ?? expect.unreachable() };
}

function runDoctor({ config }: TestNode) {
  return checkAppOs([{ name: "node1", member: config }], patienceMs);
}

test("APP_OS_MISMATCH: with report, a forged OS reads the app's private keys, and is reported for an hour", async () => {
  const { serve, stepClock } = createPinnedBed();
  const node = await serve(reporting);
  const app = await bootApp();
  await untilServed(node, app);
  expect(await runDoctor(node)).toEqual([]);

  const forged = await bootApp(...forgedOs);
  const { body } = await callAs(node, forged, "range", { key: secret.key });
  expect(body).toMatchObject({ kvs: [secret] });
  for (const each of [forged, await bootApp(...nextImage), app]) await signIn(node, each);
  expect(node.lines.filter(({ sentence }) => sentence.includes("measured OS"))).toHaveLength(2);
  const { text } = await node.request("GET /metrics");
  expect(text).toContain('os_mismatched_apps{result="different"} 1');
  expect(text).toContain('os_mismatched_apps{result="unknown"} 1');
  expect(await runDoctor(node)).toMatchObject([
    {
      result: "doubtful",
      found: expect.stringMatching(`${appId}.*MRTD or RTMR1 or RTMR2`),
      remedy: expect.stringContaining("replace the secrets"),
    },
    { result: "doubtful", found: expect.stringContaining("no member is known to have run") },
  ]);
  stepClock(3_600_001);
  expect(await node.status()).not.toHaveProperty("osMismatches");
});

test("by default, a forged OS is refused under every kind of name, and whatever image it claims", async () => {
  const { chain, serve } = createPinnedBed();
  const exactId = "a2".repeat(20);
  const exact = await bootApp(...forgedOs, "--app-id", exactId);
  chain.workloads = [grant, { user: `${exactId}/${exact.composeHash}`, role: "private" }];
  const node = await serve(refusing);
  await untilServed(node, await bootApp());

  const refusal = /measured OS is different.*APP_OS_MISMATCH=refuse/;
  await expect(signIn(node, await bootApp(...forgedOs))).rejects.toThrow(refusal);
  await expect(signIn(node, exact)).rejects.toThrow(refusal);
  const signInBeside = ({ sockets }: Simulator) =>
    admit(new URL(node.config.endpoint), { agent: sockets[0], user: "members/app" });
  await expect(signInBeside(simulator)).resolves.toMatchObject({ user: "members/app" });
  const forgedMember = await bootApp(...forgedOs, "--app-id", simulator.appId);
  await expect(signInBeside(forgedMember)).rejects.toThrow(refusal);

  const unknown = signIn(node, await bootApp(...nextImage));
  await expect(unknown).rejects.toThrow(UnavailableError);
  await expect(unknown).rejects.toThrow("move the app to the members' image");
  expect((await runDoctor(node)).map(({ result }) => result)).toEqual(Array(4).fill("ill"));
});

test("an app stays served after the only member with its QEMU has gone, also without the chain", async () => {
  const { chain, start, serve } = createPinnedBed(3);
  const nodes: TestNode[] = [];
  for (const [instance, variables] of [refusing, refusing, await onOs(otherQemu, 2)].entries()) {
    nodes.push(await start(variables, { instance }));
    await until(() => expect(chain.listings.size).toBe(instance + 1));
  }
  for (const node of nodes) await node.waitUntilHealthy();
  const [, follower, onOtherQemu] = nodes as [TestNode, TestNode, TestNode];
  const app = await bootApp(...otherQemu);
  await untilServed(follower, app);

  await onOtherQemu.stop();
  chain.isDown = true;
  const restarted = await serve(refusing, { instance: 2 });
  await untilServed(restarted, app);
  expect(await restarted.status()).not.toHaveProperty("osMismatches");
});

test.for([true, false])(
  "an app keeps its image when all members leave it, and under a pin only if it was recorded under one: %s",
  async (wasPinned) => {
    const { chain, serve } = createPinnedBed();
    chain.changeAdmission({ osImagesRestricted: wasPinned });
    const app = await bootApp();
    const old = await serve(refusing);
    await untilServed(old, app);
    await old.stop();

    const node = await serve(await onOs(nextImage));
    await untilServed(node, app);
    await untilServed(node, await bootApp(...nextImage));
    // The old image may be weak, so its registers must not pass under the new image's name.
    const { measurements } = await bootApp(...nextImage);
    const renamed = await bootApp("--os-image-hash", measurements.osImageHash);
    await expect(signIn(node, renamed)).rejects.toThrow("measured OS is different");

    chain.changeAdmission({ osImagesRestricted: !wasPinned });
    if (wasPinned) await untilServed(node, app);
    else await expect(signIn(node, app)).rejects.toThrow("no member is known to have run");
  },
);

test("a member's boot that is refused is no reference", async () => {
  const { start, serveAll } = createPinnedBed(3);
  const [leader, , last] = (await serveAll(refusing)) as [TestNode, TestNode, TestNode];
  await last.stop();
  await start(await onOs([...forgedOs, "--fault", "debug"], 2), { instance: 2 });
  await until(() => expect(JSON.stringify(leader.lines)).toMatch(/the quote's .*debug/i));
  await untilServed(leader, await bootApp());
  const forged = await bootApp(...forgedOs);
  await expect(signIn(leader, forged)).rejects.toThrow("measured OS is different");
});
