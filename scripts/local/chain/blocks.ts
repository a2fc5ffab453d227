/** Controls the local chain's blocks, and makes a leader's call to the contract. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { type Endpoint, hexNumber, parseResult } from "../../../node/src/chain/endpoints/rpc.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { openOutbox } from "../../contracts/outbox.ts";
import { ChangeError } from "../../lib/failure.ts";

/** Operations on the chain's blocks, whatever program runs the chain or stands in front of it. */
export type Blocks = {
  /** `null`: a block per transaction, at once. */
  setBlockTime(seconds: number | null): Promise<void>;
  mine(blocks: number): Promise<void>;
  /**
   * Reverts the last blocks and their transactions, as far as the fault model allows: never
   * those that made the members, nor a cold start.
   *
   * @param how `reorg` puts as many empty blocks in their place, `rollback` none
   * @returns the number of blocks that were reverted
   */
  revert(how: "reorg" | "rollback", blocks: number): Promise<number>;
  /** The mandates that the chain shows as begun, in its order. */
  mandates(): Promise<readonly number[]>;
};

/** Without these events, there is no cluster that could recover. */
const irreversibleEvents = [
  "NodeRegistered",
  "MemberAdmitted",
  "MemberRemoved",
  "ColdStarted",
] as const;
const logsSchema = z.array(
  z.object({ topics: z.array(z.templateLiteral(["0x", z.string()])), blockNumber: hexNumber }),
);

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
      // The order matters: an interval of 0 stops all mining, a block per transaction as well.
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
  };
}

export type HandOver = {
  readonly contract: string;
  /** Each is given by its client URL. */
  readonly leader: string;
  readonly successor: string;
};

/**
 * Makes the leader's call to the contract, in its name, so that another member leads.
 *
 * @throws Error saying why the contract refuses
 */
export async function handOver(
  rpc: Endpoint,
  { contract, leader, successor }: HandOver,
): Promise<void> {
  const { mandate, members } = await membershipReader(rpc, contract).membership();
  const seatAt = (url: string) => {
    const seat = members.find(({ endpoint }) => endpoint === url);
    if (seat !== undefined) return seat;
    throw new ChangeError(`the contract knows no member at ${url}`);
  };
  const { wallet } = seatAt(leader);
  const call = AbiFunction.fromAbi(membershipAbi, "handOver");
  const data = AbiFunction.encodeData(call, [BigInt(mandate), seatAt(successor).slot]);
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
  act: () => Promise<unknown>,
): Promise<void> {
  await rpc.call("anvil_impersonateAccount", [account]);
  try {
    await act();
  } finally {
    await rpc.call("anvil_stopImpersonatingAccount", [account]);
  }
}
