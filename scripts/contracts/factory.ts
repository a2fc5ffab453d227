/**
 * Creates contracts with CREATE2, so that their addresses depend on their code, not on the sender or the time of the
 * transaction. The factory has the same address on nearly every chain.
 *
 * @see https://github.com/Arachnid/deterministic-deployment-proxy; EIP-1014
 */
import * as ContractAddress from "ox/ContractAddress";
import * as Hex from "ox/Hex";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";

export const factory = "0x4e59b44847b379578588920ca78fbf26c0b4956c";

export type Creation = {
  /** Lower case. */
  readonly address: `0x${string}`;
  /** The data of the call to the factory. */
  readonly data: `0x${string}`;
};

/** A contract that `deploy` creates beside the membership contract. */
export type NamedCreation = Creation & {
  readonly kind: "receiptVerifier" | "jobBook" | "token" | "governance" | "timelock";
};

/** @param bytecode with the constructor's arguments @param salt 32 bytes */
export function encodeCreation(bytecode: `0x${string}`, salt: `0x${string}`): Creation {
  const address = ContractAddress.fromCreate2({ from: factory, bytecode, salt });
  return { address: address.toLowerCase() as `0x${string}`, data: Hex.concat(salt, bytecode) };
}

/** Contracts that do not exist yet, in the order in which to create them. @throws ChainError, RpcRefusal */
export async function findMissingContracts<Kind extends Creation>(
  rpc: Endpoint,
  creations: readonly Kind[],
): Promise<readonly Kind[]> {
  const codes = await Promise.all(
    creations.map(({ address }) => rpc.call("eth_getCode", [address, "latest"])),
  );
  return creations.filter((_, index) => codes[index] === "0x");
}
