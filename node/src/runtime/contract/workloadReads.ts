/** The reads of the chain that a workload's sign-in needs: its machine's admission, and its version's status. */
import type {
  Admission,
  AppVersion,
  Machine,
  ReadAdmission,
  ReadVersionStatus,
  VersionStatus,
} from "../attestation.ts";
import { type AdmissionCache, admissionsMax, toMachineKey } from "./admissionCache.ts";
import { createKnownResults, type KnownResults, type KnownResultsOptions } from "./knownResults.ts";

export type WorkloadReadsOptions = Pick<
  KnownResultsOptions<unknown, unknown>,
  "graceMs" | "canReadChain" | "clockMs"
> & {
  readonly readAdmission: ReadAdmission;
  readonly readVersionStatus: ReadVersionStatus;
  readonly admissions: Pick<AdmissionCache, "get" | "readThrough">;
  readonly chainPollMs: number;
};

export type WorkloadReads = {
  readonly machines: KnownResults<Machine, Admission>;
  /** Ask only for a workload that has proven a key of its app, because each new version costs RPC calls. */
  readonly versions: KnownResults<AppVersion, VersionStatus>;
};

/** Leaves room for the members' own machines among a node's admissions. */
const machinesMax = admissionsMax - 64;
const versionsPerAppMax = 8;
const versionReuseMsMax = 60_000;
/** As often as a sidecar renews its certificate. */
const versionRefreshMs = 1_200_000;

export function createWorkloadReads(options: WorkloadReadsOptions): WorkloadReads {
  const { admissions, readAdmission, readVersionStatus, clockMs } = options;
  const machines = createKnownResults<Machine, Admission>({
    ...options,
    // The last read of the contract has included every machine that was asked about, so a refresh costs no call.
    read: (machine, purpose) =>
      admissions.readThrough(
        machine,
        readAdmission,
        purpose === "refresh" ? Number.POSITIVE_INFINITY : 0,
      ),
    isAllowed: ({ deviceAllowed, osImageAllowed }) => deviceAllowed && osImageAllowed,
    toKey: toMachineKey,
    toGroup: () => "all",
    groupSizeMax: machinesMax,
    reuseMs: 0,
    refreshAfterMs: 0,
  });
  const versions = createKnownResults<AppVersion, VersionStatus>({
    ...options,
    read: (version) => readVersionStatus(version),
    isAllowed: (status) => status === "allowed",
    toKey: ({ appId, composeHash }) => `${appId}/${composeHash}`,
    toGroup: ({ appId }) => appId,
    groupSizeMax: versionsPerAppMax,
    reuseMs: Math.min(options.chainPollMs, versionReuseMsMax),
    refreshAfterMs: versionRefreshMs,
  });

  /** The node also knows machines on which nobody has signed in yet: those of the members. */
  function readMachine(subject: Machine): Promise<Admission> {
    const own = admissions.get(subject);
    const nowMs = clockMs();
    const known = own && { result: own.admission, ageMs: nowMs - own.readAtMs };
    if (known !== null) machines.merge([{ subject, signInAgeMs: 0, known }], nowMs);
    return machines.readForSignIn(subject);
  }

  return { machines: { ...machines, readForSignIn: readMachine }, versions };
}
