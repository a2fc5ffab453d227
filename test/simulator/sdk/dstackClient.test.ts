import { createHash, createPublicKey, X509Certificate } from "node:crypto";
import { secp256k1 } from "@noble/curves/secp256k1.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { DstackClientV0, getComposeHash, TappdClient } from "@phala/dstack-sdk";
import { concat, type Hex, keccak256, recoverAddress, recoverPublicKey, stringToBytes } from "viem";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { replayDigests } from "../replayDigests.ts";
import { appId, startTestSimulator } from "../support.ts";
import { dstackClient, transports } from "./clients.ts";

beforeEach(() => {
  vi.spyOn(console, "warn").mockImplementation(() => undefined);
  return () => vi.restoreAllMocks();
});

describe.each(transports)("the published client over %s", (transport) => {
  const client = async (): Promise<DstackClientV0> => (await dstackClient(transport)).client;

  test("the dstack SDK reads the agent's version", async () => {
    expect(await (await client()).version()).toMatchObject({ version: "0.5.8" });
  });

  test("the dstack SDK finds the agent reachable within its 500 ms timeout", async () => {
    expect(await (await client()).isReachable()).toBe(true);
  });

  test("the dstack SDK gets a key and its chain of two signatures", async () => {
    const { key, signature_chain } = await (await client()).getKey("wallet/0", "wallet");

    expect(Buffer.from(key).toString("hex")).toBe(
      "f4227b6e94db6e9e5e15a57486175c4a78185b656624f3806bc44d61bc2ac43e",
    );
    expect(signature_chain.map((signature) => signature.length)).toEqual([65, 65]);
  });

  test("the dstack SDK gets an ed25519 key with the same bytes as the default key", async () => {
    const agent = await client();
    const { key } = await agent.getKey("wallet/0", "wallet", "ed25519");
    expect(key).toEqual((await agent.getKey("wallet/0")).key);
  });
});

describe.each(transports)("the published client over %s", (transport) => {
  const client = async (): Promise<DstackClientV0> => (await dstackClient(transport)).client;

  test("the dstack SDK gets a quote over its data, and an event log whose firmware events match the quote when replayed", async () => {
    const agent = await client();
    const response = await agent.getQuote("hello");
    const info = await agent.info();

    expect(response.report_data).toBe(Buffer.from("hello").toString("hex").padEnd(128, "0"));
    expect(response.quote.slice(1136, 1264)).toBe(response.report_data);
    const { rtmr0, rtmr1, rtmr2 } = info.tcb_info;
    expect(replayDigests(response.event_log).slice(0, 3)).toEqual([rtmr0, rtmr1, rtmr2]);
  });

  test("the dstack SDK gets a version 0 attestation of a trust domain", async () => {
    const { attestation } = await (await client()).attest(Buffer.alloc(64, 7));
    expect(attestation.slice(0, 4)).toBe("0000");
  });

  test("the dstack SDK gets consistent data from Info", async () => {
    const info = await (await client()).info();

    expect(info.app_id).toBe(appId.toString("hex"));
    expect(info.app_name).toBe("dstack-cluster");
    const composeHash = createHash("sha256").update(info.tcb_info.app_compose).digest("hex");
    expect(composeHash).toBe(info.compose_hash);
    expect(info.tcb_info.compose_hash).toBe(info.compose_hash);
    expect(info.tcb_info.mr_aggregated).toBe(info.mr_aggregated);
    expect(JSON.parse(info.vm_config ?? "")).toMatchObject({ os_image_hash: info.os_image_hash });
    expect(JSON.parse(info.key_provider_info)).toMatchObject({ name: "kms" });
    expect(new X509Certificate(info.app_cert).subject).toBe("CN=demo");
  });

  test("the dstack SDK emits an event that changes only RTMR3", async () => {
    const agent = await client();
    const before = (await agent.info()).tcb_info;
    await agent.emitEvent("greeting", "hello");
    const after = (await agent.info()).tcb_info;

    expect(after.rtmr3).not.toBe(before.rtmr3);
    expect(after.rtmr2).toBe(before.rtmr2);
    expect(after.event_log.at(-1)).toMatchObject({
      event: "greeting",
      event_payload: "68656c6c6f",
    });
  });
});

describe.each(transports)("the published client over %s", (transport) => {
  const client = async (): Promise<DstackClientV0> => (await dstackClient(transport)).client;

  test.each(["ed25519", "secp256k1", "secp256k1_prehashed"])(
    "the dstack SDK signs and verifies with %s",
    async (algorithm) => {
      const agent = await client();
      const data = Buffer.alloc(32, 1);
      const other = Buffer.alloc(32, 2);
      const { signature, signature_chain, public_key } = await agent.sign(algorithm, data);

      expect(signature_chain).toHaveLength(3);
      expect(signature_chain[0]).toEqual(signature);
      expect((await agent.verify(algorithm, data, signature, public_key)).valid).toBe(true);
      expect((await agent.verify(algorithm, other, signature, public_key)).valid).toBe(false);
    },
  );

  test("the dstack SDK gets a TLS key with a chain of three certificates", async () => {
    const response = await (await client()).getTlsKey({
      subject: "node",
      altNames: ["node.example", "127.0.0.1"],
      usageRaTls: true,
      usageClientAuth: true,
      notBefore: 1_700_000_000,
      notAfter: 1_800_000_000,
      withAppInfo: true,
    });
    const [leaf, authority, root] = response.certificate_chain.map(
      (pem) => new X509Certificate(pem),
    );

    expect(leaf?.subject).toBe("CN=node");
    expect(leaf?.checkIssued(authority as X509Certificate)).toBe(true);
    expect(authority?.checkIssued(root as X509Certificate)).toBe(true);
    expect(leaf?.validToDate.getTime()).toBe(1_800_000_000_000);
    expect(createPublicKey(response.key).equals(leaf?.publicKey as never)).toBe(true);
    expect(response.asUint8Array()).toHaveLength(138);
  });

  test("the dstack SDK reports an unsupported signature algorithm as an error", async () => {
    const agent = await client();
    await expect(agent.sign("rsa", "x")).rejects.toThrow("Unsupported algorithm");
    await expect(agent.verify("rsa", "x", "x", "x")).rejects.toThrow("Unsupported algorithm");
  });
});

describe.each(transports)("the published client over %s", (transport) => {
  const client = async (): Promise<DstackClientV0> => (await dstackClient(transport)).client;

  test("the dstack SDK's legacy tdxQuote method gets quotes over raw data only", async () => {
    const agent = await client();
    const data = Buffer.alloc(64, 7);
    expect((await agent.tdxQuote(data, "raw")).quote).toBe((await agent.getQuote(data)).quote);
    await expect(agent.tdxQuote(data, "sha256")).rejects.toThrow("only supports raw");
    await expect(agent.deriveKey("/a")).rejects.toThrow("deprecated");
  });

  test.each([
    ["text", "hello"],
    ["a Buffer", Buffer.from("hello")],
    ["bytes", new TextEncoder().encode("hello")],
  ])("the dstack SDK gets the same quote for data given as %s", async (_kind, data) => {
    const { report_data } = await (await client()).getQuote(data);
    expect(report_data).toBe("68656c6c6f".padEnd(128, "0"));
  });

  test("the dstack SDK gets a TLS key for server authentication only, by default", async () => {
    const { key, certificate_chain, asUint8Array } = await (await client()).getTlsKey();
    const leaf = new X509Certificate(certificate_chain[0] ?? "");

    expect(leaf.keyUsage).toEqual(["1.3.6.1.5.5.7.3.1"]);
    expect(createPublicKey(key).equals(leaf.publicKey as never)).toBe(true);
    expect(asUint8Array(32)).toHaveLength(32);
  });

  test("the dstack SDK gets a key whose two signatures lead to the simulator's KMS root", async () => {
    const { client: agent, simulator } = await dstackClient(transport);
    const { key, signature_chain } = await agent.getKey("wallet/0", "wallet");
    const [appSignature = "0x", rootSignature = "0x"] = signature_chain.map(ethereumSignature);

    const derived = bytesToHex(secp256k1.getPublicKey(key, true));
    const statement = keccak256(stringToBytes(`wallet:${derived}`));
    const app = (await recoverPublicKey({ hash: statement, signature: appSignature })).slice(2);
    const compressed = secp256k1.Point.fromHex(app).toBytes(true);
    const issued = concat([stringToBytes("dstack-kms-issued:"), appId, compressed]);
    const root = await recoverAddress({ hash: keccak256(issued), signature: rootSignature });
    expect(root).toBe(simulator.identity.kmsRoot);
  });
});

test("the SDK's clients have no methods other than those tested here", () => {
  const listMethods = (prototype: object): string[] => Object.getOwnPropertyNames(prototype).sort();
  expect(listMethods(DstackClientV0.prototype)).toEqual([
    "attest",
    "constructor",
    "deriveKey",
    "emitEvent",
    "ensureAlgorithmSupported",
    "ensureDstackRoute",
    "ensureTlsKeyOptionsSupported",
    "getKey",
    "getQuote",
    "getTlsKey",
    "info",
    "isReachable",
    "request",
    "sign",
    "tdxQuote",
    "verify",
    "version",
  ]);
  expect(listMethods(TappdClient.prototype)).toEqual([
    "constructor",
    "deriveKey",
    "ensureDstackRoute",
    "isReachable",
    "tdxQuote",
  ]);
});

test("the SDK's clients find the agents through their environment variables", async () => {
  const { socket, tappdSocket } = await startTestSimulator();
  vi.stubEnv("DSTACK_SIMULATOR_ENDPOINT", socket);
  vi.stubEnv("TAPPD_SIMULATOR_ENDPOINT", tappdSocket);
  const reached = await Promise.all([
    new DstackClientV0().isReachable(),
    new TappdClient().isReachable(),
  ]);
  vi.unstubAllEnvs();
  expect(reached).toEqual([true, true]);
});

test("the SDK and the agent agree on the compose hash of a file that the SDK would write", async () => {
  const compose = { runner: "docker-compose", name: "app", manifest_version: 2 };
  const sorted = JSON.stringify({ manifest_version: 2, name: "app", runner: "docker-compose" });
  const { socket } = await startTestSimulator({ appCompose: Buffer.from(sorted) });
  const spaced = await startTestSimulator({ appCompose: Buffer.from(`${sorted}\n`) });

  expect((await new DstackClientV0(socket).info()).compose_hash).toBe(getComposeHash(compose));
  const { compose_hash } = await new DstackClientV0(spaced.socket).info();
  expect(compose_hash).not.toBe(getComposeHash(compose));
});

/** The agent's recovery byte is 0 or 1, but Ethereum's is 27 or 28. */
function ethereumSignature(signature: Uint8Array): Hex {
  const recovery = 27 + (signature[64] ?? 0);
  return `0x${bytesToHex(signature.subarray(0, 64))}${recovery.toString(16)}`;
}
