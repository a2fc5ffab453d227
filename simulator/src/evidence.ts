/**
 * The attestation evidence of an instance: a signed quote, and the event log from which its registers can be
 * recomputed. Malicious and broken hosts are simulated here.
 */
import type { QuoteFault } from "./faults.ts";
import { type Evidence, type Instance, tdReport } from "./instance.ts";
import { type MeasuredEvent, registerBytes } from "./measurement/register.ts";
import {
  debuggable,
  encodeQuote,
  encodeSignedRegion,
  quotingEnclaveId,
  toVersion5,
  type Version5Body,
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
  const version4 = encodeSignedRegion(
    faults.includes("debug") ? debuggable(report) : report,
    quotingEnclaveId,
  );
  const body = selectVersion5Body(instance);
  const region = body === null ? version4 : toVersion5(version4, body);
  const quote = encodeQuote(region, instance.app.signQuote(region));
  // The signature follows the length of the authentication data.
  if (faults.includes("bad-signature")) flipBit(quote, region.length + 4);
  return quote;
}

/** Like Intel's quoting enclave, chooses version 5 if version 4 cannot describe the machine. Null means version 4. */
function selectVersion5Body({ app, tdxModuleUpdates }: Instance): Version5Body | null {
  const { quoteBody = null, tdxSvn, faults } = app.settings;
  const hasServiceTd = faults.includes("service-td");
  const needsTdx15 = hasServiceTd || tdxModuleUpdates.length > 0;
  const type = needsTdx15 && quoteBody !== 4 ? 3 : quoteBody;
  if (type === null) return null;
  return {
    type,
    teeTcbSvn2: tdxModuleUpdates.at(-1) ?? tdxSvn,
    mrServiceTd: new Uint8Array(registerBytes).fill(hasServiceTd ? 0x57 : 0),
  };
}

/** Changes an event that no other check reads, so that only a replay of the log detects the change. */
function falsifyEvent(event: MeasuredEvent): MeasuredEvent {
  const isUnread = event.name === "mr-kms" || event.name === "gpu-policy-hash";
  return isUnread ? { ...event, payload: complement(event.payload) } : event;
}

function complement(bytes: Uint8Array): Uint8Array {
  return bytes.map((byte) => byte ^ 0xff);
}

function flipBit(bytes: Uint8Array, offset: number): void {
  bytes[offset] = (bytes[offset] ?? 0) ^ 1;
}
