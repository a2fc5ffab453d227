import * as AbiEvent from "ox/AbiEvent";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../../../node/src/chain/endpoints/rpc.ts";
import { unreachable } from "../../../../../node/src/chain/errors.ts";
import { findAddedComposeHashes } from "../../../../../scripts/operations/verify/audit/addedComposeHashes.ts";

const contract = `0x${"5f".repeat(20)}` as const;
const word = (value: number) => `0x${value.toString(16).padStart(64, "0")}`;
const added = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "ComposeHashAdded"));
const transferred = AbiEvent.getSelector(AbiEvent.fromAbi(membershipAbi, "OwnershipTransferred"));
const logs = [
  { block: 970_000, topics: [transferred, word(0), word(1)], data: "0x" },
  { block: 970_001, topics: [added], data: word(0xc1) },
  { block: 990_000, topics: [transferred, word(1), word(2)], data: "0x" },
  { block: 1_000_000, topics: [added], data: word(0xc2) },
];

function createEndpoint({ rangeMax = Number.POSITIVE_INFINITY, oldestBlock = 0 }): Endpoint {
  return {
    name: "rpc",
    async call(_method, [filter]) {
      const [from, to] = [Number(Object(filter).fromBlock), Number(Object(filter).toBlock)];
      if (to - from >= rangeMax) throw unreachable("the range is too large");
      return logs.filter(({ block }) => block >= Math.max(from, oldestBlock) && block <= to);
    },
  };
}

test.each([
  [{}, [0xc1, 0xc2], true],
  [{ rangeMax: 2_000 }, [0xc1, 0xc2], true],
  [{ rangeMax: 100 }, [0xc2], false],
  [{ rangeMax: 0 }, [], false],
  [{ oldestBlock: 980_000 }, [0xc2], false],
])(
  "an endpoint with the limits %j reveals the hashes %j, and that is all: %s",
  async (limits, expected, isComplete) => {
    const result = await findAddedComposeHashes(createEndpoint(limits), contract, 1_000_000n);
    expect(result.hashes.toSorted()).toEqual(expected.map(word));
    expect(result.isComplete).toBe(isComplete);
  },
);

test.each([
  [999_900n, true],
  [990_001n, false],
])(
  "a search that ends at block %i is complete with ranges of 10 blocks: %s",
  async (oldestBlock, isComplete) => {
    const endpoint = createEndpoint({ rangeMax: 10 });
    const result = await findAddedComposeHashes(endpoint, contract, 1_000_000n, oldestBlock);
    expect(result).toEqual({ hashes: [word(0xc2)], isComplete });
  },
);
