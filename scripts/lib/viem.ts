/**
 * viem's actions, for commands that talk to a chain from outside a node.
 *
 * Requests go through an `Endpoint`, which limits responses and keeps API keys out of messages, and its errors come back
 * unchanged. viem is loaded at the first action, as that takes longer than the start of most commands.
 */
import { setTimeout as pause } from "node:timers/promises";
import type { Hash, PublicActions, TransactionReceipt, WalletActions } from "viem";
import { classifyError, type Endpoint, RpcRefusal } from "../../node/src/chain/endpoints/rpc.ts";
import { ChainError, unreachable } from "../../node/src/chain/errors.ts";

export type Actions = Pick<PublicActions & WalletActions, (typeof actionNames)[number]>;

const actionNames = [
  "call",
  "estimateGas",
  "estimateMaxPriorityFeePerGas",
  "getAddresses",
  "getBalance",
  "getBlock",
  "getChainId",
  "getCode",
  "getGasPrice",
  "getLogs",
  "getTransactionCount",
  "getTransactionReceipt",
  "readContract",
  "sendTransaction",
  "signMessage",
  "signTypedData",
] as const;

/** Each action throws RpcRefusal, or ChainError if there is no readable response. */
export function createViemActions(rpc: Endpoint): Actions {
  const actions = actionNames.map((name) => [
    name,
    (parameters: never) => runAction(rpc, name, parameters),
  ]);
  return Object.fromEntries(actions) as Actions;
}

async function runAction(rpc: Endpoint, name: keyof Actions, parameters: never): Promise<unknown> {
  // With these names, a bundle can leave out the rest of viem.
  const { BaseError, createClient, custom, publicActions, walletActions } = await import("viem");
  let method: string | null = null;
  const request = (args: { readonly method: string; readonly params?: readonly unknown[] }) => {
    method = args.method;
    const { params = [] } = args;
    if (!/^eth_send(Raw)?Transaction$/.test(method)) return rpc.call(method, params);
    return import("./sendOnce.ts").then(({ sendOnce }) => sendOnce(rpc, params[0] as never));
  };
  // viem tries these two methods in case an endpoint supports them. Excluding them means that every endpoint gets the
  // same requests.
  const methods = { exclude: ["eth_fillTransaction", "wallet_sendTransaction"] };
  const transport = custom({ request }, { methods, retryCount: 0 });
  // With `ccipRead`, a contract or an endpoint could make this machine fetch any URL.
  const client = createClient({ transport, ccipRead: false });
  const actions: Actions = { ...publicActions(client), ...walletActions(client) };
  const action: (parameters: never) => Promise<unknown> = actions[name];
  return await action(parameters).catch((error: Error) => {
    const causes = listCauses(error);
    const endpointError = causes.find(
      (cause) => cause instanceof RpcRefusal || cause instanceof ChainError,
    );
    if (endpointError !== undefined) throw endpointError;
    if (method !== null && name !== "sendTransaction") {
      throw unreachable(`${rpc.name}: the response to ${method} cannot be read`, { cause: error });
    }
    // The arguments or the signer are at fault. viem's long message would repeat the whole transaction.
    const rootCause = causes.at(-1) ?? error;
    throw rootCause instanceof BaseError
      ? new Error(rootCause.shortMessage, { cause: error })
      : rootCause;
  });
}

/** Lists the error and its chain of causes. */
function listCauses(error: unknown): readonly Error[] {
  return error instanceof Error ? [error, ...listCauses(error.cause)] : [];
}

/**
 * Whether `readContract` failed because the contract lacks the function, or there is no contract at the address. An
 * error from a rate-limited or broken endpoint proves neither, so it gives false.
 */
export function lacksFunction(error: unknown): boolean {
  return listCauses(error).some(
    (cause) =>
      cause.name === "AbiDecodingZeroDataError" ||
      (cause instanceof RpcRefusal && classifyError(cause) === "answer"),
  );
}

/**
 * A `catch` handler for `readContract` that returns null if the function or the contract does not exist.
 * @throws any other error
 */
export function nullIfLacking(error: unknown): null {
  if (lacksFunction(error)) return null;
  throw error;
}

const pollMs = { initial: 50, max: 2_000 } as const;

/**
 * Waits for a transaction's receipt. Unlike viem's `waitForTransactionReceipt`, it continues after an error: endpoints
 * refuse receipt requests while they are indexing or rate-limited, and the transaction is mined regardless.
 *
 * @param hashes several if they have the same nonce, so that only one can be mined
 * @returns null if there is no receipt within the timeout
 */
export async function waitForReceipt(
  rpc: Endpoint,
  hashes: Hash | readonly Hash[],
  timeoutMs: number,
): Promise<TransactionReceipt | null> {
  const endMs = performance.now() + timeoutMs;
  for (let waitMs: number = pollMs.initial; ; waitMs = Math.min(2 * waitMs, pollMs.max)) {
    for (const hash of [hashes].flat()) {
      const receipt = await createViemActions(rpc)
        .getTransactionReceipt({ hash })
        .catch(() => null);
      if (receipt !== null) return receipt;
    }
    if (performance.now() >= endMs) return null;
    await pause(waitMs);
  }
}
