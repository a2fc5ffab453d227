import { expect, test } from "vitest";
import { service } from "../../../node/src/framework/service.ts";
import { historyKept } from "../../../node/src/optional/jobs/tables.ts";
import { onChain } from "../../../node/src/services/events/tables.ts";
import { services } from "../../../node/src/services/registry.ts";
import { signerAddress } from "../../../node/src/services/signed.ts";
import { createKey, createQuotaNode, type QuotaNode } from "../../support/quotaNode.ts";
import { ann, createCid, createMarket, creator, jobDescription } from "./jobs/market.ts";

const quotaBytes = 2 ** 19;
const hourMs = 3_600_000;
const register = "POST /api/v1/workers/register";
const registration = { capabilities: { cpu: 1, memoryMb: 512, docker: false, wasm: true } };
const usedBytes = (node: QuotaNode) => node.size().shares.anonymous.liveBytes;

/** Registers new keys until one is refused. */
async function flood(node: QuotaNode, label: unknown, nonce?: number) {
  const accepted: object[] = [];
  for (;;) {
    const signed = node.sign(
      createKey(`${label} ${accepted.length}`),
      register,
      registration,
      nonce,
    );
    const { status, body } = await node.send(register, signed);
    if (status !== 200) return { accepted, refusal: body };
    accepted.push(signed);
  }
}

async function listReplayCodes(node: QuotaNode, calls: readonly object[]) {
  const responses = await Promise.all(calls.map((call) => node.send(register, call)));
  return [...new Set(responses.map(({ body }) => body.code))];
}

async function runTimers(node: QuotaNode): Promise<void> {
  await node.advance(hourMs);
  await node.advance(hourMs);
}

test("root can put after waves of registrations", async () => {
  const node = await createQuotaNode(services, { quotaBytes });
  expect((await node.send("POST /increment")).status).toBe(401);
  for (let wave = 0; wave < 6; wave += 1) {
    expect((await flood(node, wave)).refusal.code).toBe("anonymous.full");
    expect(node.size().memory.liveBytes).toBeLessThan(quotaBytes / 3);
    await runTimers(node);
  }
  expect(await node.countPuts(1_000)).toBe(1_000);
});

test("the leader frees the space of silent workers, and their calls cannot be replayed", async () => {
  const node = await createQuotaNode(services, { quotaBytes });
  const calls: object[] = [];
  for (let wave = 0; wave < 5; wave += 1) {
    const { accepted } = await flood(node, wave);
    expect(accepted.length).toBeGreaterThan(1);
    calls.push(...accepted);
    await runTimers(node);
    await node.sweep();
  }
  expect(await listReplayCodes(node, calls)).toEqual(["nonce.used"]);
  expect((await node.sendSigned(createKey("0 0"), register, registration)).status).toBe(200);
});

test("nonces may start at 0 until space has been short", async () => {
  const node = await createQuotaNode(services, { quotaBytes });
  await node.sendSigned(creator, register, registration);
  await runTimers(node);
  await node.sweep();
  expect((await node.sendSigned(ann, register, registration, 0)).status).toBe(200);
});

test("only root frees the space of active workers", async () => {
  const node = await createQuotaNode(services, { quotaBytes });
  const { accepted } = await flood(node, "active");
  const before = usedBytes(node);
  await node.sweep();
  expect((await node.send("POST /@cluster/reclaim")).status).toBe(401);
  await expect(node.reclaim({ caller: null })).rejects.toMatchObject({
    fault: { code: "command.denied" },
  });
  expect(usedBytes(node)).toBe(before);
  await node.reclaim();
  await node.advance(60_000);
  expect(usedBytes(node)).toBeLessThan(before / 10);
  expect(await listReplayCodes(node, accepted)).toEqual(["nonce.used"]);
});

test("nonces in the future are freed by blocking their addresses, which affects nobody else", async () => {
  const node = await createQuotaNode(services, { quotaBytes });
  const { accepted } = await flood(node, "future", Number.MAX_SAFE_INTEGER);
  await node.reclaim();
  expect(await listReplayCodes(node, accepted)).toEqual(["nonce.used"]);
  const before = usedBytes(node);
  await node.reclaim({ blockSigners: true });
  expect(usedBytes(node)).toBeLessThan(before);
  expect(await listReplayCodes(node, accepted)).toEqual(["signer.blocked"]);
  expect((await node.sendSigned(ann, register, registration, 0)).status).toBe(200);
});

test("a registered worker takes and finishes a job during a flood", async () => {
  const clock = service("clock", onChain).command("POST /time", ({ chainTime }) => {
    chainTime.set({ block: 1, hash: "0x00", timestamp: 1_000 });
  });
  const node = await createQuotaNode([...services, clock], { quotaBytes });
  const root = { caller: "root" };
  await node.call("POST /time", undefined, root);
  await node.sendSigned(ann, register, registration);
  await flood(node, "strangers");
  const order = { ...jobDescription, provider: signerAddress(ann) };
  await node.call("POST /api/v1/jobs", node.sign(creator, "POST /api/v1/jobs", order), root);
  const post = async (key: string, path: string, fields = {}) => {
    const response = await node.sendSigned(key, `POST /api/v1/${path}`, fields);
    expect(response).toMatchObject({ status: 200 });
    return response.body;
  };
  await post(ann, "workers/heartbeat");
  await node.advance(1_000);
  await node.advance(0);
  expect((await node.send("GET /api/v1/jobs/j1")).body.status).toBe("assigned");
  const { fence } = await post(ann, "jobs/j1/claim");
  await node.reclaim();
  await flood(node, "more strangers");
  await post(ann, "workers/heartbeat");
  await post(ann, "jobs/j1/log", { fence, offset: 0, text: "x".repeat(16_000) });
  await post(ann, "jobs/j1/complete", {
    fence,
    result: [createCid("b")],
    exitCode: 0,
    output: "x".repeat(60_000),
  });
  expect(await post(creator, "jobs/j1/confirm", { quality: 90 })).toMatchObject({
    status: "confirmed",
  });
});

test("a job's history stays bounded, however many new workers fail it", () => {
  const market = createMarket();
  const id = market.create();
  for (let attempt = 0; attempt < 62; attempt += 1) {
    const key = createKey(attempt);
    market.register(key);
    const { fence } = market.say(key, `POST /api/v1/jobs/${id}/claim`).body;
    market.say(key, `POST /api/v1/jobs/${id}/fail`, { fence, error: "x".repeat(4_096) });
  }
  const rows: readonly object[] = market.get(`/api/v1/jobs/${id}/events`);
  expect(rows).toHaveLength(historyKept.firstRows + historyKept.lastRows);
  expect(rows[0]).toMatchObject({ event: "created" });
  expect(rows.at(-1)).toMatchObject({ attempt: 62, error: "x".repeat(historyKept.errorLength) });
});
