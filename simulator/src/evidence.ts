/**
 * The attestation evidence of an instance: a signed quote, and the event log from which its registers can be
 * recomputed. Malicious and broken hosts are simulated here.
 */
import type { QuoteFault } from "./faults.ts";
import { type Evidence, type Instance, tdReport } from "./instance.ts";
import type { MeasuredEvent } from "./measurement/register.ts";
import {
  debuggable,
  encodeQuote,
  encodeSignedRegion,
  quotingEnclaveId,
  signatureOffset,
} from "./quote/layout.ts";

/**
 * Creates evidence for the current values of the registers.
 * @param reportData 64 bytes
 */
export function createEvidence(instance: Instance, reportData: Uint8Array): Evidence {
  const { faults } = instance.app.settings;
  const [replayed] = faults.includes("replayed-quote") ? instance.firstEvidence : [];
  if (replayed !== undefined) return replayed;

  const evidence = {
    quote: signedQuote(instance, reportData, faults),
    events: faults.includes("wrong-event-log")
      ? instance.events.map(falsifyEvent)
      : [...instance.events],
  };
  if (instance.firstEvidence.length === 0) instance.firstEvidence.push(evidence);
  return evidence;
}

function signedQuote(
  instance: Instance,
  reportData: Uint8Array,
  faults: readonly QuoteFault[],
): Uint8Array {
  const quotedData = faults.includes("wrong-report-data") ? complement(reportData) : reportData;
  const report = tdReport(instance, quotedData);
  const region = encodeSignedRegion(
    faults.includes("debug") ? debuggable(report) : report,
    quotingEnclaveId,
  );
  const quote = encodeQuote(region, instance.app.signQuote(region));
  if (faults.includes("bad-signature")) flipBit(quote, signatureOffset);
  return quote;
}

/** Changes an event that no other check reads, so that only a replay of the log detects the change. */
function falsifyEvent(event: MeasuredEvent): MeasuredEvent {
  return event.name === "mr-kms" ? { ...event, payload: complement(event.payload) } : event;
}

function complement(bytes: Uint8Array): Uint8Array {
  return bytes.map((byte) => byte ^ 0xff);
}

function flipBit(bytes: Uint8Array, offset: number): void {
  bytes[offset] = (bytes[offset] ?? 0) ^ 1;
}
