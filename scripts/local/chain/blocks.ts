/** Controls the local chain's blocks, and calls the contract on behalf of a leader. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { type Endpoint, hexNumber, parseResult } from "../../../node/src/chain/endpoints/rpc.ts";
import { decodeResult } from "../../../node/src/lib/abiDecoding.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { openOutbox } from "../../contracts/outbox.ts";
import { ChangeError } from "../../lib/failure.ts";

/** Operations on the chain's blocks. They work whichever program runs the chain, and also through a proxy. */
export type Blocks = {
  /** @param seconds a whole number, because a running anvil refuses fractions. `null` mines a block for each transaction. */
  setBlockTime(seconds: number | null): Promise<void>;
  mine(blocks: number): Promise<void>;
  /**
   * Reverts the last blocks and their transactions, as far as the fault model allows. It never reverts a block that
   * changed the membership or recorded a cold start.
   *
   * @param how `reorg` replaces the blocks with the same number of empty blocks, and `rollback` does not replace them
   * @returns the number of blocks that were reverted
   */
  revert(how: "reorg" | "rollback", blocks: number): Promise<number>;
  /** The mandate numbers of all `MandateStarted` events, in on-chain order. */
  mandates(): Promise<readonly number[]>;
  /** The client URL of the leader that the contract names, or `null` if it names none. */
  leaderUrl(): Promise<string | null>;
};

/** Blocks with these events are never reverted, because the cluster could not recover from losing them. */
const irreversibleEvents = [
  "NodeRegistered",
  "MemberAdmitted",
  "MemberRemoved",
  "ColdStarted",
] as const;
const hexSchema = z.templateLiteral(["0x", z.string()]);
const logsSchema = z.array(z.object({ topics: z.array(hexSchema), blockNumber: hexNumber }));

/** @param getContract returns the contract's address, once there is one */
export function createBlockControls(rpc: Endpoint, getContract: () => Promise<string>): Blocks {
  async function fetchLogs(
    names: readonly ((typeof irreversibleEvents)[number] | "MandateStarted")[],
  ) {
    const selectors = names.map((name) =>
      AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, name)),
    );
    const address = await getContract();
    const filter = { address, topics: [selectors], fromBlock: "earliest", toBlock: "latest" };
    return parseResult(logsSchema, await rpc.call("eth_getLogs", [filter]), "eth_getLogs");
  }

  return {
    async setBlockTime(seconds) {
      // The order matters: an interval of 0 stops all mining, including automine.
      await rpc.call("evm_setIntervalMining", [seconds ?? 0]);
      await rpc.call("evm_setAutomine", [seconds === null]);
      if (seconds === null) await rpc.call("evm_mine", []);
    },
    async mine(blocks) {
      for (let count = 0; count < blocks; count += 1) await rpc.call("evm_mine", []);
    },
    async revert(how, blocks) {
      const irreversible = (await fetchLogs(irreversibleEvents)).map(({ blockNumber }) =>
        Number(blockNumber),
      );
      const depth = Math.min(blocks, (await fetchBlockNumber(rpc)) - Math.max(0, ...irreversible));
      if (depth < 1) return 0;
      if (how === "reorg") await rpc.call("anvil_reorg", [depth, []]);
      else await rpc.call("anvil_rollback", [depth]);
      return depth;
    },
    async mandates() {
      const logs = await fetchLogs(["MandateStarted"]);
      return logs.map(({ topics }) => Number(topics[1] ?? 0));
    },
    async leaderUrl() {
      const cluster = AbiFunction.fromAbi(membershipAbi, "cluster");
      const call = { to: await getContract(), data: AbiFunction.encodeData(cluster) };
      const result = parseResult(
        hexSchema,
        await rpc.call("eth_call", [call, "latest"]),
        "eth_call",
      );
      const { leader, members } = decodeResult(cluster, result);
      return members.find(({ slot }) => slot === leader)?.endpoint ?? null;
    },
  };
}

export type HandOver = {
  readonly contract: string;
  /** The client URL of the leader. `successor` is a client URL too. */
  readonly leader: string;
  readonly successor: string;
};

/**
 * Calls `handOver` on the contract from the leader's account, so that another member becomes the leader.
 *
 * @throws Error with the reason if the contract rejects the call
 */
export async function handOver(
  rpc: Endpoint,
  { contract, leader, successor }: HandOver,
): Promise<void> {
  const { mandate, members } = await membershipReader(rpc, contract).membership();
  const findMember = (url: string) => {
    const member = members.find(({ endpoint }) => endpoint === url);
    if (member !== undefined) return member;
    throw new ChangeError(`the contract lists no member at ${url}`);
  };
  const { wallet } = findMember(leader);
  const call = AbiFunction.fromAbi(membershipAbi, "handOver");
  const data = AbiFunction.encodeData(call, [BigInt(mandate), findMember(successor).slot]);
  await impersonate(rpc, wallet, async () => {
    const outbox = await openOutbox(rpc, wallet);
    await outbox.send("hand over", { to: contract, data });
  });
}

export async function fetchBlockNumber(rpc: Endpoint): Promise<number> {
  return Number(parseResult(hexNumber, await rpc.call("eth_blockNumber", []), "eth_blockNumber"));
}

/** A development chain lets anybody use any account, without its key. */
async function impersonate(
  rpc: Endpoint,
  account: string,
  action: () => Promise<unknown>,
): Promise<void> {
  await rpc.call("anvil_impersonateAccount", [account]);
  try {
    await action();
  } finally {
    await rpc.call("anvil_stopImpersonatingAccount", [account]);
  }
}
