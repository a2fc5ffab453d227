/** Verifies a cluster, and then audits it. */

import type { Address } from "../deploymentState/deployment.ts";
import { withReadRetries } from "../lib/patientEndpoint.ts";
import { type AuditSources, audit } from "./audit/audit.ts";
import type { Audit, MeasuredMember } from "./audit/facts.ts";
import type { MemberVerdict } from "./examine.ts";
import { findGrantWarnings } from "./grants/describeGrants.ts";
import { listPrivateGrants } from "./grants/listPrivateGrants.ts";
import { readHolders } from "./holders.ts";
import type { VerifyOptions } from "./options.ts";
import { listRecoveries } from "./recoveries/listRecoveries.ts";
import { isAccepted, memberName, type Report } from "./report.ts";
import { checkMinDelay, type DelayPolicy } from "./timelock/checkMinDelay.ts";
import { listPending, toUnreadOperations } from "./timelock/listPending.ts";
import { examineCluster, withMemberNames } from "./verifyTarget.ts";

export const simulatedAudit: Audit = {
  facts: null,
  summary: [],
  warnings: [
    {
      topic: "simulator",
      found: "this cluster's quotes are simulated, so they prove nothing",
      remedy: "keep real data on dstack",
    },
  ],
};

/**
 * A cluster that fails verification is not audited, because the audit relies on the members' quotes. Its pending
 * operations are listed all the same.
 *
 * @throws UsageError; Error if the chain cannot be read
 */
export async function auditCluster(
  options: VerifyOptions,
  sources: AuditSources,
  delayPolicy?: DelayPolicy,
): Promise<Report> {
  const { root, timeoutMs, strict: isStrict = false } = options;
  const examined = await examineCluster(options, {}, (rpc) => withReadRetries(rpc, timeoutMs));
  const verified = await withMemberNames(examined);
  const { cluster, members } = verified.verdict;
  const { endpoints } = verified.target;
  const contract = cluster.contract as Address;
  const pending = await listPending(endpoints, { contract }).catch(toUnreadOperations);
  const report = {
    ...verified,
    holders: await readHolders(endpoints, cluster, (wallet) => memberName(wallet, verified)),
    pendingOperations: pending,
    recoveries: await listRecoveries(endpoints, cluster, pending),
    ...(delayPolicy && { minDelay: checkMinDelay(pending, delayPolicy) }),
  };
  if (!isAccepted(verified)) return report;
  const passing = members.filter(({ passes }) => passes);
  const privateGrants = await listPrivateGrants({
    endpoints,
    cluster,
    members: passing,
    timeoutMs,
  });
  if (root === "dev") return { ...report, audit: simulatedAudit, privateGrants, isStrict };
  const result = await audit({
    record: sources.record,
    kms: sources.kms,
    standby: sources.standby,
    osImage: sources.osImage,
    endpoints,
    cluster,
    members: passing.map((member) => toMeasured(member, report)),
    otherMembers: members.flatMap(({ passes, wallet }) =>
      passes ? [] : memberName(wallet, report),
    ),
    composeHashes: [],
    timeoutMs,
    isSimulated: !verified.trust.rootIsIntels,
  });
  const warnings = [...result.warnings, ...findGrantWarnings(privateGrants)];
  return { ...report, audit: { ...result, warnings }, privateGrants, isStrict };
}

/** Takes the measurements from the checks that the member has passed. */
export function toMeasured(
  { wallet, endpoint, findings }: MemberVerdict,
  report: Report,
): MeasuredMember {
  const read = (name: string) => {
    const finding = findings.find(({ check }) => check === name);
    if (finding === undefined) throw new Error(`${wallet} has passed without the check "${name}"`);
    return finding.actual;
  };
  const osImage = read("OS image");
  return {
    name: memberName(wallet, report),
    endpoint,
    composeHash: `0x${read("compose hash")}`,
    osImageHash: osImage === "none" ? null : `0x${osImage}`,
    deviceId: `0x${read("device")}`,
    kmsRoot: read("KMS root"),
  };
}
