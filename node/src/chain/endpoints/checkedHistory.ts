/**
 * The RPC calls of services. One endpoint responds, but logs, and headers, code and calls at a numbered block, count only if a
 * quorum has the same. A majority of the members is not enough for them, because all members may use one provider.
 */
import { createHash } from "node:crypto";
import { unreachable } from "../errors.ts";
import { readFinalBlockNumber } from "../finality.ts";
import { allFailedError, failover } from "./failover.ts";
import { withRateLimitRetries } from "./retries.ts";
import { type Endpoint, RpcRefusal } from "./rpc.ts";

type Call = Endpoint["call"];

/** Providers add other fields of their own to logs and headers. */
const logFields = ["address", "topics", "data", "blockNumber", "blockHash", "transactionHash"];
const comparedFields = [...logFields, "logIndex", "number", "hash", "parentHash", "timestamp"];

/** The calls reject like those of `failover`. After one that lacks a quorum, the next endpoint responds first. */
export function withCheckedHistory(endpoints: readonly Endpoint[], quorum: number): Call {
  const responders = failover(
    endpoints.map(({ name, call }) => ({
      name,
      call: async (...args) => ({ name, response: await call(...args).catch(keepRevert) }),
    })),
  );
  /** An endpoint that fails or differs moves to the end, so that it delays only one call. */
  const witnesses = new Set(endpoints.map(withRateLimitRetries));

  return async (method, sentParams, takeItem) => {
    const isFinal = method === "eth_getBlockByNumber" && sentParams[0] === "finalized";
    const params = isFinal ? sentParams.with(0, await readFinalTag(endpoints, quorum)) : sentParams;
    let responder = "";
    const callAny: Call = async (...args) => {
      const result = (await responders.call(...args)) as { name: string; response: unknown };
      responder = result.name;
      return result.response;
    };
    const block = { eth_getBlockByNumber: params[0], eth_call: params[1], eth_getCode: params[1] }[
      method
    ];
    const isHistory = method === "eth_getLogs" || String(block).startsWith("0x");
    if (quorum === 1 || !isHistory) return throwRevert(await callAny(method, params, takeItem));
    const first = await callWithDigest(callAny, method, params, takeItem);
    if (method === "eth_getBlockByNumber" && first.response === null) return null;

    const failures = new Map<Endpoint, unknown>();
    let agreeing = 1;
    for (const witness of [...witnesses].filter(({ name }) => name !== responder)) {
      try {
        const takeAsMany = takeItem && ((_: unknown, count: number) => count < first.itemsMax);
        const { digest } = await callWithDigest(witness.call, method, params, takeAsMany);
        if (digest !== first.digest)
          throw unreachable(`${witness.name} and ${responder} differ in ${method}`);
        agreeing += 1;
        if (agreeing >= quorum) break;
      } catch (error) {
        failures.set(witness, error);
        witnesses.delete(witness);
        witnesses.add(witness);
      }
    }
    if (agreeing >= quorum) return throwRevert(first.response);
    responders.rotate();
    throw allFailedError([...failures.keys()], [...failures.values()], method);
  };
}

/** The newest block that a quorum of the endpoints regards as final. */
async function readFinalTag(endpoints: readonly Endpoint[], quorum: number): Promise<string> {
  const results = await Promise.allSettled(endpoints.map(readFinalBlockNumber));
  const numbers = results.flatMap((each) => (each.status === "fulfilled" ? each.value : []));
  const final = numbers.toSorted((a, b) => b - a)[quorum - 1];
  if (final === undefined) throw unreachable("too few endpoints report their final block");
  return `0x${Math.max(0, final).toString(16)}`;
}

/** A revert needs a quorum like any response. All reverts are equal, because they have none of the compared fields. */
function keepRevert(error: unknown): RpcRefusal {
  if (error instanceof RpcRefusal && error.kind === "answer") return error;
  throw error;
}

function throwRevert(response: unknown): unknown {
  if (response instanceof RpcRefusal) throw response;
  return response;
}

/** @returns also `itemsMax`: after how many items `takeItem` has ended the stream */
async function callWithDigest(
  call: Call,
  method: string,
  params: readonly unknown[],
  takeItem?: (item: unknown, count: number) => boolean,
) {
  const hash = createHash("sha256");
  const add = (value: unknown) =>
    hash.update(JSON.stringify([value], comparedFields).toLowerCase());
  let count = 0;
  let itemsMax = Number.POSITIVE_INFINITY;
  function takeAndAdd(item: unknown): boolean {
    add(item);
    count += 1;
    if (takeItem?.(item, count) === false) itemsMax = count;
    return count < itemsMax;
  }
  const response = await call(method, params, takeItem && takeAndAdd).catch(keepRevert);
  return { response, itemsMax, digest: add(response).digest("hex") };
}
