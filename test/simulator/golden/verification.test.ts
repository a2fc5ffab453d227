// Here the published verifier accepts quotes from other sources in the same setup. So if it refuses a quote in other
// tests, the quote is at fault.
import { QuoteVerifier } from "@phala/dcap-qvl";
import { describe, expect } from "vitest";
import { enclaveIdentity, tcbInfo, validityAt } from "../../../simulator/src/pccs/documents.ts";
import { fetchQuote, startWithPccs } from "../pccs/support.ts";
import { golden, vectors } from "./vectors.ts";

const daySeconds = 24 * 60 * 60;
/** The library first checks that the root has issued its revocation list. */
const foreignRoot = "CRL issuer does not match the expected issuer certificate";

describe("a quote from real hardware", () => {
  golden("a real quote verifies under Intel's root at its date, but not 60 days later", () => {
    const { quote, collateral, verify_at_unix, expected_status } = vectors().tdx_quote_verify_intel;
    const bytes = Buffer.from(quote, "hex");
    const verifier = QuoteVerifier.newProd();
    expect(verifier.verify(bytes, collateral, verify_at_unix).status).toBe(expected_status);
    const later = verify_at_unix + 60 * daySeconds;
    expect(() => verifier.verify(bytes, collateral, later)).toThrow("CRL is expired");
  });

  golden("a real quote is refused under a development root", () => {
    const { tdx_quote_verify_intel, tdx_quote_verify_dev } = vectors();
    const { quote, collateral, verify_at_unix } = tdx_quote_verify_intel;
    const root = Buffer.from(tdx_quote_verify_dev.root_der, "hex");
    const verify = (): unknown =>
      QuoteVerifier.newWithRootCa(root).verify(
        Buffer.from(quote, "hex"),
        collateral,
        verify_at_unix,
      );
    expect(verify).toThrow(foreignRoot);
  });
});

describe("a quote under another development root", () => {
  golden(
    "a quote of another development root verifies under that root, and is refused under Intel's root",
    () => {
      const recorded = vectors().tdx_quote_verify_dev;
      const { collateral, verify_at_unix } = recorded;
      const quote = Buffer.from(recorded.quote, "hex");
      const own = QuoteVerifier.newWithRootCa(Buffer.from(recorded.root_der, "hex"));
      expect(own.verify(quote, collateral, verify_at_unix).status).toBe(recorded.expected_status);
      expect(() => QuoteVerifier.newProd().verify(quote, collateral, verify_at_unix)).toThrow(
        foreignRoot,
      );
    },
  );
});

describe("compared with Intel's documents", () => {
  golden("the simulator's collateral has the same fields as Intel's, in the same order", () => {
    const { collateral } = vectors().tdx_quote_verify_intel;
    const validity = validityAt(new Date(), []);
    expect(shape(JSON.parse(tcbInfo(validity, ["out-of-date"])))).toEqual(
      shape(JSON.parse(collateral.tcb_info)),
    );
    expect(shape(JSON.parse(enclaveIdentity(validity)))).toEqual(
      shape(JSON.parse(collateral.qe_identity)),
    );
  });

  golden("a simulated quote has its parts at the same offsets as a real quote", async () => {
    const real = Buffer.from(vectors().tdx_quote_verify_intel.quote, "hex");
    const own = await fetchQuote(await startWithPccs());
    for (const [offset, length] of fixedParts) {
      const part = own.subarray(offset, offset + length).toString("hex");
      expect(part, `at ${offset}`).toBe(real.subarray(offset, offset + length).toString("hex"));
    }
  });
});

/** Version, key type and TEE type; vendor; attributes; certification types; authentication data. */
const fixedParts = [
  [0, 8],
  [12, 16],
  [168, 8],
  [764, 2],
  [1218, 36],
] as const;

/** The names of fields, in order, of an object and of the last object in each array. */
function shape(value: unknown): unknown {
  if (Array.isArray(value)) return shape(value.at(-1));
  if (typeof value !== "object" || value === null) return null;
  return Object.entries(value).map(([name, field]) => [name, shape(field)]);
}
