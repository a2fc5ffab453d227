/** A member's own host, which controls what its node reads of the contract and of Intel's collateral. */
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { falsifyResult } from "../../../scripts/local/network/lies.ts";
import type { Lie } from "../../../scripts/local/network/rpcProxy.ts";
import { isHealthy } from "../../../scripts/local/node.ts";
import { getJson, increment } from "../../support/clients.ts";
import type { Arena } from "./kit/arena.ts";
import type { Serve } from "./kit/falsePccs.ts";
import { patience } from "./kit/patience.ts";

type Row = { readonly attestation?: string };

const unknownAddress = `0x${"0d".repeat(20)}` as const;

/** According to each lie, the other members are not valid. */
const lies: readonly (readonly [check: string, lie: Lie])[] = [
  ["KMS root", falsifyResult("kmsRoot", () => unknownAddress)],
  ["app id", falsifyResult("appId", () => unknownAddress)],
  ["compose hash", falsifyResult("allowedComposeHashes", () => false)],
];

export async function leaderRejectsAllPeers(arena: Arena): Promise<void> {
  for (const [check, lie] of lies) {
    const leader = await arena.leader();
    const [other] = await arena.followers();
    const witness = await arena.witness(leader);
    const { chain } = arena.hostOf(leader);
    onTestFinished(() => chain.tell());
    chain.tell(lie);
    await arena.chain.ask("evm_mine");
    await witness.logged(({ msg, fault }) => /refuses a boot/.test(msg) && fault?.check === check);

    const leading = async () => (await arena.status(other)).leader?.endpoint ?? arena.url(leader);
    await expect.poll(leading, patience).not.toBe(arena.url(leader));
    const writes = () =>
      increment(arena.url(other)).then(
        () => true,
        () => false,
      );
    await expect.poll(writes, patience).toBe(true);
    expect((await arena.chain.reader.membership()).members).toHaveLength(3);

    chain.tell();
    await arena.chain.ask("evm_mine");
    await arena.cluster.waitUntilServing(60_000);
    // It would not log another reason for members that it still refuses.
    const refused = async () =>
      (await getJson<readonly Row[]>(`${arena.url(leader)}/members`)).filter(
        ({ attestation }) => attestation === "refused",
      );
    await expect.poll(refused, patience).toEqual([]);
  }
  await arena.recovers();
}

export async function slowToParseRpcResponses(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const leader = await arena.leader();
  const { chain } = arena.hostOf(leader);
  onTestFinished(() => chain.tell());
  const brackets = `{"result":[${"{},".repeat(5_000_000)}0]}`;
  let responseCount = 0;
  chain.tell(() => {
    responseCount += 1;
    return brackets;
  });
  await expect.poll(() => responseCount, patience).toBeGreaterThan(3);
  await arena.goesOn(mandate);
}

export async function brokenPccs(arena: Arena): Promise<void> {
  const mandate = await arena.mandate();
  const leader = await arena.leader();
  const [member] = await arena.followers();
  const { pccs } = arena.hostOf(member);
  onTestFinished(() => pccs.serve());
  let sent = 0;
  async function* endless(): AsyncGenerator<Uint8Array> {
    for (;;) {
      sent += 65_536;
      yield new Uint8Array(65_536);
    }
  }
  const protocol = { connection: "upgrade", upgrade: "other" };
  const brokenHandlers: readonly Serve[] = [
    async () => ({ status: 101, headers: protocol, body: [] }),
    async () => ({ status: 200, headers: {}, body: endless() }),
    async (_, truth) => ({ ...(await truth()), body: [Buffer.from("<html>It works!</html>")] }),
    () => new Promise(() => undefined),
  ];

  await arena.cluster.kill(member, "SIGKILL");
  // The node would be satisfied with its cached collateral, so remove it.
  await rm(join(arena.cluster.nodes[member]?.dataDir ?? "", "collateral"), { recursive: true });
  for (const [at, serve] of brokenHandlers.entries()) {
    pccs.serve(serve);
    const requestsBefore = pccs.asked();
    if (at === 0) await arena.cluster.restart(member);
    await expect.poll(() => pccs.asked(), patience).toBeGreaterThan(requestsBefore);
    await increment(arena.url(leader));
    expect(await isHealthy(arena.url(member))).toBe(false);
  }
  // Covers the bytes that it read from three endless responses, and those in socket buffers.
  expect(sent).toBeLessThan(64 * 1024 * 1024);
  pccs.serve();
  await arena.cluster.waitUntilServing(60_000);
  await arena.goesOn(mandate);
}
