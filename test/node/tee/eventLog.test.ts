import { createHash } from "node:crypto";
import { expect, test } from "vitest";
import { readEventLog } from "../../../node/src/tee/eventLog.ts";

type Entry = {
  imr: number;
  event_type: number;
  digest: string;
  event: string;
  event_payload: string;
  version?: number;
};

const runtime = (event: string, event_payload = "", digest = ""): Entry => ({
  imr: 3,
  event_type: 0x08000001,
  digest,
  event,
  event_payload,
});
const boot = (imr: number, digest: string): Entry => ({
  imr,
  event_type: 1,
  digest,
  event: "",
  event_payload: "",
});
const read = (entries: readonly Entry[]) => readEventLog(JSON.stringify(entries));

const sha384 = (...parts: readonly (string | Buffer)[]) => {
  const hash = createHash("sha384");
  for (const part of parts) hash.update(part);
  return hash.digest();
};
const eventDigest = (name: string, payload: string) =>
  sha384(Buffer.from("01000008", "hex"), `:${name}:`, Buffer.from(payload, "hex"));
const extendRegister = (...digests: readonly Buffer[]) =>
  digests.reduce((register, digest) => sha384(register, digest), Buffer.alloc(48)).toString("hex");

const appId = "a9".repeat(20);
const composeHash = "c5".repeat(32);

test("digests of run-time events are computed from name and payload", () => {
  const { rtmrs, wrongDigest } = read([runtime("app-id", appId), runtime("system-ready")]);
  expect(rtmrs[3]).toBe(
    extendRegister(eventDigest("app-id", appId), eventDigest("system-ready", "")),
  );
  expect(rtmrs[0]).toBe("00".repeat(48));
  expect(wrongDigest).toBeNull();
});

test("a run-time event's own digest is not used, and is reported if it is wrong", () => {
  const right = eventDigest("app-id", appId).toString("hex");
  const lie = "1e".repeat(48);
  expect(read([runtime("app-id", appId, right)]).wrongDigest).toBeNull();
  const { rtmrs, wrongDigest } = read([runtime("app-id", appId, lie)]);
  expect(rtmrs[3]).toBe(extendRegister(eventDigest("app-id", appId)));
  expect(wrongDigest).toEqual({ event: "app-id", expected: right, actual: lie });
});

test("boot events extend their own registers by the given digests, padded with zeros on the right", () => {
  const short = "ab".repeat(32);
  const { rtmrs } = read([boot(0, short), boot(1, "cd".repeat(48))]);
  expect(rtmrs[0]).toBe(extendRegister(Buffer.from(short.padEnd(96, "0"), "hex")));
  expect(rtmrs[1]).toBe(extendRegister(Buffer.from("cd".repeat(48), "hex")));
  expect(rtmrs[3]).toBe("00".repeat(48));
});

test("version 2 events are hashed as JSON with sorted keys", () => {
  const event = { ...runtime("app-id", appId), version: 2 };
  const text = `{"name":"app-id","payload":"${appId}","type":134217729}`;
  expect(read([event]).rtmrs[3]).toBe(extendRegister(sha384(text)));
});

test("only the first event of each name is used", () => {
  const { facts } = read([
    runtime("compose-hash", composeHash),
    runtime("compose-hash", "ff".repeat(32)),
    runtime("system-ready"),
  ]);
  expect(facts.composeHash).toBe(composeHash);
});

test("events after system-ready do not identify the application", () => {
  const { facts } = read([
    runtime("system-ready"),
    runtime("app-id", appId),
    runtime("compose-hash", composeHash),
    runtime("os-image-hash", composeHash),
  ]);
  expect(facts).toMatchObject({ appId: null, composeHash: null, osImageHash: null });
});

test("an event log with a renamed event does not replay to the same register value", () => {
  const guests = [runtime("compose-hash", "0d".repeat(32)), runtime("system-ready")];
  // The application itself calls EmitEvent.
  const emitted = runtime("compose-hash", composeHash);
  const masked = guests.map(({ event, event_payload }) => ({
    ...runtime("", "", eventDigest(event, event_payload).toString("hex")),
    event_type: 0,
  }));
  const log = read([...masked, emitted]);
  expect(log.rtmrs[3]).not.toBe(read([...guests, emitted]).rtmrs[3]);
  expect(log.wrongDigest).not.toBeNull();
});

test("events in boot registers, or of other types, do not identify the application", () => {
  const inBoot = { ...runtime("app-id", appId), imr: 2 };
  const otherType = { ...runtime("app-id", appId, "ab".repeat(48)), event_type: 5 };
  expect(read([inBoot, otherType]).facts.appId).toBeNull();
});

test("an event whose payload has the wrong length is ignored, and so are later events with the same name", () => {
  const { facts } = read([runtime("app-id", "aa"), runtime("app-id", appId)]);
  expect(facts.appId).toBeNull();
});

test("all identity fields of a boot are read from the event log", () => {
  const instanceId = "1d".repeat(20);
  const keyProvider = '{"name":"kms","id":"30"}';
  expect(
    read([
      runtime("system-preparing"),
      runtime("app-id", appId),
      runtime("compose-hash", composeHash),
      runtime("instance-id", instanceId),
      runtime("os-image-hash", "05".repeat(32)),
      runtime("key-provider", Buffer.from(keyProvider).toString("hex")),
      runtime("system-ready"),
    ]).facts,
  ).toEqual({ appId, composeHash, instanceId, osImageHash: "05".repeat(32), keyProvider });
});

test.each([
  ["nothing", "", "not JSON"],
  ["an object", "{}", "the top"],
  ["a fifth register", JSON.stringify([{ ...runtime("a"), imr: 4 }]), "0.imr"],
  ["a payload that is not hex", JSON.stringify([runtime("a", "zz")]), "0.event_payload"],
  ["half a byte", JSON.stringify([runtime("a", "abc")]), "0.event_payload"],
  ["too long a digest", JSON.stringify([runtime("a", "", "ab".repeat(49))]), "0.digest"],
  ["too many events", JSON.stringify(Array.from({ length: 4_097 }, () => runtime("a"))), "the top"],
])("%s is refused, and the error says where", (_, text, position) => {
  expect(() => readEventLog(text)).toThrow(position);
});

test("a colon in a name cannot hide a boot event, but an app's own event may have one", () => {
  const toHex = (text: string) => Buffer.from(text).toString("hex");
  const shifted = runtime('key-provider:{"name"', toHex('"kms"}'));
  expect(eventDigest(shifted.event, shifted.event_payload)).toEqual(
    eventDigest("key-provider", toHex('{"name":"kms"}')),
  );
  expect(() => read([shifted, runtime("system-ready")])).toThrow("a colon in its name");
  const log = [runtime("app-id", appId), runtime("system-ready"), runtime("app:started")];
  expect(read(log).facts.appId).toBe(appId);
});
