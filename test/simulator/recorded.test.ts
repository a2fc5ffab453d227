/**
 * Compares the simulator with responses of dstack's own guest agent of 0.6, and verifies the evidence in them. They are not
 * part of this project: `DSTACK_RECORDED` names the folder that has them in `real-guest/recorded`.
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { platformChecks } from "../../node/src/tee/appraise.ts";
import { readEventLog } from "../../node/src/tee/eventLog.ts";
import { keyChecks, proveKey } from "../../node/src/tee/keyProof.ts";
import { verifyChainOfTrust } from "../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../node/src/tee/quote/intelRoot.ts";
import { parseQuote } from "../../node/src/tee/quote/quote.ts";
import type { EventLogEntry } from "../../simulator/src/measurement/eventLog.ts";
import { call, field, startSeries06 } from "./support.ts";

const { DSTACK_RECORDED: folder } = process.env;

const readText = (name: string) =>
  readFileSync(join(folder ?? "", "real-guest/recorded", name), "utf8");
const read = (name: string) => JSON.parse(readText(`${name}.json`));
const toBytes = (hex: string) => Buffer.from(hex, "hex");

/** The fields and their types, also inside JSON text. Lists are compared by other tests. */
function toShape(value: unknown): unknown {
  if (typeof value === "string" && value.startsWith("{")) return toShape(JSON.parse(value));
  if (Array.isArray(value)) return "list";
  if (typeof value !== "object" || value === null) return value === "" ? "empty" : typeof value;
  return Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, toShape(inner)]));
}

/** The recorded guest is a build from before 0.6.0, which does not measure `storage-encrypted` yet. */
const isRecordedKind = ({ event }: EventLogEntry) => event !== "storage-encrypted";

/** The named events, with the lengths of their texts. The number of the others depends on the firmware. */
function describeLog(log: readonly EventLogEntry[]) {
  return log
    .filter(({ event, event_payload }) => event !== "" || event_payload !== "")
    .filter(isRecordedKind)
    .map(({ digest, event_payload, preimage, ...rest }) => ({
      ...rest,
      lengths: [digest.length, event_payload.length, preimage?.length],
    }));
}

/** Boots the file that the real agent has measured, under the same app id. */
function startLikeRecorded() {
  const { tcb_info, app_id } = read("Info");
  const appCompose = Buffer.from(JSON.parse(tcb_info).app_compose);
  return startSeries06({}, { appCompose, appId: toBytes(app_id) });
}

describe.skipIf(folder === undefined)("the simulator, beside dstack's agent", () => {
  test("Info has the same fields, identity and events", async () => {
    const [real, own] = [read("Info"), await call((await startLikeRecorded()).socket, "/Info")];
    expect(toShape(own.body)).toEqual(toShape(real));
    const same = [
      "app_id",
      "app_name",
      "compose_hash",
      "device_id",
      "cloud_vendor",
      "cloud_product",
    ];
    for (const name of same) expect(field(own, name), name).toBe(real[name]);
    expect(describeLog(JSON.parse(field(own, "tcb_info")).event_log)).toEqual(
      describeLog(JSON.parse(real.tcb_info).event_log),
    );
  });

  test("GetQuote has the same fields, report data and events", async () => {
    const { socket } = await startLikeRecorded();
    const real = read("GetQuote");
    const own = await call(socket, "/GetQuote", { report_data: "68656c6c6f" });
    expect(toShape(own.body)).toEqual(toShape(real));
    expect(field(own, "report_data")).toBe(real.report_data);
    const [ownLog, realLog] = [JSON.parse(field(own, "event_log")), JSON.parse(real.event_log)];
    expect(describeLog(ownLog)).toEqual(describeLog(realLog));
    const isFromFile = ({ event }: EventLogEntry) => /^(app-id|compose-hash|gpu-)/.test(event);
    expect(ownLog.filter(isFromFile)).toEqual(realLog.filter(isFromFile));
  });

  test("a log of version 2, with two init scripts and no KMS, has the same events", async () => {
    const compose = { key_provider: "none", event_log_version: 2, init_script: ["true", "false"] };
    const own = await call((await startSeries06(compose)).socket, "/GetQuote");
    const ownLog = JSON.parse(field(own, "event_log"));
    // The app has emitted the last event after its boot.
    const realLog = JSON.parse(read("GetQuote-event-log-2").event_log).slice(0, -1);
    expect(describeLog(ownLog)).toEqual(describeLog(realLog));
    expect(ownLog.filter(isRecordedKind).slice(-4)).toEqual(realLog.slice(-4));
  });

  test.each([
    ["GetKey", "kms"],
    ["GetKey-without-kms", "none"],
  ])("%s has a key and signatures of the same lengths", async (name, key_provider) => {
    const own = await call((await startSeries06({ key_provider })).socket, "/GetKey");
    const mask = (text: string) => text.replace(/[0-9a-f]/g, "0");
    expect(mask(own.text)).toBe(mask(JSON.stringify(read(name))));
  });
});

describe.skipIf(folder === undefined)("the verifier, with evidence from dstack's programs", () => {
  test.each(["GetQuote", "GetQuote-event-log-2"])("replays the log of %s", (name) => {
    const { quote, event_log } = read(name);
    const checks = platformChecks({
      quote: parseQuote(toBytes(quote)),
      log: readEventLog(event_log),
    });
    expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  });

  test("traces the agent's key and the member's wallet to the KMS root", () => {
    const [{ kmsRoot }, { keyProof, wallet }, key] = ["facts", "attestation", "GetKey"].map(read);
    const { instance_id: instanceId, app_id: appId } = read("Info");
    const derived = { key: toBytes(key.key), signatureChain: key.signature_chain.map(toBytes) };
    expect(proveKey(derived, `cluster-node:${instanceId}`, appId).kmsRoot).toBe(kmsRoot);
    const checks = keyChecks(keyProof, { wallet, instanceId, appId, kmsRoot });
    expect(checks.filter(({ ok }) => !ok)).toEqual([]);
  });

  test("accepts the quote under the mock's root, and refuses it under Intel's", async () => {
    const { quote, collateral } = read("attestation");
    const verify = (root: string) =>
      verifyChainOfTrust({ quote, collateral, root, atMs: read("facts").recordedAtMs });
    expect(await verify(readText("mock-root.pem"))).toMatchObject({ tcbStatus: "UpToDate" });
    await expect(verify(intelRoot)).rejects.toMatchObject({ fault: { code: "quote.rejected" } });
  });
});
