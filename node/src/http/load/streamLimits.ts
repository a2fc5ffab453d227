/** Keeps the open watches of services from taking the connections and the time that short calls need. */
import { overloaded } from "../../runtime/calls/calls.ts";

/** @returns a function to call once, when the stream has ended @throws CallError overloaded */
export type AdmitStream = () => () => void;

export function createStreamLimit(streamsMax: number): AdmitStream {
  let openCount = 0;
  return () => {
    if (openCount >= streamsMax) throw overloaded("watches");
    openCount += 1;
    return () => {
      openCount -= 1;
    };
  };
}

export type TakeTurn = <Result>(work: () => Promise<Result>) => Promise<Result>;

/** Sending an event takes about 0.15 ms. Turns must be short, because Node.js accepts one connection in each. */
const streamsPerTurn = 16;

/**
 * Lets only a few streams work in each turn of the event loop. Otherwise one change would queue thousands of them ahead of
 * every call, and their writes to sockets would delay the heartbeats.
 */
export function createTurns(): TakeTurn {
  const waiting: (() => void)[] = [];
  let runningCount = 0;

  function startNext(): void {
    const start = waiting.shift();
    if (start === undefined) runningCount -= 1;
    else start();
  }

  return async (work) => {
    if (runningCount < streamsPerTurn) runningCount += 1;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      setImmediate(startNext);
    }
  };
}
