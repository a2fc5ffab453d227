/**
 * Quotes from real TDX machines. They are not part of the project, so their tests run only if DSTACK_QUOTES names a
 * folder with unchanged copies of them:
 *
 * - `dcap-qvl/`: from `sample/` of Phala-Network/dcap-qvl
 * - `near-mpc/`: from `crates/test-utils/assets/` of near/mpc
 * - `dstack/`: from `dstack/verifier/fixtures/` of Dstack-TEE/dstack
 * - `go-tdx-guest/`: from `testing/testdata/` of google/go-tdx-guest
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Collateral, collateralSchema } from "../../node/src/tee/collateral/collateral.ts";
import { verifyChainOfTrust } from "../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../node/src/tee/quote/intelRoot.ts";

const { DSTACK_QUOTES: folder = "" } = process.env;
export const hasQuotes = folder !== "";
export const readJson = (file: string) => JSON.parse(readFileSync(join(folder, file), "utf8"));

/** The files hold raw bytes, a JSON array of bytes, or the response to GetQuote. */
export function readQuote(file: string): Buffer {
  if (!file.endsWith(".json")) return readFileSync(join(folder, file));
  const json = readJson(file);
  return Array.isArray(json) ? Buffer.from(json) : Buffer.from(json.quote, "hex");
}

export function readCollateral(file: string): Collateral {
  const json = readJson(file);
  const toSnakeCase = (name: string) => name.replace(/[A-Z]/g, "_$&").toLowerCase();
  const fields = Object.keys(collateralSchema.shape).map((name) => [name, json[toSnakeCase(name)]]);
  return collateralSchema.parse(Object.fromEntries(fields));
}

export function verify(quoteFile: string, collateralFile: string, at: string) {
  return verifyChainOfTrust({
    quote: readQuote(quoteFile).toString("hex"),
    collateral: readCollateral(collateralFile),
    root: intelRoot,
    atMs: Date.parse(at),
  });
}
