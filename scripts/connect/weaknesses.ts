/**
 * The audit of `verify`, repeated with each verification. It refuses the fatal weaknesses, and with `--strict` all of them.
 *
 * An outage is not a weakness. So this remembers each fact that it has found out, and uses it while the member or the
 * chain that supplied it is unreachable. The contract's facts can change, so they last only for the grace period.
 */
import { setTimeout as pause } from "node:timers/promises";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import type { Bytes32 } from "../deploymentState/deployment.ts";
import { describeError } from "../lib/failure.ts";
import { withRateLimitRetries } from "../lib/patientEndpoint.ts";
import { printError } from "../lib/terminal.ts";
import { fetchPermissionsState } from "../verify/audit/askMembers.ts";
import { type AuditSources, buildContractQuery, examineFiles } from "../verify/audit/audit.ts";
import type {
  ContractFacts,
  MeasuredFile,
  MeasuredMember,
  Warning,
} from "../verify/audit/facts.ts";
import { readContractFacts } from "../verify/audit/readContractFacts.ts";
import { describeController } from "../verify/audit/summary.ts";
import { describeWarning, findWeaknesses } from "../verify/audit/warnings.ts";
import { simulatedAudit, toMeasured } from "../verify/auditCluster.ts";
import type { VerifyOptions } from "../verify/options.ts";
import type { Report } from "../verify/report.ts";
import { startAge } from "./lastVerdicts.ts";
import { type AuditEndpoint, withRepeatedViews } from "./repeatedViews.ts";
import type { ConnectReport } from "./verifier.ts";

/** @throws ChainError only if it has never read the contract's facts */
export type WeaknessCheck = (
  report: Report & Pick<ConnectReport, "chainGraceMs">,
) => Promise<WeaknessVerdict>;

export type WeaknessVerdict = {
  /** Why the cluster is refused, on several lines; null if it is accepted. */
  readonly refusal: string | null;
  /** False if the contract's facts were due to be read again, and that has not succeeded yet. */
  readonly isCurrent: boolean;
  /** The endpoints of members whose file could not be fetched yet. They must get no connections. */
  readonly unjudged?: readonly string[];
  /** Set if the contract's facts are older than the grace period. */
  readonly outage?: string;
};

/** How old the contract's facts may be: while a failing member causes frequent verifications, and otherwise. */
const factsMsMax = { retry: 240_000, regular: 25_000 };
/** A slower read goes on in the background, because clients may be waiting for a restarted member. */
const readWaitMs = 3_000;

/** @param strictSources null without `--strict` */
export function createWeaknessCheck(
  options: VerifyOptions,
  strictSources: AuditSources | null,
): WeaknessCheck {
  const isStrict = strictSources !== null;
  const sources: AuditSources = strictSources ?? { record: null };
  const trusted = {
    standbyKeys: sources.standby ?? [],
    osImages: sources.osImage,
    composeHashes: options.composeHash.map((hash): Bytes32 => `0x${hash}`),
  };
  const measured = new Map<string, MeasuredMember>();
  const knownFiles = new Map<Bytes32, MeasuredFile>();
  const readFacts = createFactsReader(options, sources);
  let isWeak = false;
  let hasPassed = false;
  let acceptedOwner = "";

  function hasKnownFile({ composeHash }: MeasuredMember): boolean {
    const file = knownFiles.get(composeHash);
    return file !== undefined && !file.isWithheld;
  }

  /** The contract's members as they last passed verification, except those that went down before they served their file. */
  function recallMembers(report: Report): readonly MeasuredMember[] {
    return report.verdict.members.flatMap((member) => {
      if (member.passes) measured.set(member.wallet, toMeasured(member, report));
      const last = measured.get(member.wallet);
      return last !== undefined && (member.passes || hasKnownFile(last)) ? last : [];
    });
  }

  /** A file cannot change, because its hash is in the quote. */
  async function recallFiles(members: readonly MeasuredMember[]): Promise<readonly MeasuredFile[]> {
    const unknown = members.filter((member) => !hasKnownFile(member));
    for (const file of await examineFiles(unknown, { ...sources, timeoutMs: options.timeoutMs }))
      knownFiles.set(file.composeHash, file);
    return [...knownFiles].flatMap(([composeHash, file]) => {
      const names = members.flatMap((each) => (each.composeHash === composeHash ? each.name : []));
      return names.length === 0 ? [] : { ...file, members: names };
    });
  }

  return async (report) => {
    if (options.root === "dev")
      return {
        refusal: isStrict ? formatRefusal(simulatedAudit.warnings, true) : null,
        isCurrent: true,
      };
    const members = recallMembers(report);
    const isRetry = !isWeak && report.verdict.members.some(({ passes }) => !passes);
    const [allFiles, { facts, ageMs, isCurrent }] = await Promise.all([
      recallFiles(members),
      readFacts(report, members, isRetry ? factsMsMax.retry : factsMsMax.regular),
    ]);
    // After the first contact, a member whose file does not arrive counts like one that is down, so that its host cannot
    // cut clients off from the other members.
    const served = allFiles.filter(({ isWithheld }) => !isWithheld);
    const files = hasPassed && served.length > 0 ? served : allFiles;
    const judged = selectMembers(members, files);
    const contract = hasPassed ? withoutRotation(facts) : facts;
    // A file's settings decide whether permissions are on, so members are asked only if those cannot be read.
    const unread = selectMembers(
      members,
      served.filter(({ content }) => "unknown" in content),
    );
    const arePermissionsOn = await fetchPermissionsState(unread, options.timeoutMs);
    const warnings = findWeaknesses(
      { members: judged, otherMembers: [], files, arePermissionsOn, contract, anchor: null },
      { ...trusted, isSimulated: !report.trust.rootIsIntels },
    ).filter(({ isFatal }) => isStrict || isFatal);
    isWeak = warnings.length > 0;
    hasPassed ||= !isWeak;
    const owner = describeController(facts.owner);
    if (isStrict && !isWeak && owner !== acceptedOwner) {
      acceptedOwner = owner;
      printError(`--strict accepts the contract's owner: ${owner}`);
    }
    const unjudged = report.verdict.members.flatMap(({ wallet, endpoint }) =>
      judged.some((each) => each === measured.get(wallet)) ? [] : endpoint,
    );
    const verdict = {
      refusal: isWeak ? formatRefusal(warnings, isStrict) : null,
      isCurrent,
      unjudged,
    };
    if (ageMs() <= report.chainGraceMs) return verdict;
    const outage =
      "it has not read the contract's facts within its grace period (see CHAIN_GRACE_MS)";
    return { ...verdict, outage };
  };
}

function selectMembers(
  members: readonly MeasuredMember[],
  files: readonly MeasuredFile[],
): readonly MeasuredMember[] {
  return members.filter((member) => files.some((file) => file.composeHash === member.composeHash));
}

/** The KMS decides when its root changes, and a cluster needs days to follow if a timelock owns it. */
function withoutRotation(facts: ContractFacts): ContractFacts {
  const kmsRoots = facts.kmsRoots.filter(({ standing }) =>
    ["foreign", "unknown"].includes(standing),
  );
  return { ...facts, kmsRoots };
}

function formatRefusal(warnings: readonly Warning[], isStrict: boolean): string {
  const lines = warnings.map((warning) => printable(`  ${describeWarning(warning)}`));
  if (!isStrict) return ["This cluster is unsafe, so nothing is forwarded:", ...lines].join("\n");
  const hint = warnings.some(({ topic }) => topic === "release")
    ? [
        "Without a record of releases, name each file that passes `verify --strict` with --compose-hash.",
      ]
    : [];
  return ["--strict refuses this cluster:", ...lines, ...hint].join("\n");
}

type Reading = {
  readonly facts: ContractFacts;
  readonly ageMs: () => number;
  /** What the members ran at that time. */
  readonly measurements: string;
};

/** Reads the contract's facts when they are old, or a member runs something else. */
function createFactsReader(options: VerifyOptions, sources: AuditSources) {
  let endpoints: readonly AuditEndpoint[] = [];
  let last: Reading | null = null;
  let reading: Promise<Reading> | null = null;

  async function read({ target, verdict }: Report, members: readonly MeasuredMember[]) {
    const { cluster } = verdict;
    const composeHashes = last?.facts.composeHashes ?? [];
    const query = buildContractQuery({ ...sources, cluster, members, composeHashes });
    const previous = endpoints;
    endpoints = target.endpoints.map((rpc, position) =>
      withRepeatedViews(withRateLimitRetries(rpc, options.timeoutMs), previous[position]),
    );
    const quorum = quorumSize(endpoints.length);
    const facts = await readContractFacts(endpoints, query, quorum);
    const measurements = listMeasurements(members);
    last = { facts, ageMs: startAge(), measurements };
    return last;
  }

  return async (report: Report, members: readonly MeasuredMember[], ageMsMax: number) => {
    const known = last;
    if (known !== null) {
      const isRecent = known.ageMs() < ageMsMax;
      const isCurrent = isRecent && known.measurements === listMeasurements(members);
      if (isCurrent || report.verdict.cluster.isLastView) return { ...known, isCurrent };
    }
    reading ??= read(report, members).finally(() => {
      reading = null;
    });
    if (known === null) return { ...(await reading), isCurrent: true };
    const result = await Promise.race([
      reading.catch(logFailure),
      pause(readWaitMs, null, { ref: false }),
    ]);
    return { ...(result ?? known), isCurrent: result !== null };
  };
}

function listMeasurements(members: readonly MeasuredMember[]): string {
  return members.map((each) => `${each.composeHash} ${each.osImageHash} ${each.kmsRoot}`).join();
}

function logFailure(error: unknown): null {
  printError(`The audit keeps its last result: ${printable(describeError(error))}`);
  return null;
}
