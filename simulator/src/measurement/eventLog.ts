/** The event log as the guest agent writes it in its responses. */
import { bytesToHex } from "@noble/hashes/utils";
import { type MeasuredEvent, runtimeEventType } from "./register.ts";

export type EventLogEntry = {
  readonly imr: number;
  readonly event_type: number;
  readonly digest: string;
  readonly event: string;
  readonly event_payload: string;
};

/** The log with every digest and payload, as Info returns it. */
export function fullEventLog(events: readonly MeasuredEvent[]): readonly EventLogEntry[] {
  return events.map((event) => ({
    imr: event.imr,
    event_type: event.eventType,
    digest: bytesToHex(event.digest),
    event: event.name,
    event_payload: bytesToHex(event.payload),
  }));
}

/**
 * The log as real agents return it with a quote: firmware events have no payload, and run-time events have no digest. A
 * verifier must compute those digests itself, so that an event's name cannot be falsified.
 */
export function strippedEventLog(events: readonly MeasuredEvent[]): readonly EventLogEntry[] {
  return fullEventLog(events).map((entry) =>
    entry.event_type === runtimeEventType
      ? { ...entry, digest: "" }
      : { ...entry, event_payload: "" },
  );
}
