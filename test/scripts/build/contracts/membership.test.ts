import { keccak_256 } from "@noble/hashes/sha3.js";
import { utf8ToBytes } from "@noble/hashes/utils.js";
import {
  type Address,
  concatHex,
  createTestClient,
  getContract,
  type Hex,
  http,
  keccak256,
  publicActions,
  toBytes,
  toHex,
  walletActions,
} from "viem";
import { type PrivateKeyAccount, privateKeyToAccount } from "viem/accounts";
import { foundry } from "viem/chains";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { membershipAbi } from "../../../../node/src/chain/abi/membership.abi.ts";
import {
  createSubtreeLookup,
  emptyFrontier,
  extend,
  inclusionPath,
  rootOf,
} from "../../../../node/src/consensus/checkpoints/merkle.ts";
import { type Entry, makeEntry } from "../../../../node/src/consensus/state/entry.ts";
import { noHash, term } from "../../../../node/src/consensus/state/ids.ts";
import type { Proof } from "../../../../node/src/runtime/proofs/proof.ts";
import { counterKey } from "../../../../node/src/stateMachine/counterKey.ts";
import { sha256Chain, sha256Tree } from "../../../../node/src/storage/digest.ts";
import { membershipBytecode } from "../../../../scripts/contracts/membership.bytecode.ts";
import {
  receiptVerifierAbi,
  receiptVerifierBytecode,
} from "../../../../scripts/contracts/receiptVerifier.ts";
import { optional } from "../../../../scripts/optionalSystems.ts";
import { type Anvil, startAnvil } from "../../../support/anvil.ts";
import { sampleProof as stateProofOf } from "../../verify/receipts/samples.ts";
import { buildKeyProof, signedTypes } from "./signing.ts";

const kmsKey = keccak_256(utf8ToBytes("kms"));
const appKey = keccak_256(utf8ToBytes("app"));
const nodes = ["one", "two", "three"].map((name) => privateKeyToAccount(keccak256(toHex(name))));
const owner = privateKeyToAccount(keccak256(toHex("owner")));

let anvil: Anvil;
let chain: ReturnType<typeof connect>;
let contract: ReturnType<typeof contractAt>;

beforeAll(async () => {
  anvil = await startAnvil();
  chain = connect(anvil.url);
  for (const { address } of [owner, ...nodes]) {
    await chain.setBalance({ address, value: 10n ** 18n });
  }
});

afterAll(() => anvil?.stop());

test("the committed bytecode deploys under a chain's ordinary limits", async () => {
  const configuration = {
    name: "Nodes",
    symbol: "NODE",
    owner: owner.address,
    kmsRoot: deriveAddress(kmsKey),
    genesisSize: 3,
    maxMembers: 256,
  };
  const hash = await chain.deployContract({
    abi: membershipAbi,
    bytecode: membershipBytecode,
    args: [configuration],
    account: owner,
  });
  const receipt = await chain.waitForTransactionReceipt({ hash });
  expect(receipt.status).toBe("success");
  if (!receipt.contractAddress) throw new Error("expected the receipt to name the contract");
  contract = contractAt(receipt.contractAddress);
});

test("nodes register with proofs as dstack emits them, and mandate 1 begins", async () => {
  for (const [i, node] of nodes.entries()) {
    await expectSuccess(
      contract.write.mintNodeAccess([node.address, `node${i + 1}`], { account: owner }),
    );
    const tokenId = BigInt(i + 1);
    expect(await contract.read.tokenFor([node.address])).toBe(tokenId);
    const instanceId = toHex(keccak_256(utf8ToBytes(`instance ${i}`)).slice(0, 20));
    const record = {
      instanceId,
      bootKey: keccak256(toHex(`boot ${i}`)),
      quoteHash: keccak256(toHex(`quote ${i}`)),
      endpoint: `http://127.0.0.1:808${i + 1}`,
      peerEndpoint: `127.0.0.1:908${i + 1}`,
    };
    const proof = buildKeyProof({
      kmsKey,
      appKey,
      appId: toBytes(contract.address),
      instanceId: toBytes(instanceId),
      nodePublicKey: toBytes(node.publicKey),
    });
    await expectSuccess(contract.write.register([tokenId, record, proof], { account: node }));
  }
  expect(await contract.read.cluster()).toMatchObject({
    mandate: 1n,
    leader: 0,
    coldMandate: 0n,
    members: nodes.map(({ address }, slot) => ({ slot, wallet: address, revoked: false })),
  });
});

test("two of three members end the mandate with signatures that anyone can submit", async () => {
  const [{ address: leader }] = nodes as [PrivateKeyAccount];
  const message = { mandate: 1n, leader, successor: 2, deadline: 2n ** 64n - 1n };
  const typedData = {
    domain: domain(),
    types: signedTypes,
    primaryType: "NoConfidence",
    message,
  } as const;
  const signatures = await Promise.all(nodes.slice(1).map((node) => node.signTypedData(typedData)));
  const certificate = concatHex(signatures);
  const { mandate, successor, deadline } = message;
  await expectSuccess(
    contract.write.submitNoConfidence([mandate, successor, deadline, 0b110n, certificate], {
      account: owner,
    }),
  );
  expect(await contract.read.cluster()).toMatchObject({ mandate: 2n, leader: 2 });
});

/** The bytecode of earlier releases is kept with the optional systems, whose job books use it. */
const releasedVerifiers = (optional.builds?.releasedBuilds() ?? [])
  .slice(1, 2)
  .map(({ bytecode: { receiptVerifier = "0x" } }) => ["0.2.0", receiptVerifier] as const);

test.each<readonly [string, Hex]>([
  ["this release", receiptVerifierBytecode],
  ...releasedVerifiers,
])(
  "the receipt verifier of %s accepts entries and keys under a checkpoint that a quorum signed",
  async (_release, bytecode) => {
    const id = await chain.snapshot();
    onTestFinished(() => chain.revert({ id }));
    const verifier = await deployVerifier(bytecode);
    const entries = buildLog(["first", "second", "third", "fourth", "fifth"]);
    const hashes = entries.map((entry) => entry.hash);
    const logRoot = rootOf(extend(emptyFrontier, hashes, sha256Tree), sha256Tree);
    const [value, absence] = [await stateProofOf(counterKey), await stateProofOf("none")];
    const { stateHash } = value.checkpoint;
    const [beginning] = (await contract.read.cluster()).beginnings as readonly [Hex];
    const checkpoint = { beginning, index: 5n, logRoot: `0x${logRoot}`, stateHash } as const;
    const typedData = {
      domain: domain(),
      types: signedTypes,
      primaryType: "Checkpoint",
      message: checkpoint,
    } as const;
    const signatures = await Promise.all(
      nodes.slice(0, 2).map((node) => node.signTypedData(typedData)),
    );
    const certificate = [0b011n, concatHex(signatures)] as const;

    const hashAt = (index: number) => hashes[index - 1] ?? noHash;
    const subtrees = createSubtreeLookup(emptyFrontier, hashAt, sha256Tree);
    for (const [at, entry] of entries.entries()) {
      const path = inclusionPath({ index: entry.index, size: 5 }, subtrees, sha256Tree);
      const previous = hashes[at - 1] ?? noHash;
      const receipt = [
        BigInt(entry.index),
        `0x${previous}`,
        toHex(entry.bytes),
        path.map((sibling) => `0x${sibling}` as const),
      ] as const;
      expect(await verifier.read.verifyReceipt([...receipt, checkpoint, ...certificate])).toBe(
        true,
      );
      const elsewhere = [BigInt(5 - at), receipt[1], receipt[2], receipt[3]] as const;
      expect(await verifier.read.verifyReceipt([...elsewhere, checkpoint, ...certificate])).toBe(
        5 - at === entry.index,
      );
    }
    await expectSuccess(contract.write.anchor([checkpoint, ...certificate], { account: owner }));
    expect(await contract.read.latestAnchor()).toMatchObject(checkpoint);

    const held = toContractValue(value);
    const valueArgs = [toHex(counterKey), held, toStatePath(value)] as const;
    expect(await verifier.read.verifyValue(valueArgs)).toBe(true);
    expect(await verifier.read.verifyValue([...valueArgs, checkpoint, ...certificate])).toBe(true);
    const tamperedArgs = [valueArgs[0], { ...held, value: "0x36" }, valueArgs[2]] as const;
    expect(await verifier.read.verifyValue(tamperedArgs)).toBe(false);
    const neighbour = absence.neighbour ?? { keyHash: `0x${noHash}`, recordHash: `0x${noHash}` };
    const none = [toHex("none"), neighbour, toStatePath(absence)] as const;
    expect(await verifier.read.verifyAbsence(none)).toBe(true);
    expect(await verifier.read.verifyAbsence([valueArgs[0], neighbour, none[2]])).toBe(false);
  },
);

/** The response to GET /proof in the contract's format. */
function toContractValue({ held }: Proof) {
  if (held === null) throw new Error("expected a key that holds something");
  const value = toHex(Buffer.from(held.value.base64, "base64"));
  return { ...held, lease: BigInt(held.lease), value };
}

function toStatePath({ revision, compacted, path }: Proof) {
  return { revision, compacted, siblings: path };
}

async function deployVerifier(bytecode: Hex) {
  const hash = await chain.deployContract({
    abi: receiptVerifierAbi,
    bytecode,
    args: [contract.address],
    account: owner,
  });
  const { contractAddress } = await chain.waitForTransactionReceipt({ hash });
  if (!contractAddress) throw new Error("expected the receipt to name the contract");
  return getContract({ address: contractAddress, abi: receiptVerifierAbi, client: chain });
}

/** A log in the form in which a leader writes it. */
function buildLog(payloads: readonly string[]): readonly Entry[] {
  const entries: Entry[] = [];
  for (const [at, payload] of payloads.entries()) {
    const draft = { index: at + 1, term: term(1), timeMs: 1_700_000_000_000 };
    const body = { kind: "command", payload: utf8ToBytes(payload) } as const;
    entries.push(makeEntry(draft, body, entries.at(-1)?.hash ?? noHash, sha256Chain));
  }
  return entries;
}

function domain() {
  return {
    name: "DstackMembershipNFT",
    version: "2",
    chainId: foundry.id,
    verifyingContract: contract.address,
  } as const;
}

function connect(url: string) {
  return createTestClient({
    mode: "anvil",
    chain: foundry,
    transport: http(url),
    pollingInterval: 10,
  })
    .extend(publicActions)
    .extend(walletActions);
}

function contractAt(address: Address) {
  return getContract({ address, abi: membershipAbi, client: chain });
}

async function expectSuccess(transaction: Promise<Hex>): Promise<void> {
  const { status } = await chain.waitForTransactionReceipt({ hash: await transaction });
  expect(status).toBe("success");
}

function deriveAddress(key: Uint8Array): Address {
  return privateKeyToAccount(toHex(key)).address;
}
