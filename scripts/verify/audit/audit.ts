/**
 * Finds out whom a cluster's users still have to trust, for `verify` and for `doctor`.
 *
 * An audit does not throw if a member or the chain fails. Whatever it cannot find out becomes a warning.
 */
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { phalaKmsContracts } from "../../contracts/phalaKms.ts";
import type { Address, Bytes32 } from "../../deploymentState/deployment.ts";
import { describeError } from "../../lib/failure.ts";
import { createViemActions } from "../../lib/viem.ts";
import { findWeakImage, productionImages } from "../../release/osImages.ts";
import type { ClusterOnChain } from "../contract.ts";
import { fetchMeasuredFile, fetchPermissionsState } from "./askMembers.ts";
import { examineFile } from "./examineFile.ts";
import type { Audit, Facts, MeasuredFile, MeasuredMember, Unknown } from "./facts.ts";
import { type ContractQuery, readContractFacts } from "./readContractFacts.ts";
import { summarizeFacts } from "./summary.ts";
import { findWarnings } from "./warnings.ts";

/** What a cluster is compared with. */
export type AuditSources = {
  /** The path of the file that lists the releases; null if the release does not matter. */
  readonly record: string | null;
  /** dstack's KMS contract; by default Phala Cloud's, if the chain has one. */
  readonly kms?: Address | undefined;
  /** The recipients and signers of other clusters that may exchange private state with this one. */
  readonly standby?: readonly string[] | undefined;
  /** OS images that this release does not know, and that the caller has checked. */
  readonly osImage?: readonly Bytes32[] | undefined;
};

export type AuditOptions = AuditSources &
  Pick<Facts, "members" | "otherMembers"> & {
    readonly endpoints: readonly Endpoint[];
    readonly cluster: ClusterOnChain;
    /** Hashes that may be allowed, in case the endpoints do not return the contract's events. */
    readonly composeHashes: readonly Bytes32[];
    readonly timeoutMs: number;
    /** Whether the quotes lead to another root than Intel's. */
    readonly isSimulated?: boolean;
  };

export async function audit(options: AuditOptions): Promise<Audit> {
  const { endpoints, otherMembers, timeoutMs, standby = [] } = options;
  const members = options.members.toSorted((a, b) =>
    a.name.localeCompare(b.name, "en", { numeric: true }),
  );
  const query = buildContractQuery({ ...options, members });
  const [files, contract, anchor] = await Promise.all([
    examineFiles(members, options),
    readContractFacts(endpoints, query).catch(toUnknown),
    readAnchor(options).catch(toUnknown),
  ]);
  const areAlwaysOn = files.every(
    ({ content }) => "settings" in content && content.settings.hasRootPassword,
  );
  const arePermissionsOn = areAlwaysOn ? null : await fetchPermissionsState(members, timeoutMs);
  const facts = { members, otherMembers, files, arePermissionsOn, contract, anchor };
  const warnings = findWarnings(facts, {
    standbyKeys: standby,
    composeHashes: [],
    osImages: options.osImage,
    isSimulated: options.isSimulated,
  });
  return { facts, summary: summarizeFacts(facts), warnings };
}

export function buildContractQuery(
  options: Pick<AuditOptions, "cluster" | "members" | "kms" | "composeHashes" | "osImage">,
): ContractQuery {
  const { cluster, members } = options;
  const osImages = [
    ...members.flatMap(({ osImageHash }) => osImageHash ?? []),
    ...productionImages.map(({ hash }) => hash),
    ...(options.osImage ?? []).filter((hash) => findWeakImage(hash) === null),
  ];
  return {
    contract: cluster.contract as Address,
    kms: options.kms ?? phalaKmsContracts[cluster.chainId],
    composeHashes: [...members.map(({ composeHash }) => composeHash), ...options.composeHashes],
    osImages: [...new Set(osImages)],
  };
}

export function examineFiles(
  members: readonly MeasuredMember[],
  { record, timeoutMs }: Pick<AuditOptions, "record" | "timeoutMs">,
): Promise<readonly MeasuredFile[]> {
  const groups = [...Map.groupBy(members, ({ composeHash }) => composeHash)];
  return Promise.all(
    groups.map(async ([composeHash, group]) => {
      const file = await fetchMeasuredFile(group, timeoutMs);
      const names = group.map(({ name }) => name);
      return typeof file === "string"
        ? { composeHash, members: names, content: await examineFile(file, record) }
        : { composeHash, members: names, content: file, isWithheld: true as const };
    }),
  );
}

/** One endpoint is asked, because an anchor may arrive between two responses, and no warning depends on its age. */
async function readAnchor({ endpoints, cluster }: AuditOptions): Promise<Facts["anchor"]> {
  const [rpc] = endpoints;
  if (cluster.view.anchor === null || rpc === undefined) return null;
  const { readContract, getBlock } = createViemActions(rpc);
  const contract = { address: cluster.contract as Address, abi: membershipAbi };
  const { index, blockNumber } = await readContract({ ...contract, functionName: "latestAnchor" });
  const { timestamp } = await getBlock({ blockNumber });
  const nowMs = Math.max(Date.now(), cluster.block.timestampMs);
  return { index: Number(index), ageMs: Math.max(0, nowMs - Number(timestamp) * 1_000) };
}

function toUnknown(error: unknown): Unknown {
  return { unknown: describeError(error) };
}
