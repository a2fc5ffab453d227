/** Read-only calls of the contract, through one endpoint. */
import * as AbiFunction from "ox/AbiFunction";
import { z } from "zod";
import type { Endpoint } from "../endpoints/rpc.ts";
import { unreachable } from "../errors.ts";

/** With a block's hash (EIP-1898), several calls read the same block even if the chain is reorganised. */
export type BlockSelector = { readonly blockHash: string } | string;

export type ViewCalls = {
  /**
   * @returns the function's result, encoded
   * @throws ChainError chain.unreachable, RpcRefusal
   */
  readonly callAt: (
    definition: AbiFunction.AbiFunction,
    parameters: readonly unknown[],
    block: BlockSelector,
  ) => Promise<`0x${string}`>;
  /** @throws ChainError chain.unreachable when `decode` throws, as a real endpoint would not respond like that */
  readonly decodeOrThrow: <T>(decode: () => T) => T;
};

export const hexSchema = z.templateLiteral(["0x", z.string().regex(/^[0-9a-f]*$/)]);

export function createViewCalls(endpoint: Endpoint, contract: string): ViewCalls {
  function decodeOrThrow<T>(decode: () => T): T {
    try {
      return decode();
    } catch (error) {
      const reason = `${endpoint.name}: the contract's response cannot be decoded`;
      throw unreachable(reason, { cause: error });
    }
  }

  return {
    decodeOrThrow,
    async callAt(definition, parameters, block) {
      const data = AbiFunction.encodeData(definition, parameters as never);
      const response = await endpoint.call("eth_call", [{ to: contract, data }, block]);
      return decodeOrThrow(() => hexSchema.parse(response));
    },
  };
}
