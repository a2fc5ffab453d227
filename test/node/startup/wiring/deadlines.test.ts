/** What running nodes do and report while a grace period runs out. The test skips the time. */
import { expect, onTestFinished, test, vi } from "vitest";
import type { MemberStatus } from "../../../../node/src/runtime/api/status.ts";
import { verifySignatures } from "../../../../node/src/tee/quote/quoteSignatures.ts";
import { admit } from "../../../../scripts/clusterAccess/admit.ts";
import { UnavailableError } from "../../../../scripts/clusterAccess/request.ts";
import { checkDeadlines } from "../../../../scripts/diagnoses/deadlines.ts";
import { fmspc } from "../../../../simulator/src/pki/device.ts";
import { patienceMs } from "../../../support/patience.ts";
import type { Simulator } from "../../../support/simulator.ts";
import { createTestPki, startPccs } from "../../tee/simulatedPccs.ts";
import { createTestBed, startOwnSimulator, type TestNode, until } from "./testBed.ts";

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
const appId = "a1".repeat(20);

/** @returns the newest node's gauge in whole hours, by cause and subject */
async function readHoursLeft(node: TestNode): Promise<Record<string, number>> {
  const { text } = await node.request("GET /metrics");
  const pattern = /^dstack_cluster_service_remaining_seconds{cause="(\w+)",subject="(.+)"} (.+)$/gm;
  const samples = [...text.matchAll(pattern)];
  return Object.fromEntries(
    samples.map(([, cause, subject, value]) => [
      `${cause} ${subject}`,
      Math.round(Number(value) / 3_600),
    ]),
  );
}

function expectHoursLeft(node: TestNode, expected: Record<string, number>): Promise<void> {
  return until(async () => expect(await readHoursLeft(node)).toEqual(expected));
}

async function runDoctor({ config: { endpoint } }: TestNode): Promise<string> {
  const diagnoses = await checkDeadlines([{ name: "node1", member: { endpoint } }], patienceMs);
  return diagnoses.map(({ result, found }) => `${result}: ${found}`).join("\n");
}

function skip(
  { stepClock, setClockSpeed, chain }: ReturnType<typeof createTestBed>,
  ms: number,
): void {
  stepClock(ms);
  setClockSpeed(1);
  chain.mine();
}

async function addUser(node: TestNode, { composeHash }: Simulator): Promise<void> {
  const user = { name: `${appId}/${composeHash}`, options: { no_password: true } };
  expect((await node.request("POST /v3/auth/user/add", user)).status).toBe(200);
}

function signIn({ config }: TestNode, { sockets: [agent] }: Simulator) {
  return admit(new URL(config.endpoint), { agent });
}

test("the time left without the chain is reported from the first failed read until the chain is back", async () => {
  const bed = createTestBed(await startOwnSimulator({}));
  const node = await bed.serve({ CHAIN_GRACE_MS: `${3 * dayMs}`, MAX_CHAIN_LAG_MS: `${dayMs}` });
  expect(await readHoursLeft(node)).toEqual({});
  expect((await node.status()).chain.graceMs).toBe(3 * dayMs);
  bed.chain.isDown = true;
  await expectHoursLeft(node, { "chain member": 72, "chain writes": 24 });
  bed.chain.isDown = false;
  await expectHoursLeft(node, {});

  bed.chain.isDown = true;
  await expectHoursLeft(node, { "chain member": 72, "chain writes": 24 });
  skip(bed, 70 * hourMs);
  await expectHoursLeft(node, { "chain member": 2, "chain writes": -46 });
  expect(await runDoctor(node)).toMatch(
    /^ill: .* apps ends in (2 hours|1 hour, \d+ minutes)\nill: .* ended 1 day, 22 hours ago$/,
  );
});

test("Intel's deadline is reported for a member, and for an app until it is updated or gone", async () => {
  // Intel has required a later TDX module than this one since 13 March 2025.
  vi.useFakeTimers({ toFake: ["Date"], now: new Date("2025-03-20"), shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const oldModule = ["--tdx-svn", "020102".padEnd(32, "0")];
  const members = await startOwnSimulator({ args: oldModule });
  const appArgs = ["--app-id", appId, "--device", "other"];
  const outdated = await startOwnSimulator({ args: [...appArgs, ...oldModule] });
  const bed = createTestBed(members);
  const node = await bed.serve({ TLS: "attested" });
  await expectHoursLeft(node, { "tcb member": 192 });

  await addUser(node, outdated);
  expect(await signIn(node, outdated)).toHaveProperty("tcbGraceEndsMs", Date.parse("2025-03-28"));
  expect(await readHoursLeft(node)).toEqual({ "tcb member": 192, [`tcb ${appId}`]: 192 });
  expect(await runDoctor(node)).toMatch(
    new RegExp(`doubtful: .*${outdated.deviceId}.*${appId} ends in 8 days`),
  );
  await signIn(node, await startOwnSimulator({ args: appArgs }));
  expect(await readHoursLeft(node)).toEqual({ "tcb member": 192 });

  await signIn(node, outdated);
  skip(bed, 191.8 * hourMs);
  await expectHoursLeft(node, { "tcb member": 0 });

  await signIn(node, outdated);
  for (const _ of [1, 2]) {
    skip(bed, 0.6 * hourMs);
    await expect(signIn(node, outdated)).rejects.toThrow("the grace period ended");
  }
  await expectHoursLeft(node, { "tcb member": -1, [`tcb ${appId}`]: -1 });
});

/** The simulator has one model. This changes it, and returns a function that changes it back. */
function switchModel(hex: string): () => void {
  const before = fmspc.slice();
  fmspc.set(Buffer.from(hex, "hex"));
  return () => fmspc.set(before);
}

test("members serve for 70 hours with expired collateral, and return by themselves after a longer outage of the PCCS", async () => {
  const [ownModel, appModel] = ["00de57ac0000", "00de57ac0001"];
  const seed = ["--seed", "test"];
  const members = await startOwnSimulator({ instances: 3, args: seed });
  const restoreModel = switchModel(appModel);
  const app = await startOwnSimulator({
    args: [...seed, "--app-id", appId, "--device", "other"],
  }).finally(restoreModel);
  const pccs = await startPccs(await createTestPki(), (request, forward) => {
    const restore = switchModel(request.query.get("fmspc") ?? ownModel);
    const reply = forward(request);
    restore();
    return reply;
  });
  const expiresMs = (Math.floor(Date.now() / hourMs) + 3) * hourMs;
  pccs.state.now = new Date(expiresMs - 30 * dayMs + hourMs);
  const bed = createTestBed(members, 3);
  const variables = { TLS: "attested", PCCS_URL: pccs.url, REATTEST_EVERY_MS: "1000" };
  const [first = expect.fail(), , third = expect.fail()] = await bed.serveAll(variables);
  await addUser(third, app);
  await signIn(third, app);
  expect(await readHoursLeft(third)).toEqual({});
  const listMembers = async () =>
    (await first.request("GET /members")).body as readonly MemberStatus[];
  const hoursLeft = (hours: number) => ({
    [`collateral ${ownModel}-platform`]: hours,
    [`collateral ${appModel}-platform`]: hours,
  });

  pccs.state.faults = ["unavailable"];
  // Collateral expires at a full hour, so the time left would depend on the minute in which the test runs.
  skip(bed, expiresMs - hourMs - Date.now());
  await until(async () =>
    expect(await runDoctor(first)).toMatch(/^doubtful: .*collateral.* in 3 days, 1 hour$/),
  );
  skip(bed, expiresMs + 70 * hourMs - Date.now());
  await until(async () => {
    const agesMs = (await listMembers()).flatMap(({ attested }) => attested?.agoMs ?? []);
    expect(agesMs.map((ageMs) => ageMs < hourMs)).toEqual([true, true]);
  });
  await third.stop();
  // The library that checks signatures has its own rules for dates.
  const createVerifierProcess = () => ({
    verify: verifySignatures,
    prepare: vi.fn(),
    close: vi.fn(),
  });
  const restarted = await bed.serve(variables, {
    instance: 2,
    adapters: { createVerifierProcess },
  });
  await signIn(restarted, app);
  expect((await restarted.request("GET /attestation")).body).toHaveProperty("collateral.tcbInfo");
  await expectHoursLeft(restarted, hoursLeft(2));

  skip(bed, 3 * hourMs);
  await until(() =>
    expect(signIn(restarted, app)).rejects.toThrow(/collateral .* expired at .* 503/),
  );
  await expect(signIn(restarted, app)).rejects.toThrow(UnavailableError);
  await expectHoursLeft(restarted, hoursLeft(-1));
  await until(async () =>
    expect(await runDoctor(first)).toMatch(/^ill: .* ended 1 hour(, \d minutes?)? ago$/),
  );
  expect((await listMembers()).map(({ attestation }) => attestation)).toEqual([
    "self",
    "verified",
    "verified",
  ]);

  Object.assign(pccs.state, { faults: [], now: new Date(Date.now()) });
  skip(bed, 60_000);
  await signIn(restarted, app);
  await expectHoursLeft(restarted, {});
});
