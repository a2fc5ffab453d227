/** Pauses a job's program while its creator or this machine's owner asks for that. */
import { setTimeout as delay } from "node:timers/promises";
import { describeError } from "../../../lib/failure.ts";
import type { RunningProgram } from "./program.ts";

export type PauseControl = {
  /** @param cpu processors that the program may use */
  begin(running: Pick<RunningProgram, "pause">, cpu: number): void;
  request(requester: "creator" | "owner", shouldPause: boolean): void;
  /** Processors that the program may be using now. */
  cpu(): number;
  end(): void;
};

const retryMs = 250;
const failuresUntilLogged = 20;

export function createPauseControl(log: (text: string) => void): PauseControl {
  const requestedBy = new Set<"creator" | "owner">();
  let program: { readonly running: Pick<RunningProgram, "pause">; readonly cpu: number } | null =
    null;
  let isPaused = false;
  let changing: Promise<void> = Promise.resolve();

  // Changes run one after the other, because concurrent ones could finish in any order.
  function adjust(): void {
    changing = changing.then(applyRequests);
  }

  /** Keeps trying, because a container may not have started yet, and a busy host may fail to freeze it. */
  async function applyRequests(): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      const shouldPause = requestedBy.size > 0;
      if (program === null || isPaused === shouldPause) return;
      try {
        await program.running.pause(shouldPause);
        isPaused = shouldPause;
        return;
      } catch (error) {
        if (attempt === failuresUntilLogged)
          log(`still trying to ${shouldPause ? "pause" : "resume"}: ${describeError(error)}`);
      }
      await delay(retryMs);
    }
  }

  return {
    begin(running, cpu) {
      program = { running, cpu };
      adjust();
    },
    request(requester, shouldPause) {
      if (shouldPause) requestedBy.add(requester);
      else requestedBy.delete(requester);
      adjust();
    },
    cpu: () => (program === null || isPaused ? 0 : program.cpu),
    end() {
      program = null;
    },
  };
}
