/**
 * Reads the membership contract through the verifier's own RPC endpoints.
 *
 * Safety assumes: fewer than `quorum` endpoints give the same false response.
 */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import { createAdmissionReader } from "../../node/src/chain/contract/admission.ts";
import { readContractWithQuorum } from "../../node/src/chain/contract/commonBlock.ts";
import {
  type ContractReader,
  type ContractState,
  createContractReader,
  readBlock,
  type Snapshot,
} from "../../node/src/chain/contract/contractReader.ts";
import { identifyContract, wrongContract } from "../../node/src/chain/contract/version.ts";
import { readWithQuorum } from "../../node/src/chain/endpoints/quorumRead.ts";
import {
  type Endpoint,
  hexNumber,
  hexText,
  parseResult,
} from "../../node/src/chain/endpoints/rpc.ts";
import type { ReadAdmission } from "../../node/src/runtime/attestation.ts";
import type { Block } from "../../node/src/runtime/ports.ts";
import { sha256Chain } from "../../node/src/storage/digest.ts";

export type ClusterOnChain = ContractState & {
  readonly chainId: number;
  /** Lower-case 0x-hex. */
  readonly contract: string;
  /** The contract's `VERSION`, which is part of what members sign. */
  readonly contractVersion: number;
  /** keccak256 of the code at that address, 0x-hex. */
  readonly codeHash: string;
  /** Set if the chain cannot be read now. The members may then know of later blocks, leaders and members. */
  readonly isLastView?: true;
};

export type Contract = {
  /** Lower-case 0x-hex. */
  readonly address: string;
  /** Host and port of each endpoint. Paths are left out, because they may hold API keys. */
  readonly endpoints: readonly string[];
  /** @throws ChainError if too few endpoints respond or agree, or it is another contract */
  readonly read: () => Promise<ClusterOnChain>;
  /**
   * The block of that number; null if there is none.
   *
   * @param expectedHash an earlier result with this hash is enough
   * @throws ChainError
   */
  readonly blockAt: (number: bigint, expectedHash?: string) => Promise<Block | null>;
  readonly readAdmission: ReadAdmission;
};

type EndpointResult =
  | {
      readonly kind: "cluster";
      readonly cluster: Omit<ClusterOnChain, "contract">;
      readonly text: string;
      readonly snapshot: Snapshot;
      readonly rest: string;
    }
  | { readonly kind: "other"; readonly text: string };

/** These never change, because the contract is not upgradeable. */
type ContractConstants = Pick<ClusterOnChain, "chainId" | "contractVersion" | "codeHash">;

export type ReadOptions = {
  /** Throws ChainError for an endpoint's state that must not count towards the quorum. */
  readonly requireCurrent?: (state: ContractState) => void;
  /** Returns them once a quorum has agreed on them. */
  readonly recallConstants?: () => ContractConstants | undefined;
  /** @see QuorumRead.turn */
  readonly getTurn?: () => number | undefined;
};

/** @param quorum how many endpoints must agree */
export function openContract(
  endpoints: readonly Endpoint[],
  address: string,
  quorum = endpoints.length,
  { requireCurrent, recallConstants, getTurn }: ReadOptions = {},
): Contract {
  const contract = address.toLowerCase();
  const readers = new Map(
    endpoints.map((endpoint) => [endpoint, createContractReader(endpoint, contract, sha256Chain)]),
  );
  let newestNumber = 0n;
  const readAdmission = createAdmissionReader({
    endpoints,
    quorum,
    contract,
    newestBlockNumber: () => newestNumber,
  });

  /** @returns a text if it is not a membership contract */
  async function readConstants(endpoint: Endpoint): Promise<ContractConstants | string> {
    const [id, code] = await Promise.all([
      endpoint
        .call("eth_chainId", [])
        .then((response) => parseResult(hexNumber, response, "eth_chainId")),
      endpoint
        .call("eth_getCode", [contract, "latest"])
        .then((response) => parseResult(hexText, response, "eth_getCode")),
    ]);
    const chainId = Number(id);
    if (code === "0x") return `there is no code at that address on chain ${chainId}`;
    const codeHash = `0x${bytesToHex(keccak_256(hexToBytes(code.slice(2))))}`;
    const identified = await identifyContract(endpoint, contract);
    if ("problem" in identified) return `on chain ${chainId}, ${identified.problem}`;
    return { chainId, codeHash, contractVersion: identified.version };
  }

  async function readFromEndpoint(endpoint: Endpoint): Promise<EndpointResult> {
    const constants = recallConstants?.() ?? (await readConstants(endpoint));
    if (typeof constants === "string") return { kind: "other", text: constants };
    const { chainId, codeHash, contractVersion } = constants;
    const snapshot = await getReader(endpoint).snapshot();
    requireCurrent?.(snapshot.state);
    const rest = `${chainId} ${codeHash} ${contractVersion}`;
    return {
      kind: "cluster",
      cluster: { ...snapshot.state, chainId, contractVersion, codeHash },
      text: `${rest} ${snapshot.text}`,
      snapshot,
      rest,
    };
  }

  function getReader(endpoint: Endpoint): ContractReader {
    const reader = readers.get(endpoint);
    if (reader === undefined) throw new Error(`no reader for ${endpoint.name}`);
    return reader;
  }

  return {
    address: contract,
    endpoints: endpoints.map(({ name }) => name),
    async read() {
      const result = await readContractWithQuorum(endpoints, quorum, {
        query: readFromEndpoint,
        getReader,
        split: (found) => (found.kind === "cluster" ? found : null),
        toKey: ({ text }) => text,
        turn: getTurn?.(),
      });
      if (result.kind === "other") throw wrongContract(contract, result.text);
      newestNumber = result.cluster.block.number;
      return { ...result.cluster, contract };
    },
    blockAt: (number) =>
      readWithQuorum(endpoints, quorum, {
        query: (endpoint) => readBlock(endpoint, number),
        toKey: (block) =>
          block === null ? "none" : `${block.number} ${block.hash} ${block.timestampMs}`,
        turn: getTurn?.(),
      }),
    readAdmission: (machine) => readAdmission(machine, getTurn?.()),
  };
}
