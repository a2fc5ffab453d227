/** Finds grants of the role `private` in the chain's events, as far back as an endpoint allows. */
import * as AbiEvent from "ox/AbiEvent";
import * as Hex from "ox/Hex";
import { z } from "zod";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../../node/src/chain/abi/workloads.abi.ts";
import { workloadsContract } from "../../../node/src/chain/contract/workloads.ts";
import {
  type Endpoint,
  hexNumber,
  hexText,
  parseResult,
} from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeParameters } from "../../../node/src/lib/abiDecoding.ts";
import type { BlockRange, Page } from "../../../node/src/runtime/contract/logRanges.ts";
import { privateRole } from "../../../node/src/stateMachine/etcd/reservedNames.ts";
import { readSearchStart, searchBackwards } from "../searchBackwards.ts";

type GrantEvent = { readonly appId: string; readonly composeHash: string; readonly block: number };
export type GrantEvents = { readonly items: readonly GrantEvent[]; readonly isComplete: boolean };

const allowedTopic = AbiEvent.getSelector(AbiEvent.fromAbi(workloadsAbi, "WorkloadAllowed"));
const ownerTopic = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "OwnershipTransferred"));
const nobodyTopic = Hex.padLeft("0x", 32);
const word = z
  .string()
  .toLowerCase()
  .regex(/^0x[0-9a-f]{64}$/);
const logsSchema = z.array(
  z.object({ topics: z.array(word), data: hexText, blockNumber: hexNumber }),
);

/** What the members have recorded under this contract. */
type Recorded = {
  readonly grants: readonly GrantEvent[];
  /** Where the record begins. Only events show earlier grants, so these get a search of their own. */
  readonly upgradeBlock: number | undefined;
};

export async function findGrantEvents(
  rpc: Endpoint,
  contract: string,
  { grants, upgradeBlock }: Recorded,
): Promise<GrantEvents> {
  const start = await readSearchStart(rpc);
  const { items, isComplete } = await searchGrants(rpc, contract, start, upgradeBlock);
  const isFound = ({ appId, composeHash }: GrantEvent) =>
    items.some((item) => item.appId === appId && item.composeHash === composeHash);
  const isBehindMembers = grants.some((grant) => grant.block > start && !isFound(grant));
  return { items, isComplete: isComplete && !isBehindMembers };
}

async function searchGrants(
  rpc: Endpoint,
  contract: string,
  start: bigint,
  upgradeBlock: number | undefined,
): Promise<GrantEvents> {
  const search = (from: bigint) =>
    searchBackwards((range) => fetchPage(rpc, contract, range), from);
  const recent = await search(start);
  if (recent.isComplete || upgradeBlock === undefined) return recent;
  const hasGap = upgradeBlock < recent.nextBlock;
  const earlier = await search(hasGap ? BigInt(upgradeBlock) : recent.nextBlock);
  return { items: [...recent.items, ...earlier.items], isComplete: earlier.isComplete && !hasGap };
}

/** One filter matches this cluster's grants, and the creation of its contract, whose previous owner is nobody. */
async function fetchPage(
  rpc: Endpoint,
  contract: string,
  { fromBlock, toBlock }: BlockRange,
): Promise<Page<GrantEvent>> {
  const contractTopic = Hex.padLeft(contract as Hex.Hex, 32);
  const filter = {
    address: [workloadsContract, contract],
    topics: [
      [allowedTopic, ownerTopic],
      [contractTopic, nobodyTopic],
    ],
    fromBlock: Hex.fromNumber(fromBlock),
    toBlock: Hex.fromNumber(toBlock),
  };
  const logs = parseResult(logsSchema, await rpc.call("eth_getLogs", [filter]), "eth_getLogs");
  const items = logs.flatMap(
    ({ topics: [event, membership, app = "", hash = ""], data, blockNumber }) => {
      if (event !== allowedTopic || membership !== contractTopic) return [];
      // The members use the same decoder, so no unusual spelling of the role counts for them alone.
      const [role] = decodeParameters([{ type: "string" }], data as Hex.Hex);
      if (role !== privateRole) return [];
      return { appId: app.slice(-40), composeHash: hash.slice(2), block: Number(blockNumber) };
    },
  );
  const hasCreation = logs.some(
    ({ topics }) => topics[0] === ownerTopic && topics[1] === nobodyTopic,
  );
  return { items, isLast: hasCreation };
}
