/** A verifier for many sidecars in one process. Each call queries the members, but all share the verdict on the same keys. */
import { createVerifier, type Verifier } from "../../../connect/verifier.ts";
import { formatPin } from "../../../verify/channel.ts";
import { missingEvidenceFindings } from "../../../verify/evidence.ts";
import type { Verdict } from "../../../verify/examine.ts";
import type { VerifyOptions } from "../../../verify/options.ts";
import { queryMembers } from "../../../verify/queryMembers.ts";

export async function createSharedVerifier(options: VerifyOptions): Promise<Verifier> {
  const verify = createVerifier(options);
  let report = await verify();
  let verifying: ReturnType<Verifier> | null = null;
  return async (method) => {
    const query = { ...method, nodeUrl: null, timeoutMs: options.timeoutMs, isLean: true };
    const { listedMembers } = await queryMembers(report.verdict.cluster, query);
    const pins = listedMembers.map(({ attestation, client }) =>
      attestation.kind === "answer" ? formatPin(client.peers()[0]?.key ?? "") : null,
    );
    if (pins.filter((pin) => pin !== null).length < report.verdict.quorum)
      return { ...report, trusted: [], verdict: failAllMembers(report.verdict) };
    if (report.verdict.members.every(({ pin }, position) => pin === pins[position])) return report;
    verifying ??= verify(method).finally(() => {
      verifying = null;
    });
    report = await verifying;
    return report;
  };
}

function failAllMembers(verdict: Verdict): Verdict {
  const findings = missingEvidenceFindings("too few members have sent a quote");
  const failure = { answers: false, passes: false, pin: null, findings };
  const members = verdict.members.map((member) => ({ ...member, ...failure }));
  return { ...verdict, members, passing: 0 };
}
