/**
 * Reports the day on which a member's machine falls below Intel's level.
 *
 * Intel numbers its sets of levels. It serves the newest as early collateral, and makes each set the standard a year
 * after its date. A level carries the date of the last set that accepts it, so the next set's date decides. That date
 * may show only in the levels of another component, or in none. A PCCS cannot be asked for a set by its number.
 */
import type { Config } from "../../node/src/config/config.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { checkCollateral } from "../../node/src/tee/collateral/collateral.ts";
import { fetchCollateral } from "../../node/src/tee/collateral/pccs.ts";
import { toPem } from "../../node/src/tee/quote/certificates.ts";
import { readRoot, verifyChainOfTrust } from "../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../node/src/tee/quote/intelRoot.ts";
import { readPck } from "../../node/src/tee/quote/pck.ts";
import { parseQuote, QuoteError } from "../../node/src/tee/quote/quote.ts";
import { addYear } from "../../node/src/tee/quote/tcbGrace.ts";
import type { TcbState } from "../../node/src/tee/quote/tcbLevels.ts";
import { updateRemedy } from "../diagnoses/deadlines.ts";
import { type Diagnosis, doubtful, healthy, unjudged } from "../diagnoses/diagnosis.ts";
import { describeError } from "../lib/failure.ts";

export type UpdateSettings = Pick<Config, "pccsUrl" | "pccsCertificate" | "tcbGraceMs">;

/** A quote as one set of levels judges it. */
type Judgement = TcbState & { readonly set: number; readonly datesMs: readonly number[] };

/** @param quote lower-case hex */
export async function checkIntelUpdates(
  name: string,
  quote: string,
  settings: UpdateSettings,
  timeoutMs: number,
): Promise<readonly Diagnosis[]> {
  const check = `${name}: Intel's updates`;
  try {
    const standard = await judge(quote, "standard", settings, timeoutMs);
    // The members report a machine that is below the level already.
    if (standard.tcbStatus.startsWith("OutOfDate")) return [];
    const early = await judge(quote, "early", settings, timeoutMs);
    // Intel publishes more than one set a year, so one is always pending.
    if (early.set <= standard.set) throw new Error("the PCCS ignores update=early");
    if (early.tcbStatus === standard.tcbStatus)
      return [healthy(check, `its machine meets Intel's newest level, of set ${early.set}`)];
    return [doubtful(check, printable(describeFall(standard, early, settings)), updateRemedy)];
  } catch (error) {
    const remedy = "expected a PCCS_URL that serves Intel's early collateral";
    return [unjudged(check, printable(describeError(error)), remedy)];
  }
}

/** @throws Error unless the collateral is valid, and has the same root as the quote */
async function judge(
  quote: string,
  update: "standard" | "early",
  { pccsUrl: url, pccsCertificate: certificate }: UpdateSettings,
  timeoutMs: number,
): Promise<Judgement> {
  const pck = readPck(parseQuote(Uint8Array.fromHex(quote)));
  const pem = toPem(pck.chain.slice(-1));
  const root = readRoot(Buffer.from(pem));
  // Any other root is the member's own word, so no URL in it is fetched.
  const source = root.x509.raw.equals(readRoot(Buffer.from(intelRoot)).x509.raw) ? { root } : {};
  const collateral = await fetchCollateral(pck, { url, certificate, timeoutMs, update, ...source });
  const checked = checkCollateral(collateral, root);
  const { tcbLevels, tdxModuleIdentities = [], tcbEvaluationDataNumber: set = 0 } = checked.tcbInfo;
  const levels = [...tcbLevels, ...tdxModuleIdentities.flatMap((module) => module.tcbLevels)];
  const datesMs = [...new Set(levels.map(({ tcbDate }) => Date.parse(tcbDate)))];
  const request = { quote, collateral, checked, root: pem, atMs: Date.now() };
  const state = await verifyChainOfTrust(request).catch((error: unknown) => {
    // Standard collateral has accepted this quote, so the new levels are the reason.
    if (update === "early" && error instanceof QuoteError && error.fault.code === "quote.rejected")
      return { tcbStatus: "Revoked", advisoryIds: [] };
    throw error;
  });
  return { ...state, set, datesMs };
}

export function describeFall(
  standard: Judgement,
  early: Judgement,
  { tcbGraceMs }: Pick<Config, "tcbGraceMs">,
): string {
  const { tcbStatus, advisoryIds, missedUpdate } = early;
  const pendingMs = early.datesMs.filter((ms) => ms > Math.max(...standard.datesMs));
  const missedMs = pendingMs.filter((ms) => ms > (missedUpdate?.levelDateMs ?? 0));
  const fallMs = addYear(Math.min(...missedMs, Math.max(...early.datesMs)));
  const isFixed = missedUpdate !== undefined && pendingMs.length === early.set - standard.set;
  const basis = isFixed
    ? "fixed by Intel's signed dates"
    : "estimated, because Intel's collateral does not date the change";
  const graceMs = missedUpdate === undefined ? 0 : tcbGraceMs;
  const grace = graceMs === 0 ? "no grace period" : `a grace period until ${day(fallMs + graceMs)}`;
  const status = [tcbStatus, ...advisoryIds].join(", ");
  return `its machine falls below Intel's level on ${day(fallMs)} (${basis}), with ${grace}: ${status}`;
}

const day = (ms: number): string => new Date(ms).toISOString().slice(0, 10);
