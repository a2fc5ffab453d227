/**
 * Makes calls on behalf of an Ethereum address, for example to the job market. The address's account signs each call.
 */
import { type Domain, typedCall } from "../src/services/typedCall.ts";
import { RefusedError } from "./errors.ts";
import { buildRequest, type CallInput } from "./request.ts";

/**
 * Compatible with viem's local accounts, such as the results of `privateKeyToAccount`, `mnemonicToAccount` and
 * `toAccount`.
 */
export type Account = {
  readonly address: string;
  /** Signs EIP-712 data. */
  signTypedData(data: ReturnType<typeof typedCall>): Promise<string>;
};

export type Call = (route: string, input?: CallInput) => Promise<unknown>;

/**
 * Adds `by`, `nonce` and `signature` to each call's body. Calls are sent one at a time, because the cluster refuses a
 * nonce below the last one that the address used.
 *
 * @param domain the cluster for which the signatures are valid
 */
export function withSignatures(call: Call, account: Account, domain: Domain): Call {
  let nonce = 0;
  let queue: Promise<unknown> = Promise.resolve();

  async function signAndCall(route: string, input: CallInput): Promise<unknown> {
    const { method, path } = buildRequest(route, input);
    // Round-trip the body through JSON, so that the signature covers exactly what the cluster will parse.
    const body: object = JSON.parse(JSON.stringify(input.body ?? {}));
    nonce = Math.max(nonce + 1, Date.now());
    const typedData = typedCall(domain, { route: `${method} ${path.split("?")[0]}`, body, nonce });
    const signature = await account.signTypedData(typedData);
    return call(route, { ...input, body: { ...body, by: account.address, nonce, signature } });
  }

  return (route, input = {}) => {
    const result = queue
      .then(() => signAndCall(route, input))
      .catch((error: unknown) => {
        // Another program signs with the same key, or this machine's clock was ahead during an earlier call.
        if (!(error instanceof RefusedError) || error.code !== "nonce.used") throw error;
        const { last } = error.problem;
        nonce = Number(last);
        return signAndCall(route, input);
      });
    queue = result.catch(() => undefined);
    return result;
  };
}
