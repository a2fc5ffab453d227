/** Puts the facts of an audit into words, one row each. */
import { formatDuration } from "../../lib/duration.ts";
import { findProductionImageName } from "../../release/osImages.ts";
import type {
  Audit,
  ContractFacts,
  Controller,
  Facts,
  FileFacts,
  KmsRoot,
  MeasuredFile,
  MeasuredMember,
  Settings,
} from "./facts.ts";
import { formatPublicRoutes } from "./settings.ts";

type Rows = Audit["summary"];

export function summarizeFacts(facts: Facts): Rows {
  const { files, contract, members } = facts;
  const settings = files.flatMap(({ content }) => ("settings" in content ? content.settings : []));
  // During an upgrade the members run two files, which mostly have the same settings.
  const describeEach = (describe: (each: Settings) => string) =>
    [...new Set(settings.map(describe))].join("; or ") || "unknown";
  return [
    ...files.flatMap(summarizeFile),
    ...("unknown" in contract ? [] : summarizeContract(contract, members)),
    ["RPC", describeEach(({ rpcQuorum, rpcHosts }) => `${rpcQuorum} of ${rpcHosts.join(", ")}`)],
    ["chain grace", describeEach(describeChainGrace)],
    ["apps' OS", describeEach(describeAppOs)],
    ["permissions", describePermissions(facts, settings)],
    ["public routes", describeEach(describePublicRoutes)],
    ["sites", describeEach(describeSites)],
    ["backups", describeEach(describeBackups)],
    ["anchor", describeAnchor(facts.anchor)],
    ...summarizeAnchorGap(contract),
  ];
}

function summarizeFile({ composeHash, members, content }: MeasuredFile): Rows {
  const where = `on ${members.join(", ")} (compose hash ${composeHash})`;
  if ("unknown" in content) return [["release", `unknown ${where}`]];
  const { release, services } = content;
  return [
    ...summarizeRelease(release, where),
    ...services.map(({ name, image }) => ["services", `${name}: ${image}`] as const),
  ];
}

function summarizeRelease(release: FileFacts["release"], where: string): Rows {
  if ("unknown" in release) return [["release", `unknown ${where}`]];
  const { version, service, gitCommit, reproduce, changedFields } = release;
  const name = service === undefined ? version : `${service} ${version}`;
  return [
    ["release", `${name}${changedFields.length === 0 ? "" : " with changes"} ${where}`],
    [
      "source",
      reproduce === null
        ? `recorded at commit ${gitCommit}, but \`release\` did not build its image`
        : `commit ${gitCommit}; rebuild it with \`${reproduce}\``,
    ],
  ];
}

function summarizeContract(contract: ContractFacts, members: readonly MeasuredMember[]): Rows {
  const { owner, pendingOwner, guardian, osImageCount, allowsAnyDevice, kms, kmsRoots } = contract;
  const describePinning = (isPinned: boolean) =>
    isPinned ? "pinned by the contract" : "not pinned";
  const images = [...Map.groupBy(members, ({ osImageHash }) => osImageHash)].map(
    ([hash, group]) => {
      const image = hash === null ? "unmeasured" : (findProductionImageName(hash) ?? hash);
      return [
        "OS image",
        `${image} on ${listNames(group)}; ${describePinning(osImageCount > 0)}`,
      ] as const;
    },
  );
  const machineCount = new Set(members.map(({ deviceId }) => deviceId)).size;
  const kmsName = "address" in kms ? `the KMS ${kms.address}` : "the KMS";
  return [
    ...images,
    [
      "machines",
      `${machineCount} for ${members.length} members; ${describePinning(!allowsAnyDevice)}`,
    ],
    ...describeSharedMachines(members).map((text) => ["machines", text] as const),
    ...kmsRoots.map(
      ({ address, standing }) =>
        ["KMS root", `${address}, ${standings[standing]} ${kmsName}`] as const,
    ),
    ["owner", describeController(owner)],
    ...(pendingOwner === null
      ? []
      : [["owner", `offered to ${describeController(pendingOwner)}`] as const]),
    ...(contract.canRecover && owner.kind !== "nobody"
      ? [["rollback", "the owner can roll the cluster back to any backup, in public"] as const]
      : []),
    ["guardian", guardian ?? "none"],
  ];
}

export function describeSharedMachines(
  members: readonly MeasuredMember[],
  isTooMany = (count: number) => count > 1,
): readonly string[] {
  return [...Map.groupBy(members, ({ deviceId }) => deviceId)]
    .filter(([, group]) => isTooMany(group.length))
    .map(
      ([deviceId, group]) =>
        `${listNames(group)} run on the same device, ${deviceId}, so they fail together`,
    );
}

const standings: Readonly<Record<KmsRoot["standing"], string>> = {
  current: "the current root of",
  earlier: "an earlier root of",
  announced: "an announced root of",
  foreign: "not a root of",
  unknown: "not compared with",
};

export function listNames(members: readonly MeasuredMember[]): string {
  return members.map(({ name }) => name).join(", ");
}

export function describeController(controller: Controller): string {
  const { address } = controller;
  switch (controller.kind) {
    case "nobody":
      return "nobody";
    case "account":
      return `${address}, an ordinary account`;
    case "contract":
      return `${address}, a contract that reports no delay, such as a multisig`;
    case "timelock":
      if (controller.hasKnownCode)
        return `${address}, OpenZeppelin's TimelockController with a delay of ${formatDuration(controller.delaySeconds)}`;
      return `${address}, a timelock that reports a delay of ${formatDuration(controller.delaySeconds)}; its code is not checked`;
  }
}

function describePermissions(
  { arePermissionsOn, files }: Facts,
  settings: readonly Settings[],
): string {
  const authority = settings.some(({ hasClientAuthority }) => hasClientAuthority)
    ? "; the authority in CLIENT_CA can sign in as any user"
    : "";
  if (arePermissionsOn === false) return "off";
  if (arePermissionsOn) return `on, as the members report${authority}`;
  const fixedCount = settings.filter(({ hasRootPassword }) => hasRootPassword).length;
  return fixedCount > 0 && fixedCount === files.length ? `always on${authority}` : "unknown";
}

function describeChainGrace({ chainGraceMs }: Settings): string {
  return `apps are served for ${formatDuration(chainGraceMs / 1_000)} without the chain, and one host can hide a revocation at its member for that long`;
}

function describeAppOs({ refusesAppOsMismatch }: Settings): string {
  return refusesAppOsMismatch
    ? "must be measured like a member's (APP_OS_MISMATCH=refuse)"
    : "not enforced, so an app can sign in from an OS that no member has run";
}

function describeSites({ sites }: Settings): string {
  if (sites.length === 0) return "none";
  return `${sites.join(", ")}; users may sign in there, and trust whoever serves those pages`;
}

function describePublicRoutes({ publicRoutes }: Settings): string {
  if (publicRoutes.length === 0) return "none";
  return `${formatPublicRoutes(publicRoutes)}; anyone may call them, and callers of the public URL trust the gateway`;
}

function describeBackups({ backupRecipients }: Settings): string {
  if (backupRecipients.length === 0) return "none can be made, because there is no recipient";
  return `can be opened with the key of ${backupRecipients.join(" or ")}`;
}

function describeAnchor(anchor: Facts["anchor"]): string {
  if (anchor === null) return "none has been written";
  if ("unknown" in anchor) return `unknown: ${anchor.unknown}`;
  return `entry ${anchor.index} of the log, ${formatDuration(anchor.ageMs / 1_000)} ago`;
}

const anchorGaps = {
  race: "this contract is older than 0.6.0, so all hosts together can replace an anchor in a race: after a cold start, both the clones and the kept processes can anchor",
  "any-fork":
    "this contract is from 0.1.0, so all hosts together can replace an anchor: by kept disks, by kept processes, or in a race after a cold start",
} as const;

/** This is no warning, because the owner cannot change the contract, and a strict sidecar would stop its app. */
function summarizeAnchorGap(contract: Facts["contract"]): Rows {
  if ("unknown" in contract || contract.anchorGap === undefined) return [];
  return [["anchor", anchorGaps[contract.anchorGap]]];
}
