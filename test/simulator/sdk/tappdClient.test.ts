import { createHash, X509Certificate } from "node:crypto";
import type { TappdClient } from "@phala/dstack-sdk";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { replayDigests } from "../replayDigests.ts";
import { tappdClient, transports } from "./clients.ts";

beforeEach(() => {
  vi.spyOn(console, "warn").mockImplementation(() => undefined);
  return () => vi.restoreAllMocks();
});

describe.each(transports)("the legacy client over %s", (transport) => {
  const client = async (): Promise<TappdClient> => (await tappdClient(transport)).client;

  test("the legacy client finds the agent reachable", async () => {
    expect(await (await client()).isReachable()).toBe(true);
  });

  test("the legacy client derives the same key for the same path, with a certificate", async () => {
    const agent = await client();
    const [first, second] = [await agent.deriveKey("/a", "s"), await agent.deriveKey("/a", "s")];

    expect(first.key).toBe(second.key);
    expect(first.key).not.toBe((await agent.deriveKey("/b", "s")).key);
    expect(new X509Certificate(first.certificate_chain[0] ?? "").subject).toBe("CN=s");
  });

  test("the legacy client gets a quote over a hash of the prefix and the data", async () => {
    const { quote } = await (await client()).tdxQuote("hello", "sha256");
    const digest = createHash("sha256").update("app-data:hello").digest("hex");
    expect(quote.slice(1136, 1264)).toBe(digest.padEnd(128, "0"));
  });

  test("the legacy client gets a raw quote over 64 bytes, and pads the data on the left", async () => {
    const { quote } = await (await client()).tdxQuote("hello", "raw");
    expect(quote.slice(1136, 1264)).toBe(Buffer.from("hello").toString("hex").padStart(128, "0"));
  });

  test("the legacy client throws the agent's own error when a quote is rejected", async () => {
    const unknown = "md5" as "sha256";
    await expect((await client()).tdxQuote("x", unknown)).rejects.toThrow("invalid hash algorithm");
  });
});

describe.each(transports)("the legacy client over %s", (transport) => {
  const client = async (): Promise<TappdClient> => (await tappdClient(transport)).client;

  test.each(["sha256", "sha384", "sha512", "sha3-256", "sha3-384", "sha3-512"] as const)(
    "the legacy client gets a quote over the %s of its data",
    async (algorithm) => {
      const { quote } = await (await client()).tdxQuote("hello", algorithm);
      const digest = createHash(algorithm).update("app-data:hello").digest("hex");
      expect(quote.slice(1136, 1264)).toBe(digest.padEnd(128, "0"));
    },
  );

  test.each([
    ["keccak256", "8ed51239a438104e85ca8d86fa87fbc67c21d00b124c0ff7eceee34309f5f362"],
    [
      "keccak384",
      "8c5fbcff05a0470bdfd593a9db68a1b165694bf1a07c7555e8d46750d802e4c5" +
        "24caf153b8874f4d1def46abc50859da",
    ],
    [
      "keccak512",
      "2b7e3f26c05a7787eea41af69ebb04b8d7fa57748974530ee1a430c1b547bee3" +
        "ec73472770c45b11e7420930d7daa295eb77cb5bf96b328a7513d62a99c5070e",
    ],
    // Computed with a Keccak in Python, which was checked against the SHA-3 of hashlib.
  ] as const)(
    "the legacy client gets a quote over the %s of its data",
    async (algorithm, digest) => {
      const { quote } = await (await client()).tdxQuote("hello", algorithm);
      expect(quote.slice(1136, 1264)).toBe(digest.padEnd(128, "0"));
    },
  );

  test("the legacy client gets a `full` event log that gives every register", async () => {
    const { client: agent } = await tappdClient(transport, { eventLog: "full" });
    const { quote, event_log } = await agent.tdxQuote("hello");
    const quoted = [376, 424, 472, 520].map((at) => quote.slice(2 * at, 2 * at + 96));
    expect(replayDigests(event_log)).toEqual(quoted);
  });
});
