/**
 * Lists a contract's whole storage with `eth_getProof`, which needs neither events nor old blocks.
 *
 * Storage is a trie in which the path of a slot is its hash. The proof of any slot, even an empty one, has the nodes
 * along that path, and each node names its children. To fetch a missing child, this tries slot numbers until the hash
 * of one starts with the child's path, and requests that slot's proof. The list is complete once no child is missing.
 *
 * @see EIP-1186; appendix D of Ethereum's yellow paper
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import * as Rlp from "ox/Rlp";
import { z } from "zod";
import { readNewestBlock, toBlockTag } from "../../node/src/chain/contract/contractReader.ts";
import { hexSchema } from "../../node/src/chain/contract/viewCalls.ts";
import { classifyError, type Endpoint, parseResult } from "../../node/src/chain/endpoints/rpc.ts";

/** The values by the hash of their slot. anvil also lists slots that were set back to zero. */
export type Storage = ReadonlyMap<Hex.Hex, bigint>;

type RlpItem = Hex.Hex | readonly RlpItem[];

const slotsPerRequest = 32;
const requestsMax = 64;
/** Finding a slot for a path of five hex digits takes a million hashes. Each further digit takes 16 times as many. */
const pathLengthMax = 5;
const quickPathLengthMax = 3;
const hashesPerTurn = 4_096;
const branchWidth = 16;
/** Base's nodes build proofs in the background, so they may have none for the newest blocks. */
const proofLagBlocks = 64n;
const proofsSchema = z.object({
  storageHash: hexSchema,
  storageProof: z.array(z.object({ proof: z.array(hexSchema) })),
});

/**
 * @param fetchUsedSlots is called if a path is long, because a slot that is known to be in use may save the search for one
 * @returns null if the trie is empty, too large or too deep, or if the proofs do not match its root
 * @throws ChainError, RpcRefusal; Error if a node is malformed
 */
export async function listStorage(
  rpc: Endpoint,
  address: Hex.Hex,
  fetchUsedSlots: () => Promise<readonly Hex.Hex[]> = async () => [],
): Promise<Storage | null> {
  const nodes = new Map<Hex.Hex, Hex.Hex>();
  let usedSlots: readonly Hex.Hex[] | undefined;
  let block = "latest";
  let paths = Array.from({ length: branchWidth }, (_, digit) => digit.toString(16));
  for (let requests = 0; requests < requestsMax; requests += 1) {
    if (paths.some(({ length }) => length > quickPathLengthMax))
      usedSlots ??= await fetchUsedSlots();
    const slots = await findSlots(paths, usedSlots ?? []);
    if (slots === null) return null;
    // Some endpoints prove only the newest block. If the root changes meanwhile, the unchanged nodes still count.
    const fetchProofs = () => rpc.call("eth_getProof", [address, slots, block]);
    const response = await fetchProofs().catch(async (error: unknown) => {
      if (classifyError(error) !== "behind") throw error;
      const { number } = await readNewestBlock(rpc);
      if (number > proofLagBlocks) block = toBlockTag(number - proofLagBlocks);
      return await fetchProofs();
    });
    const { storageHash, storageProof } = parseResult(proofsSchema, response, "eth_getProof");
    const knownCount = nodes.size;
    for (const node of storageProof.flatMap(({ proof }) => proof))
      nodes.set(Hash.keccak256(node), node);
    const { values, missingPaths } = walkTrie(nodes, storageHash);
    if (missingPaths.length === 0) return values.size === 0 ? null : values;
    if (nodes.size === knownCount) return null;
    paths = missingPaths.slice(0, slotsPerRequest);
  }
  return null;
}

function walkTrie(nodes: ReadonlyMap<Hex.Hex, Hex.Hex>, root: Hex.Hex) {
  const values = new Map<Hex.Hex, bigint>();
  const missingPaths: string[] = [];
  // A made-up trie could name one node so often that the walk never ends.
  let visitsLeft = 4 * branchWidth * (nodes.size + 1);

  /** @param item a node, or its hash */
  function visit(item: RlpItem, path: string): void {
    if (item === "0x") return;
    visitsLeft -= 1;
    if (visitsLeft < 0) throw new Error("a storage proof repeats its nodes");
    if (typeof item === "string") {
      const node = nodes.get(item);
      if (node === undefined) missingPaths.push(path);
      else visit(Rlp.toHex(node), path);
    } else if (item.length > branchWidth) {
      for (const [digit, child] of item.slice(0, branchWidth).entries())
        visit(child, path + digit.toString(16));
    } else {
      const [encodedPath, content = "0x"] = item;
      const { digits, isLeaf } = decodePath(hexSchema.parse(encodedPath));
      if (isLeaf) values.set(`0x${path}${digits}`, decodeValue(content));
      else visit(content, path + digits);
    }
  }

  visit(root, "");
  return { values, missingPaths };
}

/** The first digit has two flags: 2 marks a leaf, and 1 an odd number of digits, which needs no padding. */
function decodePath(encoded: Hex.Hex): { readonly digits: string; readonly isLeaf: boolean } {
  const flags = Number(encoded[2]);
  return { digits: encoded.slice(flags % 2 === 1 ? 3 : 4), isLeaf: flags >= 2 };
}

function decodeValue(content: RlpItem): bigint {
  return BigInt(Hex.padLeft(hexSchema.parse(Rlp.toHex(hexSchema.parse(content))), 32));
}

/** @returns for each path, a slot whose hash starts with it; null if the search would take too long */
async function findSlots(
  paths: readonly string[],
  usedSlots: readonly Hex.Hex[],
): Promise<readonly Hex.Hex[] | null> {
  const wanted = new Set(paths);
  const slots: Hex.Hex[] = [];

  function trySlot(slot: Uint8Array): void {
    const hash = bytesToHex(keccak_256(slot));
    for (const path of wanted) {
      if (!hash.startsWith(path)) continue;
      wanted.delete(path);
      slots.push(Hex.fromBytes(slot));
    }
  }

  for (const used of usedSlots) trySlot(Hex.toBytes(used));
  if ([...wanted].some(({ length }) => length > pathLengthMax)) return null;
  const candidate = Buffer.alloc(32);
  for (let number = 1; wanted.size > 0; number += 1) {
    candidate.writeUInt32BE(number, 28);
    trySlot(candidate);
    if (number % hashesPerTurn === 0) await nextTurn();
  }
  return slots;
}
