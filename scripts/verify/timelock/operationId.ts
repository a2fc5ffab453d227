/** How OpenZeppelin's TimelockController names and stores an operation. */
import * as AbiParameters from "ox/AbiParameters";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import type { Call } from "./pendingTypes.ts";

export const zeroWord = Hex.padLeft("0x", 32);
/** What `getTimestamp` returns for an executed operation. For an unknown or cancelled one, it returns 0. */
export const doneMark = 1n;
/** Slot 0 maps the roles, slot 1 maps ids to times, and slot 2 has the delay. */
const timesSlot = Hex.padLeft("0x01", 32);
export const delaySlotHash = Hash.keccak256(Hex.padLeft("0x02", 32));

const singleTypes = AbiParameters.from("address, uint256, bytes, bytes32, bytes32");
const batchTypes = AbiParameters.from("address[], uint256[], bytes[], bytes32, bytes32");

export function computeSlotHash(id: Hex.Hex): Hex.Hex {
  return Hash.keccak256(computeSlot(id));
}

export function computeSlot(id: Hex.Hex): Hex.Hex {
  return Hash.keccak256(Hex.concat(id, timesSlot));
}

/** The same as `hashOperationBatch`, which cannot be called before the timelock exists. */
export function computeBatchId(
  calls: readonly Call[],
  salt: Hex.Hex,
  predecessor = zeroWord,
): Hex.Hex {
  return Hash.keccak256(AbiParameters.encode(batchTypes, toBatch(calls, salt, predecessor)));
}

/** The same as `hashOperation`. */
export function computeSingleId(call: Call, salt: Hex.Hex, predecessor: Hex.Hex): Hex.Hex {
  const { to, value, data } = call;
  return Hash.keccak256(AbiParameters.encode(singleTypes, [to, value, data, predecessor, salt]));
}

/** The arguments of `executeBatch`. */
export function toBatch(calls: readonly Call[], salt: Hex.Hex, predecessor = zeroWord) {
  return [
    calls.map(({ to }) => to),
    calls.map(({ value }) => value),
    calls.map(({ data }) => data),
    predecessor,
    salt,
  ] as const;
}
