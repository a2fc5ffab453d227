/** Which boots a node trusts. It verifies its own proof in the same way as its peers', so most tests need one node. */
import { once } from "node:events";
import { get } from "node:http";
import { createServer } from "node:https";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { MemberStatus } from "../../../../node/src/runtime/api/status.ts";
import { realAdapters } from "../../../../node/src/startup/adapters.ts";
import { exitBadConfiguration } from "../../../../node/src/startup/startFailure.ts";
import { verifySignatures } from "../../../../node/src/tee/quote/quoteSignatures.ts";
import { defaultAppCompose } from "../../../../simulator/src/app.ts";
import { createAuthority } from "../../../support/authority.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { listenLocally } from "../../../support/servers.ts";
import type { Simulator } from "../../../support/simulator.ts";
import {
  createTestBed,
  startOwnSimulator,
  type TestNode,
  until,
  useSimulator,
  type Variables,
  writeTemporaryFile,
} from "./testBed.ts";

const simulator = await useSimulator();
const dayMs = 86_400_000;

async function judge(variables: Variables, on: Simulator = simulator): Promise<string | null> {
  return await (await createTestBed(on).start(variables)).waitForOwnVerdict();
}

function startWithCompose(fields: object): Promise<Simulator> {
  const compose = { ...JSON.parse(Buffer.from(defaultAppCompose).toString()), ...fields };
  return startOwnSimulator({
    args: ["--app-compose", writeTemporaryFile(JSON.stringify(compose))],
  });
}

async function listVerdicts(node: TestNode): Promise<readonly string[]> {
  const members = (await node.request("GET /members")).body as readonly MemberStatus[];
  return members.map(({ attestation }) => attestation);
}

test("ATTESTATION_ROOT: without it only Intel's root is trusted, and another root is reported as such", async () => {
  const adapters = { isIntelRoot: realAdapters.isIntelRoot };
  const simulated = await createTestBed(simulator).start({}, { adapters });
  expect(await simulated.waitForOwnVerdict()).toBeNull();
  expect((await simulated.status()).attestationRoot).toBe("other");
  const real = await createTestBed(simulator).start({ ATTESTATION_ROOT: "" }, { adapters });
  expect(await real.waitForOwnVerdict()).toMatch(/^refused/);
  expect((await real.status()).attestationRoot).toBe("intel");
});

test("OS_MEASUREMENTS: only the listed images are accepted", async () => {
  const { mrtd: mrTd, rtmr1, rtmr2 } = simulator.measurements;
  const listing = (image: object) => ({
    OS_MEASUREMENTS: writeTemporaryFile(JSON.stringify([{ name: "os", rtmr1, rtmr2, ...image }])),
  });
  expect(await judge(listing({ mrTd }))).toBeNull();
  expect(await judge(listing({ mrTd: "00".repeat(48) }))).toMatch(/^refused.*OS measurements/);
});

test("TCB_POLICY: only the listed statuses are accepted", async () => {
  expect(await judge({ TCB_POLICY: "SWHardeningNeeded" })).toMatch(/^refused.*TCB status/);
});

test("TCB_GRACE_MS: a machine that lacks an update is accepted for that long", async () => {
  // Intel has required a later TDX module than this one since 13 March 2025.
  vi.useFakeTimers({ toFake: ["Date"], now: new Date("2025-03-20"), shouldAdvanceTime: true });
  onTestFinished(() => void vi.useRealTimers());
  const outdated = await startOwnSimulator({ args: ["--tdx-svn", "020102".padEnd(32, "0")] });
  expect(await judge({ TCB_GRACE_MS: `${8 * dayMs}` }, outdated)).toBeNull();
  expect(await judge({ TCB_GRACE_MS: `${6 * dayMs}` }, outdated)).toMatch(/^refused.*TCB status/);
});

test("COLLATERAL_GRACE_MS: collateral that has expired by the chain's clock is used for that long", async () => {
  async function judgeAfterExpiry(graceDays: number) {
    const { chain, start } = createTestBed(simulator);
    // The simulator's collateral is valid for thirty days.
    chain.mine(Date.now() + 32 * dayMs);
    return await (await start({ COLLATERAL_GRACE_MS: `${graceDays * dayMs}` })).waitForOwnVerdict();
  }
  expect(await judgeAfterExpiry(3)).toBeNull();
  expect(await judgeAfterExpiry(1)).toMatch(/collateral .* expired/);
});

test("PCCS_URL, PCCS_CERTIFICATE: a PCCS with a private certificate is used only if that is configured", async () => {
  const identity = await (await createAuthority()).issue({ subject: "CN=x", isForServers: true });
  const proxy = createServer(identity, async ({ url }, response) => {
    const [upstream] = await once(get(`${simulator.pccs}${url}`), "response");
    upstream.pipe(response.writeHead(upstream.statusCode, upstream.headers));
  });
  const PCCS_URL = `https://127.0.0.1:${await listenLocally(proxy)}`;
  expect(await judge({ PCCS_URL, PCCS_CERTIFICATE: identity.cert })).toBeNull();
  expect(await judge({ PCCS_URL })).toMatch(/no collateral/);
});

test("a quote with a wrong signature is refused", async () => {
  const forger = await startOwnSimulator({ faults: ["bad-signature"] });
  const inProcess = { verify: verifySignatures, prepare: vi.fn(), close: vi.fn() };
  const adapters = { createVerifierProcess: () => inProcess };
  const node = await createTestBed(forger).start({}, { adapters });
  expect(await node.waitForOwnVerdict()).toMatch(/^refused.*signature/);
});

test("QUOTE_AGE_MS_MAX: a member with an older quote gets no channel", async () => {
  const { chain, start } = createTestBed(simulator, 2);
  await (await start()).waitForOwnVerdict();
  for (const aheadMs of [0, 0, 0, 0, 12_000]) chain.mine(Date.now() + aheadMs);
  const strict = await start({ QUOTE_AGE_MS_MAX: "10000" }, { instance: 1 });
  await until(() => expect(JSON.stringify(strict.lines)).toContain("quote.stale"));
  expect((await strict.request("GET /health")).status).toBe(503);
});

test("REATTEST_EVERY_MS: members are verified again, even if no event shows a change", async () => {
  const { chain, serveAll } = createTestBed(simulator, 2);
  const [first = expect.unreachable()] = await serveAll({ REATTEST_EVERY_MS: "1000" });
  chain.changeAdmission({ deviceAllowed: false }, { isLogged: false });
  await until(async () => expect(await listVerdicts(first)).toEqual(["self", "refused"]));
});

test("WALLET_SECRET: an instance has its wallet only with its secret", async () => {
  const { start } = createTestBed(simulator, 9);
  async function findWallet(WALLET_SECRET: string): Promise<string> {
    const node = await start({ WALLET_SECRET });
    const wallet = await until(async () => (await node.status()).node.wallet ?? expect.fail());
    await node.stop();
    return wallet;
  }
  const path = join(temporaryFolder(), "secret");
  const wallet = await findWallet(path);
  expect(await findWallet(path)).toBe(wallet);
  expect(await findWallet("")).not.toBe(wallet);
});

test("MEASURED_SERVICE: a node halts if it was not started from the measured file", async () => {
  const { chain, start } = createTestBed(simulator);
  const { halts, request } = await start({ MEASURED_SERVICE: "node-of-another-file" });
  const why = expect.stringContaining("MEASURED_SERVICE");
  await until(() => expect(halts).toEqual([{ exitCode: exitBadConfiguration, why }]));
  expect(chain.opened).toEqual([]);
  expect((await request("GET /@cluster/logs/attestation")).body).toMatchObject({ detail: why });
});

test("a node does not join if its host may set a variable that decides whom it trusts", async () => {
  const { chain, start } = createTestBed(await startWithCompose({ allowed_envs: ["RPC_URLS"] }));
  const node = await start();
  await until(async () => expect((await node.status()).node.wallet).not.toBeNull());
  expect(chain.opened).toEqual([]);
  expect((await node.status()).waitingFor).toContain("lets the host set RPC_URLS");
});

test("a boot that the contract no longer allows loses its channel at once", async () => {
  const { chain, serveAll } = createTestBed(simulator, 2);
  const [first = expect.unreachable()] = await serveAll();
  const readLinks = async () => (await first.request("GET /peers/stats")).body;
  await until(async () => expect(await readLinks()).toMatchObject({ connected: 1 }));
  chain.changeAdmission({ composeHashAllowed: false });
  await until(async () => expect(await readLinks()).toMatchObject({ connected: 0 }));
});

test("a node with a wallet's secret keeps its wallet after the KMS has rotated its root", async () => {
  const variables = { WALLET_SECRET: join(temporaryFolder(), "secret") };
  const before = await createTestBed(simulator).serve(variables);
  const rotated = await startOwnSimulator({ args: ["--root-epoch", "1"] });
  const after = await createTestBed(rotated).start(variables);
  const wallet = await until(async () => (await after.status()).node.wallet ?? expect.fail());
  expect(wallet).toBe((await before.status()).node.wallet);
});
