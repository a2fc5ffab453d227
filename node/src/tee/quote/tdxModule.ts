/**
 * Checks the TDX module: its signer, and whether its version is up to date.
 *
 * @see Intel TDX DCAP quote verification library, TdxModuleIdentities; tee_tcb_svn[1] is the
 * module's major version, tee_tcb_svn[0] its security version
 */
import type { TcbInfo } from "../collateral/collateral.ts";
import { type Quote, rejected, unverifiable } from "./quote.ts";
import { type TcbState, versionState } from "./tcbLevels.ts";

/**
 * @throws QuoteError quote.rejected; quote.unverifiable when the TCB info does not describe the
 * module. The module may be newer, and the TCB info's source is not trusted to be up to date.
 */
export function tdxModuleState(
  { teeTcbSvn, mrSignerSeam, seamAttributes }: Quote,
  tcbInfo: TcbInfo,
): TcbState {
  const [version, major] = [teeTcbSvn.slice(0, 2), teeTcbSvn.slice(2, 4)];
  const id = `TDX_${major.toUpperCase()}`;
  // Modules before the first numbered one are described at the top level, without TCB levels.
  const versionedIdentity = tcbInfo.tdxModuleIdentities?.find((identity) => identity.id === id);
  const identity = major === "00" ? tcbInfo.tdxModule : versionedIdentity;
  if (identity === undefined) throw unverifiable(`the collateral describes no TDX module ${id}`);
  if (mrSignerSeam !== identity.mrsigner.toLowerCase()) {
    const expected = identity.mrsigner.toLowerCase();
    throw rejected("TDX module's signer", { expected, actual: mrSignerSeam });
  }
  const mask = BigInt(`0x${identity.attributesMask}`);
  const expected = BigInt(`0x${identity.attributes}`) & mask;
  if ((BigInt(`0x${seamAttributes}`) & mask) !== expected) {
    throw rejected("TDX module's attributes", {
      expected: `${identity.attributes.toLowerCase()} under mask ${identity.attributesMask.toLowerCase()}`,
      actual: seamAttributes,
    });
  }
  if (versionedIdentity === undefined || major === "00")
    return { tcbStatus: "UpToDate", advisoryIds: [] };
  return versionState("TDX module", Number.parseInt(version, 16), versionedIdentity.tcbLevels);
}
