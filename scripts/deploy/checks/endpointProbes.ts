/**
 * Sends an RPC endpoint one request of each kind that members, `verify`, `connect` and sidecars send later. Providers'
 * plans leave out methods, and old blocks. No request needs a contract or changes the chain.
 */
import { z } from "zod";
import {
  readBlock,
  readNewestBlock,
  toBlockTag,
} from "../../../node/src/chain/contract/contractReader.ts";
import { type Endpoint, hexNumber, RpcRefusal } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Block } from "../../../node/src/runtime/ports.ts";
import type { Deployment } from "../../deploymentState/deployment.ts";
import { describeError } from "../../lib/failure.ts";
import { withReportedBlockRetries } from "../../lib/reportedBlocks.ts";

export type EndpointUse = {
  /** Members also send transactions, and follow events. Verifiers only read. */
  readonly user: "members" | "verifiers";
  /** The members' CONFIRMATIONS. */
  readonly confirmations: number;
  readonly hasTimelock: boolean;
};

/** A kind of request that the endpoint did not serve. */
export type Gap = {
  /** `unjudged`: there was no response, or only a rate limit's. */
  readonly result: "refused" | "unjudged";
  /** If false, its users have a slower or less exact way. */
  readonly isRequired: boolean;
  readonly request: string;
  readonly purpose: string;
  readonly reason: string;
};

type Probes = Readonly<Record<string, () => Promise<unknown>>>;
type Group = Pick<Gap, "purpose" | "isRequired"> & { readonly probes: Probes };

/** The endpoint responded without an error, but not with what was asked for. */
class UnusableResult extends Error {}

/** A quote names a block that is up to about six minutes old. */
const quotedBlockAgeMs = 600_000;
/** A scheduled recovery stays valid for about this long. */
const operationAgeMs = 31 * 86_400_000;
/** The smallest range of a log query that providers' plans are known to allow. */
const logBlocks = 5n;
/** No contract, and no account whose key is known. */
const account = `0x${"d5".repeat(20)}`;
const unknownHash = `0x${"d5".repeat(32)}`;
const view = { to: account, data: "0x" };
const filter = { address: account, topics: [[unknownHash]] };
const bytes = z.string().startsWith("0x");
const list = z.array(z.unknown());
const header = z.object({ timestamp: hexNumber });

export async function probeEndpoint(endpoint: Endpoint, use: EndpointUse): Promise<readonly Gap[]> {
  const rpc = withReportedBlockRetries(endpoint);
  let head: Block;
  try {
    head = await readNewestBlock(rpc);
  } catch (error) {
    return [toGap("the newest header", { purpose: "every read", isRequired: true }, error)];
  }
  const groups = [
    ...listReads(rpc, head),
    ...(use.user === "members" ? listMemberRequests(rpc, head, use) : []),
    ...(use.hasTimelock ? [listTimelockReads(rpc, head)] : []),
  ];
  const results = groups.flatMap((group) =>
    Object.entries(group.probes).map(([request, send]) =>
      send().then(
        () => [],
        (error: unknown) => [toGap(request, group, error)],
      ),
    ),
  );
  return (await Promise.all(results)).flat();
}

/** How the members of this deployment use their endpoints. */
export function toEndpointUse({
  values: { CONFIRMATIONS },
  timelock,
  founder,
}: Pick<Deployment, "values"> & Partial<Pick<Deployment, "timelock" | "founder">>): EndpointUse {
  const hasTimelock = (timelock ?? founder) != null;
  return { user: "members", confirmations: Number(CONFIRMATIONS) || 1, hasTimelock };
}

export function describeGaps(gaps: readonly Gap[]): string {
  const groups = Map.groupBy(gaps, ({ result, purpose }) => result + purpose);
  const phrases = [...groups.values()].flatMap((group) =>
    group.slice(0, 1).map(({ result, purpose, reason }) => {
      const verb = result === "refused" ? "refuses" : "gave no result for";
      return `it ${verb} ${group.map(({ request }) => request).join(", ")}, needed for ${purpose} (${reason})`;
    }),
  );
  return phrases.join("; ");
}

function toGap(
  request: string,
  { purpose, isRequired }: Omit<Group, "probes">,
  error: unknown,
): Gap {
  const isRefused =
    error instanceof UnusableResult || (error instanceof RpcRefusal && error.kind !== "busy");
  const result = isRefused ? "refused" : "unjudged";
  return { result, isRequired, request, purpose, reason: describeError(error) };
}

function listReads(rpc: Endpoint, head: Block): readonly Group[] {
  const ask = createProbe.bind(null, rpc);
  const byHash = { blockHash: head.hash };
  const contract = {
    eth_chainId: ask(hexNumber, "eth_chainId"),
    eth_blockNumber: ask(hexNumber, "eth_blockNumber"),
    eth_getCode: ask(bytes, "eth_getCode", account, "latest"),
    eth_call: ask(bytes, "eth_call", view, "latest"),
    "eth_call at a block's hash": ask(bytes, "eth_call", view, byHash),
    "eth_call at a block's number": ask(bytes, "eth_call", view, toBlockTag(head.number)),
  };
  const quotes = { "a header from ten minutes ago": () => goBack(rpc, head, quotedBlockAgeMs) };
  const events = {
    "eth_getLogs for five blocks": async () => askLogs(rpc, await findSettledBlock(rpc, head)),
    eth_getTransactionByHash: ask(z.null(), "eth_getTransactionByHash", unknownHash),
  };
  const combined = {
    "eth_call without a recipient": ask(bytes, "eth_call", { data: "0x00" }, byHash),
  };
  const finality = {
    "the finalized header": ask(header, "eth_getBlockByNumber", "finalized", false),
  };
  return [
    { purpose: "reading the contract", isRequired: true, probes: contract },
    { purpose: "verifying a quote", isRequired: true, probes: quotes },
    { purpose: "events and past elections", isRequired: false, probes: events },
    { purpose: "reading twenty views in one call", isRequired: false, probes: combined },
    { purpose: "waiting until a change is final", isRequired: false, probes: finality },
  ];
}

function listMemberRequests(rpc: Endpoint, head: Block, use: EndpointUse): readonly Group[] {
  const ask = createProbe.bind(null, rpc);
  const priced = z.object({ baseFeePerGas: hexNumber });
  const transactions = {
    "the base fee": ask(priced, "eth_getBlockByNumber", "latest", false),
    eth_maxPriorityFeePerGas: ask(hexNumber, "eth_maxPriorityFeePerGas"),
    eth_getBalance: ask(hexNumber, "eth_getBalance", account, "latest"),
    eth_getTransactionCount: ask(hexNumber, "eth_getTransactionCount", account, "latest"),
    "the pending nonce": ask(hexNumber, "eth_getTransactionCount", account, "pending"),
    eth_estimateGas: () => rpc.call("eth_estimateGas", [view]).catch(acceptChainResult),
    eth_sendRawTransaction: () => rpc.call("eth_sendRawTransaction", ["0x"]).catch(acceptBadInput),
    eth_getTransactionReceipt: ask(z.null(), "eth_getTransactionReceipt", unknownHash),
  };
  const confirmed = toBlockTag(subtract(head.number, BigInt(use.confirmations - 1)));
  const state = {
    [`the state of the last ${use.confirmations} blocks`]: ask(bytes, "eth_call", view, confirmed),
  };
  const events = {
    async "eth_getLogs by a block's hash"() {
      const { hash: blockHash } = await findSettledBlock(rpc, head);
      await ask(list, "eth_getLogs", { ...filter, blockHash })();
    },
  };
  const clock = {
    "the pending header": ask(header.nullable(), "eth_getBlockByNumber", "pending", false),
  };
  return [
    { purpose: "members' transactions", isRequired: true, probes: transactions },
    { purpose: "CONFIRMATIONS", isRequired: true, probes: use.confirmations > 1 ? state : {} },
    { purpose: "following events", isRequired: false, probes: events },
    { purpose: "checking clocks on an idle chain", isRequired: false, probes: clock },
  ];
}

function listTimelockReads(rpc: Endpoint, head: Block): Group {
  const proof = z.object({ storageProof: list });
  const probes = {
    eth_getProof: createProbe(rpc, proof, "eth_getProof", account, [unknownHash], "latest"),
    "a header and events from a month ago": async () =>
      askLogs(rpc, await goBack(rpc, head, operationAgeMs)),
  };
  return { purpose: "listing the timelock's operations", isRequired: false, probes };
}

function createProbe(rpc: Endpoint, schema: z.ZodType, method: string, ...params: unknown[]) {
  return async () => {
    if (!schema.safeParse(await rpc.call(method, params)).success)
      throw new UnusableResult(`its result of ${method} has another form`);
  };
}

function askLogs(rpc: Endpoint, { number }: Block): Promise<void> {
  const fromBlock = toBlockTag(subtract(number, logBlocks - 1n));
  return createProbe(rpc, list, "eth_getLogs", {
    ...filter,
    fromBlock,
    toBlock: toBlockTag(number),
  })();
}

/** Some of a provider's servers may lack the events of the newest blocks. */
function findSettledBlock(rpc: Endpoint, head: Block): Promise<Block> {
  return goBack(rpc, head, 0);
}

/**
 * Reads a header that is at least this old, or the first one of a younger chain. Unlike `findBlockByAge`, it approaches
 * that age from below, so that an endpoint is not blamed for a much older block.
 */
async function goBack(rpc: Endpoint, head: Block, ageMs: number): Promise<Block> {
  const growth = { min: 1.1, max: 32 };
  for (let depth = growth.max; ;) {
    const number = subtract(head.number, BigInt(depth));
    const block = await readBlock(rpc, number);
    if (block === null) throw new UnusableResult(`it has no block ${number}`);
    const reachedMs = head.timestampMs - block.timestampMs;
    if (reachedMs >= ageMs || number === 0n) return block;
    const factor = (growth.min * ageMs) / Math.max(reachedMs, 1);
    depth = Math.ceil(depth * Math.min(Math.max(factor, growth.min), growth.max));
  }
}

function subtract(number: bigint, depth: bigint): bigint {
  return number > depth ? number - depth : 0n;
}

/** Some chains estimate nothing for a sender without funds. */
function acceptChainResult(error: unknown): void {
  if (!(error instanceof RpcRefusal && error.kind === "answer")) throw error;
}

/** Empty bytes are not a transaction. An endpoint that has the method says so with EIP-1474's codes for bad input. */
function acceptBadInput(error: unknown): void {
  const isBadInput =
    error instanceof RpcRefusal && [-32_000, -32_003, -32_602].includes(error.code);
  if (!isBadInput || error.kind === "busy") throw error;
}
