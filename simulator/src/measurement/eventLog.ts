/** The event log as the guest agent writes it in its responses. */
import { bytesToHex } from "@noble/hashes/utils.js";
import { acpiEventType } from "./osImage.ts";
import { type MeasuredEvent, runtimeEventType } from "./register.ts";

export type EventLogEntry = {
  readonly imr: number;
  readonly event_type: number;
  readonly digest: string;
  readonly event: string;
  readonly event_payload: string;
  readonly version?: 2;
  readonly preimage?: string;
};

/** The log with every digest and payload. */
export function fullEventLog(events: readonly MeasuredEvent[]): readonly EventLogEntry[] {
  return events.map((event) => ({
    imr: event.imr,
    event_type: event.eventType,
    digest: bytesToHex(event.digest),
    event: event.name,
    event_payload: bytesToHex(event.payload),
    ...(event.preimage === undefined ? {} : { version: 2, preimage: bytesToHex(event.preimage) }),
  }));
}

/**
 * The log as real agents return it with a quote: unnamed firmware events have no payload, and run-time events have no digest. A
 * verifier must compute those digests itself, so that an event's name cannot be falsified.
 */
export function strippedEventLog(events: readonly MeasuredEvent[]): readonly EventLogEntry[] {
  return compactEventLog(events).map((entry) =>
    entry.event_type === runtimeEventType ? { ...entry, digest: "" } : entry,
  );
}

/** The log with every digest, but without the payloads of unnamed firmware events, as Info of the 0.6 series returns it. */
export function compactEventLog(events: readonly MeasuredEvent[]): readonly EventLogEntry[] {
  return fullEventLog(events).map((entry) =>
    entry.event_type === runtimeEventType ||
    (entry.event_type === acpiEventType && entry.event !== "")
      ? entry
      : { ...entry, event_payload: "" },
  );
}
