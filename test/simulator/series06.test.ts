import { expect, test } from "vitest";
import { platformChecks } from "../../node/src/tee/appraise.ts";
import { readEventLog } from "../../node/src/tee/eventLog.ts";
import { parseQuote } from "../../node/src/tee/quote/quote.ts";
import { productionAgentArgs } from "../../scripts/local/agents.ts";
import { parseCompose } from "../../simulator/src/appCompose.ts";
import { parseCommandLine } from "../../simulator/src/cli.ts";
import type { SimulatorSettings } from "../../simulator/src/simulator.ts";
import { agentVersion, call, field, startSeries06, startTestSimulator } from "./support.ts";

type Event = { readonly event: string; readonly event_payload: string; readonly version?: number };

async function fetchEvidence(compose: object, overrides: Partial<SimulatorSettings> = {}) {
  const reply = await call((await startSeries06(compose, overrides)).socket, "/GetQuote");
  const log = field(reply, "event_log");
  const quote = parseQuote(Buffer.from(field(reply, "quote"), "hex"));
  const failed = platformChecks({ quote, log: readEventLog(log) }).filter(({ ok }) => !ok);
  return { events: JSON.parse(log) as readonly Event[], failed: failed.map(({ name }) => name) };
}

async function fetchKeys(compose: object) {
  const { identity } = await startSeries06(compose, { instanceNames: ["node1", "node2"] });
  const replies = identity.instances.map(({ socket }) => call(socket, "/GetKey", { path: "a" }));
  return (await Promise.all(replies)).map(
    ({ body }) => body as { key: string; signature_chain: readonly string[] },
  );
}

test("the production shape has the agent of 0.6 and slow quotes, and the default has neither", () => {
  expect(parseCommandLine(productionAgentArgs)).toMatchObject({
    agentVersion: { series: "0.6" },
    quoteMs: 300,
  });
  expect(parseCommandLine([])).toMatchObject({ agentVersion: { series: "0.5" }, quoteMs: 0 });
});

test.each([
  ["0.5.11", 200, 400],
  ["0.6.5", 400, 200],
])(
  "the agent of %s responds to EmitEvent with %i, and to GpuInfo with %i",
  async (text, ...codes) => {
    const { socket } = await startTestSimulator({ agentVersion: agentVersion(text) });
    const replies = [
      await call(socket, "/EmitEvent", { event: "a" }),
      await call(socket, "/GpuInfo"),
    ];
    expect(replies.map(({ status }) => status)).toEqual(codes);
  },
);

test.each([undefined, 2])("a log with event_log_version %s replays", async (version) => {
  const { events, failed } = await fetchEvidence({ kms_enabled: true, event_log_version: version });
  expect(failed).toEqual([]);
  expect(events.at(-1)?.version).toBe(version);
  const names = events.map(({ event }) => event);
  expect(names).toEqual(expect.arrayContaining(["acpi-rsdp", "gpu-policy-hash", "os-image-hash"]));
  expect(names).not.toContain("mr-kms");
});

test.each([
  ["0.6.6", []],
  ["0.6.7", [["app-epoch", "00000102"]]],
  ["0.6.9", [["app-epoch", "00000102"]]],
])("the log of %s replays, and has the events %j after the key provider", async (text, added) => {
  const settings = { agentVersion: agentVersion(text), appEpoch: 258 };
  const { events, failed } = await fetchEvidence({ kms_enabled: true }, settings);
  expect(failed).toEqual([]);
  const last = events.slice(events.findIndex(({ event }) => event === "key-provider") + 1);
  expect(last.map(({ event, event_payload }) => [event, event_payload])).toEqual([
    ...added,
    ["storage-fs", "7a6673"],
    ["storage-encrypted", "31"],
    ["system-ready", ""],
  ]);
});

test("the fault wrong-event-log also breaks the log of 0.6", async () => {
  const { failed } = await fetchEvidence({ kms_enabled: true }, { faults: ["wrong-event-log"] });
  expect(failed).toEqual(["event log, RTMR3"]);
});

test("Attest refuses a log of version 2, for which it has no format", async () => {
  const { socket } = await startSeries06({ event_log_version: 2 });
  expect(field(await call(socket, "/Attest"), "error")).toContain("event_log_version 1");
});

test.each([{ kms_enabled: true }, { kms_enabled: false, key_provider: "kms" }])(
  "with %j, all instances share keys that the KMS has signed",
  async (compose) => {
    const [first, second] = await fetchKeys(compose);
    expect(first).toEqual(second);
    expect(first?.signature_chain[1]).toHaveLength(130);
  },
);

test.each([
  [{}, false],
  [{ kms_enabled: true, key_provider: "none" }, false],
  [{ local_key_provider_enabled: true }, true],
  [{ key_provider: "tpm" }, true],
])(
  "with %j, each instance has its own unsigned keys, kept across boots: %s",
  async (compose, isKept) => {
    const [[first, second], [rebooted]] = [await fetchKeys(compose), await fetchKeys(compose)];
    expect(first?.signature_chain[1]).toBe("");
    expect(first?.key).not.toBe(second?.key);
    expect(first?.key === rebooted?.key).toBe(isKept);
  },
);

test.each([
  [{ key_provider: "vault" }, "expected key_provider to be kms, local, tpm, none"],
  [{ event_log_version: 3 }, "expected event_log_version to be 1 or 2"],
  [{ init_script: [1] }, "expected init_script to be text"],
])("the file %j is refused", (compose, message) => {
  expect(() => parseCompose(Buffer.from(JSON.stringify(compose)))).toThrow(message);
});
