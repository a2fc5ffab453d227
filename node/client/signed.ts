/** Calls on behalf of an address, such as those of the job market: each is signed by that address's account. */
import { type Domain, typedCall } from "../src/services/typedCall.ts";
import { RefusedError } from "./errors.ts";
import { buildRequest, type CallInput } from "./request.ts";

/** viem's local accounts fit, such as those of `privateKeyToAccount`, `mnemonicToAccount` and `toAccount`. */
export type Account = {
  readonly address: string;
  /** Signs EIP-712 data. */
  signTypedData(data: ReturnType<typeof typedCall>): Promise<string>;
};

export type Call = (route: string, input?: CallInput) => Promise<unknown>;

/**
 * Adds `by`, `nonce` and `signature` to each call's body. Calls go one after another, as the cluster refuses a nonce
 * below the address's last one.
 *
 * @param domain the cluster for which the signatures count
 */
export function withSignatures(call: Call, account: Account, domain: Domain): Call {
  let nonce = 0;
  let queue: Promise<unknown> = Promise.resolve();

  async function signAndCall(route: string, input: CallInput): Promise<unknown> {
    const { method, path } = buildRequest(route, input);
    // As the cluster will read it.
    const body: object = JSON.parse(JSON.stringify(input.body ?? {}));
    nonce = Math.max(nonce + 1, Date.now());
    const typed = typedCall(domain, { route: `${method} ${path.split("?")[0]}`, body, nonce });
    const signature = await account.signTypedData(typed);
    return call(route, { ...input, body: { ...body, by: account.address, nonce, signature } });
  }

  return (route, input = {}) => {
    const result = queue
      .then(() => signAndCall(route, input))
      .catch((error: unknown) => {
        // Another program has this key too, or this machine's clock was ahead at some time.
        if (!(error instanceof RefusedError) || error.code !== "nonce.used") throw error;
        const { last } = error.problem;
        nonce = Number(last);
        return signAndCall(route, input);
      });
    queue = result.catch(() => undefined);
    return result;
  };
}
