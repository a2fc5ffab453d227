/** The history of elections as this member sees it: one plain log line for each event. The latest are kept. */
import type { Log } from "../ports.ts";

export type ElectionEvent = {
  /** Milliseconds since the Unix epoch, by this node's clock. */
  readonly timeMs: number;
  readonly event:
    | "suspected"
    | "voted"
    | "withdrawn"
    | "unrecorded"
    | "recorded"
    | "overruled"
    | "new-leader"
    | "joined"
    | "left";
  /** The same text as in the log. */
  readonly message: string;
};

export type ElectionLine = Omit<ElectionEvent, "timeMs"> & {
  /** Further fields for the log. */
  readonly fields: object;
};

export type ElectionLog = {
  write(line: ElectionLine): void;
  /** Oldest first. */
  latest(): readonly ElectionEvent[];
};

const eventsMax = 32;

export function createElectionLog(log: Log, wallMs: () => number): ElectionLog {
  let events: readonly ElectionEvent[] = [];
  return {
    write({ event, message, fields }) {
      events = [...events, { timeMs: wallMs(), event, message }].slice(-eventsMax);
      log.info({ election: event, ...fields }, message);
    },
    latest: () => events,
  };
}
