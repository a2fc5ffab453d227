import { coalesce } from "../../runtime/lib/coalesce.ts";
import type { Endpoint } from "./rpc.ts";

/**
 * Most reads begin with the newest block. Callers in one turn of the event loop share that request. It is sent after
 * all of them have asked, so nobody gets an older block than with a request of its own.
 */
export function withSharedBlockReads({ name, call }: Endpoint): Endpoint {
  const method = "eth_getBlockByNumber";
  const readNewest = coalesce(() => call(method, ["latest", false]));
  return {
    name,
    call(...args) {
      const [calledMethod, [block, withTransactions]] = args;
      const isNewest = calledMethod === method && block === "latest" && withTransactions === false;
      return isNewest ? readNewest() : call(...args);
    },
  };
}
