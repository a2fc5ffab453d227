/** The contract must accept every endpoint that a node starts with. These tests check both. */
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createContractCalls } from "../../../node/src/chain/contract/calls.ts";
import { createRpcEndpoint, type RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import { revertText } from "../../../node/src/chain/errors.ts";
import { readConfig } from "../../../node/src/config/config.ts";
import { bootKey } from "../../../node/src/consensus/state/ids.ts";
import { type Anvil, startAnvil } from "../../support/anvil.ts";
import { deployMembership } from "../../support/membership.ts";
import { patienceMs } from "../../support/patience.ts";

const wallet = `0x${"11".repeat(20)}`;
const good = { endpoint: "http://10.0.0.1:8080", peerEndpoint: "10.0.0.1:9090" };
let anvil: Anvil;
let contract: string;

beforeAll(async () => {
  anvil = await startAnvil();
  const app = { kmsRoot: `0x${"22".repeat(20)}`, appId: "33".repeat(20), genesisSize: 1 };
  const membership = await deployMembership(anvil, app);
  contract = membership.contract;
  await membership.admit([wallet]);
});
afterAll(() => anvil?.stop());

function nodeAccepts({ endpoint, peerEndpoint }: typeof good): boolean {
  return readConfig({
    RPC_URLS: "http://127.0.0.1:8545",
    CONTRACT_ADDRESS: `0x${"44".repeat(20)}`,
    ENDPOINT: endpoint,
    PEER_ENDPOINT: peerEndpoint,
  }).ok;
}

/** The contract checks endpoints before the key's proof, which is not valid here. */
async function contractAccepts(endpoints: typeof good): Promise<boolean> {
  const bytes = (length: number) => `0x${"01".repeat(length)}`;
  const keys = { derivedPublicKey: bytes(64), appPublicKey: bytes(64) };
  const proof = { ...keys, appSignature: bytes(65), kmsSignature: bytes(65) };
  let refusal = "";
  const calls = createContractCalls(async ({ data }) => {
    const call = { from: wallet, to: contract, data };
    const simulation = createRpcEndpoint(anvil.url, 0, patienceMs).call("eth_call", [
      call,
      "latest",
    ]);
    refusal = await simulation.then(
      () => "none",
      (error) => revertText((error as RpcRefusal).revertData ?? ""),
    );
  }, proof);
  const boot = { instanceId: bytes(20), bootKey: bootKey(bytes(32)), quoteHash: bytes(32) };
  await calls.register(1n, { ...boot, ...endpoints });
  expect(refusal).toMatch(/^(?:InvalidEndpoint|KeyNotCallers)/);
  return !refusal.startsWith("InvalidEndpoint");
}

test.each([
  ["http://node1:8081", true],
  ["https://a-1.b.example", true],
  ["http://127.0.0.1:8081", true],
  ["http://[::1]:8081", false],
  ["http://cluster_node_1:8081", false],
  [`http://${"a".repeat(250)}`, false],
])(
  "the node and the contract both accept or both refuse ENDPOINT=%s (accepted: %s)",
  async (endpoint, isAccepted) => {
    expect([
      nodeAccepts({ ...good, endpoint }),
      await contractAccepts({ ...good, endpoint }),
    ]).toEqual([isAccepted, isAccepted]);
  },
);

test("the node and the contract accept the same endpoints", async () => {
  const host = fc.string({ unit: fc.constantFrom(..."aZ0.-_~:[]%@é\\"), maxLength: 12 });
  const texts = fc.oneof(host, host, fc.stringMatching(/^[a-z0-9.-]{1,260}$/));
  await fc.assert(
    fc.property(texts, async (text) => {
      const { origin } = URL.parse(`https://${text}`) ?? {};
      if (origin !== undefined) {
        const endpoints = { ...good, endpoint: origin };
        expect(nodeAccepts(endpoints)).toBe(await contractAccepts(endpoints));
      }
      const peer = { ...good, peerEndpoint: `${text}:1` };
      if (nodeAccepts(peer)) expect(await contractAccepts(peer)).toBe(true);
    }),
    { numRuns: 200 },
  );
});
