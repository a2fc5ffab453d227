/**
 * How up to date a platform and the enclave that signs its quotes are, by Intel's algorithm.
 *
 * The library that verifies quotes has a TCB status too, which is not used: the grace period needs the date of the level
 * that a platform misses. The first two TDX components are the TDX module's own version. If the module has an identity of
 * its own, that identity has the levels for them (`tdxModule.ts`), and the platform's levels do not apply.
 *
 * @see Intel SGX and TDX Provisioning Certification Service API, version 4, "Get TDX TCB Info"
 * @see Intel DCAP quote verification library, TcbLevelCheck and TdxModuleCheck
 */
import { hexToBytes } from "@noble/hashes/utils.js";
import { tcbStatuses } from "../../runtime/attestation.ts";
import type { TcbInfo, VersionLevel } from "../collateral/collateral.ts";
import type { Pck } from "./pck.ts";
import { type Quote, rejected } from "./quote.ts";
import { findMissedUpdate, type MissedUpdate, type TcbLevel } from "./tcbGrace.ts";

export type TcbState = {
  readonly tcbStatus: string;
  readonly advisoryIds: readonly string[];
  /** Present if a grace period can apply. */
  readonly missedUpdate?: MissedUpdate;
};

/**
 * The platform's state is that of the first TCB level whose minimum versions it meets in every component.
 *
 * @throws QuoteError quote.rejected when it meets no level
 */
export function platformState(
  { teeTcbSvn }: Quote,
  { tcb }: Pck,
  { tcbLevels }: TcbInfo,
): TcbState {
  const tdx = Array.from(hexToBytes(teeTcbSvn));
  const hasOwnVersion = (tdx[1] ?? 0) > 0;
  const comparedFrom = hasOwnVersion ? 2 : 0;
  const level = tcbLevels.find(
    ({ tcb: minimums }) =>
      tcb.pceSvn >= minimums.pcesvn &&
      meetsMinimums(tcb.components, minimums.sgxtcbcomponents) &&
      meetsMinimums(tdx.slice(comparedFrom), minimums.tdxtcbcomponents.slice(comparedFrom)),
  );
  if (level !== undefined) return toTcbState(level, tcbLevels);
  throw rejected("TCB level", {
    expected: "one that Intel lists for this model",
    actual: `too low (processor ${tcb.components}, PCE ${tcb.pceSvn}, TDX ${tdx})`,
  });
}

function meetsMinimums(
  svns: readonly number[],
  minimums: readonly { readonly svn: number }[],
): boolean {
  return minimums.every(({ svn }, component) => (svns[component] ?? 0) >= svn);
}

/**
 * The state of a module or an enclave, which has one security version instead of components.
 *
 * @param componentName for example "TDX module"
 * @throws QuoteError quote.rejected when the version is below all levels
 */
export function versionState(
  componentName: string,
  isvSvn: number,
  levels: readonly VersionLevel[],
): TcbState {
  const level = levels.find(({ tcb }) => isvSvn >= tcb.isvsvn);
  if (level !== undefined) return toTcbState(level, levels);
  const minimumSvn = Math.min(...levels.map(({ tcb }) => tcb.isvsvn));
  throw rejected(`${componentName}'s version`, {
    expected: `at least ${minimumSvn}`,
    actual: `${isvSvn}`,
  });
}

function toTcbState(level: TcbLevel, levels: readonly TcbLevel[]): TcbState {
  const state = { tcbStatus: level.tcbStatus, advisoryIds: level.advisoryIDs ?? [] };
  const missedUpdate = findMissedUpdate(level, levels);
  return missedUpdate === null ? state : { ...state, missedUpdate };
}

/** From best to worst. Any other status is worse than all of these. */
const severities: readonly string[] = [...tcbStatuses, "Revoked"];

/**
 * Combines the state of a platform with the state of one of its parts: its TDX module, or the enclave that signs its
 * quotes.
 */
export function combineTcbStates(platform: TcbState, part: TcbState): TcbState {
  const advisoryIds = [...new Set([...platform.advisoryIds, ...part.advisoryIds])];
  const state = { tcbStatus: combineStatuses(platform.tcbStatus, part.tcbStatus), advisoryIds };
  const missedUpdates = [platform, part].flatMap(({ missedUpdate }) => missedUpdate ?? []);
  if (missedUpdates.length === 0) return state;
  const missedUpdate = {
    requiredFromMs: Math.min(...missedUpdates.map(({ requiredFromMs }) => requiredFromMs)),
    levelDateMs: Math.min(...missedUpdates.map(({ levelDateMs }) => levelDateMs)),
    // A part without a grace period keeps its status, so the other part's grace period does not cover it.
    statusIfUpdated: combineStatuses(
      platform.missedUpdate?.statusIfUpdated ?? platform.tcbStatus,
      part.missedUpdate?.statusIfUpdated ?? part.tcbStatus,
    ),
  };
  return { ...state, missedUpdate };
}

function combineStatuses(first: string, second: string): string {
  const both = [first, second];
  if (both.includes("OutOfDate") && both.some((status) => status.startsWith("Configuration"))) {
    return "OutOfDateConfigurationNeeded";
  }
  return getSeverity(second) > getSeverity(first) ? second : first;
}

function getSeverity(status: string): number {
  const index = severities.indexOf(status);
  return index < 0 ? severities.length : index;
}
