/** The chain of a compose project. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { ChangeError } from "../../lib/failure.ts";
import { pollUntil } from "../../lib/wait.ts";
import { createBlockControls, fetchBlockNumber } from "../../local/chain/blocks.ts";
import type { ChainFaults } from "../faultInjector.ts";
import { start, stop } from "./containers.ts";

/** The chain needs time to write its state when it gets SIGTERM. */
const graceSeconds = 10;
const startTimeoutMs = 60_000;

export type ChainOptions = {
  readonly container: string;
  readonly rpc: Endpoint;
  readonly getContract: () => Promise<string>;
  readonly log: (line: string) => void;
};

export function containerChain({ container, rpc, getContract, log }: ChainOptions): ChainFaults {
  return {
    ...createBlockControls(rpc, getContract),
    async stop() {
      await stop(container, graceSeconds);
      log("chain stopped");
    },
    async start() {
      await start(container);
      const isReachable = () =>
        fetchBlockNumber(rpc).then(
          () => true,
          () => false,
        );
      if (await pollUntil(isReachable, startTimeoutMs)) return log("chain started");
      throw new ChangeError(`the chain did not respond within ${startTimeoutMs / 1_000} s`);
    },
    blockTimeSeconds: null,
  };
}
