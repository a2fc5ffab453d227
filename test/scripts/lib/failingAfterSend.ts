import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";

/** The chain takes each transaction, and the caller gets this error. */
export function failingAfterSend(rpc: Endpoint, error: Error): Endpoint {
  return {
    name: "rpc 1",
    async call(method, params) {
      const response = await rpc.call(method, params);
      if (!method.startsWith("eth_send")) return response;
      while ((await rpc.call("eth_getTransactionReceipt", [response])) === null);
      throw error;
    },
  };
}
