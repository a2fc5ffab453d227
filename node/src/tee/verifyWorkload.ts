/**
 * Decides whether a quote is valid for a workload's key. The rules are the same as for members, except that the store's
 * list of users determines which code may run. The members' own app has to run code that the contract allows for
 * members. An app that is granted by its id has to run code that its own contract allows. The KMS's signature does not
 * show that, because a removed version keeps the app's key.
 *
 * Machines, OS images and the KMS must be those that the membership contract admits for members. Its app epochs do not
 * apply to other apps, whose keys must be of epoch 0.
 */
import { bytesToHex, hexToBytes } from "@noble/hashes/utils.js";
import type {
  AppVersion,
  ReadVersionStatus,
  VerifyWorkload,
  VersionStatus,
  WorkloadProof,
} from "../runtime/attestation.ts";
import type { WorkloadRole } from "../runtime/ports.ts";
import {
  anyVersionHash,
  chooseWorkloadUser,
  isAnyVersionUser,
} from "../stateMachine/etcd/anyVersion.ts";
import type { CheckAppOs } from "./appOs.ts";
import { tcbCheck } from "./appraise.ts";
import { check, requireAllPassed } from "./check.ts";
import { readEventLog } from "./eventLog.ts";
import type { Freshness } from "./freshness.ts";
import { keyChecks } from "./keyProof.ts";
import type { OutdatedApps } from "./outdatedApps.ts";
import type { Enclave } from "./own/enclave.ts";
import { personalHash, publicKeyToAddress, recoverPublicKey } from "./own/wallet.ts";
import { readPck } from "./quote/pck.ts";
import { parseQuote, rejected, unverifiable } from "./quote/quote.ts";
import { toCheckLabel } from "./verdicts.ts";
import { type EvidenceVerifier, verifyEvidence } from "./verifyEvidence.ts";
import { type Cluster, readWorkloadProof, workloadReportData } from "./workload.ts";

export type GrantReader = {
  /** The grants in this node's view, even those that give no role at the moment; null while it has no view. */
  readonly listGrants: () => readonly WorkloadRole[] | null;
  readonly readVersionStatus: ReadVersionStatus;
};

/** The returned function throws QuoteError, or ChainError when the contract cannot be read. */
export function createWorkloadVerification(
  verifier: EvidenceVerifier & { readonly cluster: Cluster },
  ownIdentity: Pick<Enclave, "appId" | "kmsRoot" | "agentKmsRoot">,
  { listGrants, readVersionStatus }: GrantReader,
  checkAppOs: CheckAppOs,
  outdatedApps?: OutdatedApps,
): VerifyWorkload {
  return async (received, isUser) => {
    const proof = readWorkloadProof(received);
    const quote = parseQuote(hexToBytes(proof.quote));
    const reportData = workloadReportData(verifier.cluster, proof);
    requireAllPassed([check("report data", bytesToHex(reportData), quote.reportData)]);
    const log = readEventLog(proof.eventLog);
    const { appId, composeHash, instanceId } = log.facts;
    const version = { appId: appId ?? "none", composeHash: composeHash ?? "none" };
    const user = proof.user ?? chooseUser(listGrants(), version);
    // Do the expensive checks only for workloads that would be admitted.
    if (!(await isUser(user))) throw rejected("app and compose hash", notAllowed(user));
    const presented = { ...proof, wallet: recoverSigner(proof, reportData) };
    const isOwnApp = proof.user !== undefined;
    // The programs beside this node have keys of the root under which their CVM booted, even before it is allowed.
    const laterKmsRoots = [ownIdentity.agentKmsRoot];
    if (isOwnApp) {
      // This user exists in every cluster, so the caller must prove a key of the app before the expensive checks run.
      const holder = { wallet: presented.wallet, instanceId: instanceId ?? "" };
      requireAllPassed([
        check("app id", ownIdentity.appId, appId ?? "none"),
        ...keyChecks(proof.keyProof, {
          ...ownIdentity,
          ...holder,
          laterKmsRoots,
          kind: "workload",
        }),
      ]);
    }
    const evidence = { proof: presented, quote, log, pck: readPck(quote) };
    const isGrantedById = isAnyVersionUser(user);
    const freshness = isGrantedById ? ignoreComposeHash(verifier.freshness) : verifier.freshness;
    let areImagesPinned = true;
    const appraisal = await verifyEvidence({ ...verifier, freshness }, evidence, (admission) => {
      areImagesPinned = admission.osImagesRestricted;
      return {
        admission: isOwnApp
          ? { ...admission, laterKmsRoots: [...admission.laterKmsRoots, ...laterKmsRoots] }
          : { ...admission, appId: appId ?? "", appEpochs: undefined, composeHashAllowed: true },
        record: { instanceId: instanceId ?? "" },
        kind: "workload",
      };
    }).catch((error: unknown) => {
      const { deviceId } = evidence.pck;
      if (toCheckLabel(error) === tcbCheck)
        outdatedApps?.noteRefused({ appId: version.appId, instanceId: instanceId ?? "", deviceId });
      throw error;
    });
    if (isGrantedById) requireAllowed(version, await readVersionStatus(version));
    checkAppOs(quote, appraisal, areImagesPinned);
    // The members report their own machines.
    if (!isOwnApp) outdatedApps?.noteAccepted(appraisal);
    const { tcbGraceEndsMs } = appraisal;
    return { user, publicKey: proof.publicKey, ...(tcbGraceEndsMs && { tcbGraceEndsMs }) };
  };
}

function chooseUser(grants: readonly WorkloadRole[] | null, version: AppVersion): string {
  if (version.composeHash === anyVersionHash)
    throw rejected("compose hash", { expected: "the hash of a file", actual: anyVersionHash });
  if (grants === null) throw unverifiable("this node has not read the contract's grants yet");
  return chooseWorkloadUser(grants, version);
}

/** All versions on a machine share one admission. Otherwise an app's releases would fill the node's list of admissions. */
function ignoreComposeHash(freshness: Freshness): Freshness {
  return {
    ...freshness,
    admission: (machine) => freshness.admission({ ...machine, composeHash: anyVersionHash }),
  };
}

function requireAllowed({ appId, composeHash }: AppVersion, status: VersionStatus): void {
  if (status === "allowed") return;
  const problem = status === "noContract" ? ", but no such contract responds on this chain" : "";
  const expected = `one that the app's contract 0x${appId} allows${problem}`;
  throw rejected("compose hash", { expected, actual: composeHash });
}

function notAllowed(actual: string) {
  const remedy = `\`dstack-cluster workload ${actual} --role ROLE\` creates that user`;
  return { expected: `a user of the store; ${remedy}`, actual };
}

/** Returns the signer's address. Checks of the key proof then show whether dstack derived that key. */
function recoverSigner({ signature }: WorkloadProof, reportData: Uint8Array) {
  const key = recoverPublicKey(personalHash(reportData), hexToBytes(signature.slice(2)));
  if (key !== null) return publicKeyToAddress(key);
  throw rejected("signature", {
    expected: "one made with a key that dstack derived",
    actual: "none",
  });
}
