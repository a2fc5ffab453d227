import { hexToBytes } from "@noble/hashes/utils.js";
import { expect, test } from "vitest";
import {
  type KeyConfig,
  openRequest,
  readKeyConfig,
  sealRequest,
} from "../../../node/src/sealed/encapsulation.ts";
import { createKeyRing } from "../../../node/src/sealed/keyRing.ts";

const hourMs = 3_600_000;
const memberContext = {
  member: "0x1",
  endpoint: "http://node1.test",
  chain: { chainId: 1, contract: "0x2", confirmations: 1 },
  sign: () => "signed",
  quote: async () => ({ quote: "quoted", eventLog: "[]" }),
};

test("keys rotate every hour, and the previous key stays valid for another hour", async () => {
  let nowMs = 0;
  const ring = createKeyRing(() => nowMs, openRequest);
  const { config } = await ring.statement(memberContext);
  const key = readKeyConfig(hexToBytes(config));
  const open = async () => ring.open((await sealRequest(key, Uint8Array.of(7))).sealed);
  nowMs = hourMs - 1;
  expect((await ring.statement(memberContext)).config).toBe(config);
  nowMs = hourMs;
  const [later, same] = await Promise.all([
    ring.statement(memberContext),
    ring.statement(memberContext),
  ]);
  expect(later.config).not.toBe(config);
  expect(same).toEqual(later);
  expect(await open()).toMatchObject({ request: Uint8Array.of(7) });
  nowMs = 2 * hourMs;
  expect(await open()).toBe("unknown");
});

test("a key is not published without a quote, and a failed quote is retried", async () => {
  const ring = createKeyRing(() => 0, openRequest);
  const quote = () => Promise.reject(new Error("the guest agent is away"));
  await expect(ring.quotedStatement({ ...memberContext, quote })).rejects.toThrow(
    "the guest agent is away",
  );
  expect(await ring.quotedStatement(memberContext)).toMatchObject({
    quote: "quoted",
    signature: "signed",
  });
});

test("a flood of valid requests rotates the key early, and a full key opens nothing, so no replay is forgotten", async () => {
  const ring = createKeyRing(() => 0, openRequest, 2);
  const fetchKey = async () =>
    readKeyConfig(hexToBytes((await ring.statement(memberContext)).config));
  const seal = async (key: KeyConfig) => (await sealRequest(key, Uint8Array.of(7))).sealed;
  const opened = { request: Uint8Array.of(7) };
  const first = await fetchKey();
  const recorded = await seal(first);
  const copies = await Promise.all([ring.open(recorded), ring.open(recorded)]);
  expect(copies).toMatchObject([opened, "repeated"]);

  await ring.open(await seal(first));
  const second = await fetchKey();
  expect(second).not.toEqual(first);
  for (const _ of [3, 4]) expect(await ring.open(await seal(first))).toMatchObject(opened);
  expect(await ring.open(await seal(first))).toBe("unknown");
  expect(await ring.open(recorded)).toBe("unknown");
  expect(await ring.open(await seal(second))).toMatchObject(opened);
});
