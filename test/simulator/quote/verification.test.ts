// The published quote verifier on the complete path: agent, quote, PCCS, verdict.
import { createHash } from "node:crypto";
import { getCollateral, getCollateralAndVerify, QuoteVerifier } from "@phala/dcap-qvl";
import { DstackClientV0 } from "@phala/dstack-sdk";
import { describe, expect, test } from "vitest";
import { createPki } from "../../../simulator/src/pki/pki.ts";
import {
  fetchQuote,
  fetchQuoteStatus,
  nowSeconds,
  readRootCertificate,
  type SimulatorWithPccs,
  startWithPccs,
  verifyQuote,
} from "../pccs/support.ts";
import { replayDigests } from "../replayDigests.ts";
import { decodeAttestation } from "./scale.ts";

/** The library first checks that the root has issued and signed its revocation list. */
const foreignChain = /^CRL (?:issuer does not match|signature is invalid)/;
const hello = Buffer.from("hello".padEnd(64, "\0"));

describe("a quote", () => {
  test("a quote is accepted under the simulator's root, and contains the requested report data", async () => {
    const simulator = await startWithPccs();
    const quote = await fetchQuote(simulator);
    const collateral = await getCollateral(simulator.pccs, quote);
    const verifier = QuoteVerifier.newWithRootCa(readRootCertificate(simulator));
    const { status, advisory_ids, report } = verifier.verify(quote, collateral, nowSeconds());

    expect({ status, advisory_ids }).toEqual({ status: "UpToDate", advisory_ids: [] });
    expect(Buffer.from(report.asTd10()?.reportData ?? [])).toEqual(hello);
  });

  test("a quote is refused under Intel's root, and under the root of another seed", async () => {
    const simulator = await startWithPccs();
    const quote = await fetchQuote(simulator);
    const collateral = await getCollateral(simulator.pccs, quote);
    const other = await createPki("another seed", "default");
    const intelVerifier = QuoteVerifier.newProd();

    expect(() => intelVerifier.verify(quote, collateral, nowSeconds())).toThrow(foreignChain);
    expect(() => verifyQuote(Buffer.from(other.root.der), quote, collateral)).toThrow(foreignChain);
    await expect(getCollateralAndVerify(quote, simulator.pccs)).rejects.toThrow(foreignChain);
  });

  test.each([
    ["the header's user data", 28, "ISV enclave report signature is invalid"],
    ["the TD attributes", 170, "ISV enclave report signature is invalid"],
    ["MRTD", 184, "ISV enclave report signature is invalid"],
    ["register 3", 520, "ISV enclave report signature is invalid"],
    ["the report data", 568, "ISV enclave report signature is invalid"],
    ["the signature", 636, "ISV enclave report signature is invalid"],
    ["the attestation key", 700, "QE report hash mismatch"],
    ["the enclave's report", 770 + 64, "Signature is invalid for qe_report in quote"],
    ["the signature of that report", 1154, "Signature is invalid for qe_report in quote"],
    ["the authentication data", 1220, "QE report hash mismatch"],
  ])("a quote with a flipped bit in %s is rejected", async (_part, offset, reason) => {
    const simulator = await startWithPccs();
    const quote = await fetchQuote(simulator);
    const collateral = await getCollateral(simulator.pccs, quote);
    quote[offset] = (quote[offset] ?? 0) ^ 1;
    expect(() => verifyQuote(readRootCertificate(simulator), quote, collateral)).toThrow(reason);
  });

  test("a quote of another device is accepted with the same collateral", async () => {
    const simulator = await startWithPccs();
    const elsewhere = await startWithPccs({ device: "another" });
    const quote = await fetchQuote(elsewhere);

    expect(await fetchQuoteStatus(simulator, quote)).toBe("UpToDate");
    expect(quote).not.toEqual(await fetchQuote(simulator));
    expect(elsewhere.identity.deviceId).not.toBe(simulator.identity.deviceId);
  });

  test("a quote inside an attestation verifies like a bare quote", async () => {
    const simulator = await startWithPccs();
    const { attestation } = await new DstackClientV0(simulator.socket).attest("hello");
    const { quote, reportData } = decodeAttestation(Buffer.from(attestation, "hex"));

    expect(await fetchQuoteStatus(simulator, Buffer.from(quote))).toBe("UpToDate");
    expect(Buffer.from(reportData)).toEqual(hello);
  });
});

describe("with an injected fault", () => {
  test("the wrong-report-data fault signs wrong report data instead of the requested data", async () => {
    const simulator = await startWithPccs({ faults: ["wrong-report-data"] });
    const response = await new DstackClientV0(simulator.socket).getQuote(hello);
    const quote = Buffer.from(response.quote, "hex");

    expect(await fetchQuoteStatus(simulator, quote)).toBe("UpToDate");
    expect(response.report_data).toBe(hello.toString("hex"));
    expect(quote.subarray(568, 632)).toEqual(Buffer.from(hello.map((byte) => byte ^ 0xff)));
  });

  test("the debug fault makes the trust domain debuggable", async () => {
    const simulator = await startWithPccs({ faults: ["debug"] });
    const quote = await fetchQuote(simulator);
    await expect(fetchQuoteStatus(simulator, quote)).rejects.toThrow("Debug mode is enabled");
  });

  test("the replayed-quote fault makes each instance repeat its own first quote", async () => {
    const simulator = await startWithPccs({
      faults: ["replayed-quote"],
      instanceNames: ["node1", "node2"],
    });
    const [first, second] = simulator.identity.instances.map(({ socket }) => ({
      ...simulator,
      socket,
    }));
    const [quote, other] = [
      await fetchQuote(requireInstance(first), "one"),
      await fetchQuote(requireInstance(second), "two"),
    ];

    expect(await fetchQuote(requireInstance(first), "three")).toEqual(quote);
    expect(await fetchQuote(requireInstance(second), "three")).toEqual(other);
    expect(other).not.toEqual(quote);
    expect(await fetchQuoteStatus(simulator, quote)).toBe("UpToDate");
  });

  test("the foreign-root fault signs a quote under an unknown root", async () => {
    const simulator = await startWithPccs({ faults: ["foreign-root"] });
    const quote = await fetchQuote(simulator);
    await expect(fetchQuoteStatus(simulator, quote)).rejects.toThrow(foreignChain);
  });

  test("the bad-signature fault corrupts one bit of the signature", async () => {
    const simulator = await startWithPccs({ faults: ["bad-signature"] });
    const quote = await fetchQuote(simulator);
    await expect(fetchQuoteStatus(simulator, quote)).rejects.toThrow("signature is invalid");
  });

  test("several faults can be combined", async () => {
    const simulator = await startWithPccs({ faults: ["wrong-report-data", "bad-signature"] });
    const quote = await fetchQuote(simulator);
    expect(quote.subarray(568, 632)).not.toEqual(hello);
    await expect(fetchQuoteStatus(simulator, quote)).rejects.toThrow("signature is invalid");
  });
});

describe("an event log", () => {
  test("replaying an event log, with digests computed from names and payloads, gives the quote's RTMR3", async () => {
    const { log, quote } = await fetchQuoteWithLog(await startWithPccs());
    expect(replayLog(log)).toBe(quote.subarray(520, 568).toString("hex"));
  });

  test("with the wrong-event-log fault, replaying the event log does not give the quote's RTMR3", async () => {
    const simulator = await startWithPccs({ faults: ["wrong-event-log"] });
    const { log, quote } = await fetchQuoteWithLog(simulator);
    expect(await fetchQuoteStatus(simulator, quote)).toBe("UpToDate");
    expect(replayLog(log)).not.toBe(quote.subarray(520, 568).toString("hex"));
  });

  test("the wrong-event-log fault changes only a payload, so the digests of a `full` event log still match the quote", async () => {
    const simulator = await startWithPccs({ faults: ["wrong-event-log"], eventLog: "full" });
    const response = await new DstackClientV0(simulator.socket).getQuote("hello");
    const quote = Buffer.from(response.quote, "hex");
    expect(replayDigests(response.event_log)[3]).toBe(quote.subarray(520, 568).toString("hex"));
    expect(replayLog(JSON.parse(response.event_log))).not.toBe(
      replayDigests(response.event_log)[3],
    );
  });
});

type LogEntry = { readonly imr: number; readonly event: string; readonly event_payload: string };

function requireInstance(simulator: SimulatorWithPccs | undefined): SimulatorWithPccs {
  if (simulator === undefined) throw new Error("expected an instance");
  return simulator;
}

async function fetchQuoteWithLog(
  simulator: SimulatorWithPccs,
): Promise<{ log: LogEntry[]; quote: Buffer }> {
  const { quote, event_log } = await new DstackClientV0(simulator.socket).getQuote("hello");
  return { log: JSON.parse(event_log), quote: Buffer.from(quote, "hex") };
}

/** Computes register 3 without trusting the log's digests. */
function replayLog(log: readonly LogEntry[]): string {
  const sha384 = (...parts: readonly Buffer[]): Buffer =>
    createHash("sha384").update(Buffer.concat(parts)).digest();
  const type = Buffer.from("01000008", "hex");
  return log
    .filter(({ imr }) => imr === 3)
    .map(({ event, event_payload }) =>
      sha384(type, Buffer.from(`:${event}:`), Buffer.from(event_payload, "hex")),
    )
    .reduce((register, digest) => sha384(register, digest), Buffer.alloc(48))
    .toString("hex");
}
