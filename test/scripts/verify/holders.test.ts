import * as AbiParameters from "ox/AbiParameters";
import { expect, test } from "vitest";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { formatHolders, readHolders } from "../../../scripts/verify/holders.ts";
import { onChain, records } from "./samples.ts";

const toAddress = (digit: string) => `0x${digit.repeat(40)}` as const;
const getName = (wallet: string) => `node${records.findIndex(({ id }) => id === wallet) + 1}`;

/** @param holders a digit for each member */
function createEndpoint(holders: string): Endpoint {
  const digits = [...holders];
  return {
    name: `rpc ${holders}`,
    async call(_method, parameters) {
      expect(parameters[1]).toEqual({ blockHash: onChain.block.hash });
      return AbiParameters.encode([{ type: "address" }], [toAddress(digits.shift() ?? "")]);
    },
  };
}

async function describe(...endpoints: readonly string[]): Promise<readonly string[]> {
  return formatHolders(await readHolders(endpoints.map(createEndpoint), onChain, getName));
}

test("one operator takes one line, and several holders are listed with their tokens", async () => {
  expect(await describe("111", "111")).toEqual([
    `${toAddress("1")} holds 3 of the 3 members, which is a quorum.`,
  ]);
  expect(await describe("121")).toEqual([
    `${toAddress("1")} holds 2 of the 3 members, which is a quorum.`,
    `${toAddress("1")} holds node1 (token 1), node3 (token 6)`,
    `${toAddress("2")} holds node2 (token 2)`,
  ]);
});

test("the holders are unknown unless all endpoints agree", async () => {
  expect(await describe("123", "123", "111")).toEqual([expect.stringMatching(/^unknown: /)]);
});
