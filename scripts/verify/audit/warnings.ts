/**
 * Decides which facts of an audit are weaknesses, and what removes each. docs/security/verify.md lists the main ones.
 *
 * A weakness is fatal if a host or a stranger can read or lose data, or if that cannot be found out. The others are choices
 * of trust, which only `--strict` refuses.
 */
import { findProductionImageName, findWeakImage } from "../../release/osImages.ts";
import type {
  ContractFacts,
  Controller,
  Facts,
  FileFacts,
  KmsRoot,
  MeasuredFile,
  MeasuredMember,
  Settings,
  Topic,
  Warning,
} from "./facts.ts";
import { splitList, valueRules } from "./settings.ts";
import { listNames } from "./summary.ts";

type Members = readonly MeasuredMember[];

/** What the caller has reviewed, and trusts. */
export type Trusted = {
  /** In lower case. */
  readonly standbyKeys: readonly string[];
  /** These need no record of their release, and the contract may allow them before a member runs them. */
  readonly composeHashes: readonly string[];
  /** An image that is known to be weak stays a weakness. */
  readonly osImages?: readonly string[] | undefined;
  /** Whether the caller trusts another root than Intel's, such as a simulator's. */
  readonly isSimulated?: boolean | undefined;
};

/** The weaknesses, and advice about availability. */
export function findWarnings(
  facts: Facts,
  trusted: Trusted = { standbyKeys: [], composeHashes: [] },
): readonly Warning[] {
  return [...findWeaknesses(facts, trusted), ...checkCaKeys(facts)];
}

/** Only what may expose or change data belongs here, because `connect --strict` closes its connections for each. */
export function findWeaknesses(facts: Facts, trusted: Trusted): readonly Warning[] {
  const { members, otherMembers, files, contract } = facts;
  const warnings = [
    ...warnIf(otherMembers.length > 0, "members", {
      found: `there is no valid quote of ${otherMembers.join(", ")}, so this covers only the others`,
      remedy: "check them and their gateways, and replace any that is lost for good",
    }),
    ...files.flatMap((file) => checkFile(file, trusted)),
    ...checkPermissions(facts),
    ...checkMemberImages(members, trusted),
    ...("unknown" in contract
      ? warnIf(true, "contract", {
          found: `its owner and its lists are unknown: ${contract.unknown}`,
          remedy: "try again, or use other RPC endpoints",
          isFatal: true,
        })
      : checkContract(withoutTrustedHashes(contract, trusted), members)),
  ];
  // The two files of an upgrade mostly have the same weaknesses.
  const distinct = [...new Map(warnings.map((warning) => [warning.found, warning])).values()];
  // A local cluster has no measured settings, and protects nothing. A rehearsal has them, and is judged like a real cluster.
  const isLocal = trusted.isSimulated && !files.some(({ content }) => "settings" in content);
  return isLocal ? distinct.map((warning) => ({ ...warning, isFatal: false })) : distinct;
}

export function describeWarning({ topic, found, remedy }: Warning): string {
  return `${topic}: ${found}; ${remedy}`;
}

function withoutTrustedHashes(contract: ContractFacts, trusted: Trusted): ContractFacts {
  const composeHashes = contract.composeHashes.filter(
    (hash) => !trusted.composeHashes.includes(hash),
  );
  return { ...contract, composeHashes };
}

function warnIf(isWeak: boolean, topic: Topic, text: Omit<Warning, "topic">): readonly Warning[] {
  return isWeak ? [{ topic, ...text }] : [];
}

function checkFile(
  { composeHash, members, content, isWithheld }: MeasuredFile,
  trusted: Trusted,
): readonly Warning[] {
  const file = `the measured file of ${members.join(", ")}`;
  if ("unknown" in content) {
    const found = `${file} is unknown: ${content.unknown}`;
    const remedy = "upgrade to the file that `deploy` writes";
    // Otherwise a host could hide a fatal setting by blocking the request for the file.
    return [{ topic: "release", found, remedy, isFatal: isWithheld === true }];
  }
  const { release, services, settings } = content;
  const needsNoRecord = "unknown" in release && trusted.composeHashes.includes(composeHash);
  return [
    ...(needsNoRecord ? [] : checkRelease(file, release)),
    ...warnIf(services.length > 0, "services", {
      found: `no release covers ${services.map(({ name }) => name).join(", ")}, and any service in a CVM may reach the node's keys`,
      remedy: "review their images and settings at /@cluster/app-compose",
    }),
    ...checkSettings(settings, trusted),
  ];
}

function checkRelease(file: string, release: FileFacts["release"]): readonly Warning[] {
  if ("unknown" in release) {
    const found = `${file} matches no release: ${release.unknown}`;
    return [{ topic: "release", found, remedy: "pass the releases that you trust with --record" }];
  }
  const { version, changedFields } = release;
  return warnIf(changedFields.length > 0, "release", {
    found: `${file} differs from ${version} in ${changedFields.join(", ")}, so it may run any code as root`,
    remedy:
      "read it at /@cluster/app-compose, and treat the keys and data as exposed unless it is harmless",
  });
}

function checkSettings(settings: Settings, { standbyKeys }: Trusted): readonly Warning[] {
  const { hasPublicLogs, hasAnchors, rpcQuorum, weakValues } = settings;
  const areTrusted = (keys = "") =>
    splitList(keys).every((key) => standbyKeys.includes(key.toLowerCase()));
  return [
    ...Object.entries(valueRules).flatMap(
      ([name, { effect, expected, namesStandbys, isFatal = false }]) =>
        warnIf(name in weakValues && !(namesStandbys && areTrusted(weakValues[name])), "values", {
          found: `with ${name}=${weakValues[name]}, ${effect}`,
          remedy: `deploy with ${name}=${expected}${namesStandbys ? ", or verify each cluster and pass its key with --standby" : ""}`,
          isFatal,
        }),
    ),
    ...warnIf(hasPublicLogs, "values", {
      found: "anyone can read the logs of all containers",
      remedy: "deploy with --no-public-logs",
    }),
    ...warnIf(rpcQuorum < 2, "RPC", {
      found: "a single RPC endpoint can show the members a fake contract",
      remedy: "deploy with three independent RPC_URLS, and the default RPC_QUORUM",
    }),
    ...warnIf(!hasAnchors, "anchor", {
      found: "anchors are off, so whoever hosts all members can roll back every write",
      remedy: "deploy with ANCHOR_EVERY_MS=3600000",
    }),
  ];
}

function checkCaKeys({ files, contract }: Facts): readonly Warning[] {
  if ("unknown" in contract || "unknown" in contract.kms) return [];
  const { caKey } = contract.kms;
  return files.flatMap(({ members, content }) =>
    warnIf("kmsCaKey" in content && content.kmsCaKey !== caKey, "KMS root", {
      found: `the measured file of ${members.join(", ")} pins another CA key than the KMS contract names, so it boots only with another or an earlier KMS`,
      remedy: "do not restart these members, and follow docs/operate/rotate-keys.md#on-phala-cloud",
    }),
  );
}

function checkPermissions({ files, arePermissionsOn }: Facts): readonly Warning[] {
  const lacksPassword = files.some(
    ({ content }) => "settings" in content && !content.settings.hasRootPassword,
  );
  const state =
    arePermissionsOn === false
      ? "permissions are off, so anyone can read and change all data"
      : "permissions can be turned off";
  return warnIf(lacksPassword || arePermissionsOn === false, "permissions", {
    found: lacksPassword ? `there is no ROOT_PASSWORD, and ${state}` : state,
    remedy: "deploy with the ROOT_PASSWORD that `dstack-cluster password` prints",
    // Without a measured password, whoever came first may be root, and a host could forge the members' reports.
    isFatal: true,
  });
}

function checkMemberImages(members: Members, { osImages = [] }: Trusted): readonly Warning[] {
  const remedy = "move to dstack's newest production image, with `deploy --move-to-os-image`";
  return [...Map.groupBy(members, ({ osImageHash }) => osImageHash)].flatMap(([hash, group]) => {
    const image = `the image of ${listNames(group)} (${hash ?? "not measured"})`;
    if (hash === null)
      return warnIf(true, "OS image", {
        found: `${image} may let the host in`,
        remedy,
        isFatal: true,
      });
    const weak = findWeakImage(hash);
    if (weak !== null) {
      const found = `${image} is ${weak.name}, which is ${weak.kind}, so it may let the host in`;
      return warnIf(true, "OS image", { found, remedy, isFatal: true });
    }
    return warnIf(findProductionImageName(hash) === null && !osImages.includes(hash), "OS image", {
      found: `${image} is unknown to this release`,
      remedy:
        "if https://github.com/Dstack-TEE/dstack/releases lists it as a current production image, trust it with `verify --os-image`",
    });
  });
}

export function checkAllowedImages(contract: ContractFacts, members: Members): readonly Warning[] {
  const { osImageCount, knownOsImages, otherOsImages } = contract;
  const unknownImages = otherOsImages.filter((hash) => findWeakImage(hash) === null);
  const weakCount = otherOsImages.length - unknownImages.length;
  const unknownCount = osImageCount - knownOsImages.length - weakCount;
  const list = unknownImages.length === 0 ? "" : `: ${unknownImages.join(", ")}`;
  return [
    ...warnIf(osImageCount === 0, "OS image", {
      found:
        "the contract pins no image, so a host may boot any that the KMS allows, even one with a root shell",
      remedy: "deploy with --os-image, and the hash of the production image that the members run",
      isFatal: true,
    }),
    ...[...knownOsImages, ...otherOsImages].flatMap((hash) => {
      const weak = findWeakImage(hash);
      // An image that a member runs has a warning of its own.
      if (weak === null || members.some(({ osImageHash }) => osImageHash === hash)) return [];
      return warnIf(true, "OS image", {
        found: `the contract allows ${weak.name}, which is ${weak.kind}, so a host can boot it and read all data`,
        remedy: `the owner removes it with \`deploy --remove-os-image ${hash}\``,
        isFatal: true,
      });
    }),
    ...warnIf(unknownCount > 0, "OS image", {
      found: `a host may boot ${unknownCount} of the contract's images that no member runs, and that are not known production images${list}`,
      remedy:
        "the owner removes them with `deploy --remove-os-image`, or you check them and trust them with `verify --os-image`",
    }),
  ];
}

function checkContract(contract: ContractFacts, members: Members): readonly Warning[] {
  const { owner, pendingOwner, kms, kmsRoots } = contract;
  return [
    ...checkAllowedImages(contract, members),
    ...warnIf(contract.allowsAnyDevice, "machines", {
      found:
        "the contract allows any device, so a member can be moved to a machine that an attacker holds",
      remedy: "deploy with --no-any-device, and --device for each machine",
    }),
    ...checkComposeHashes(contract, members),
    ...warnIf("unknown" in kms, "KMS root", {
      found: `the roots were not compared with a KMS: ${"unknown" in kms ? kms.unknown : ""}`,
      remedy: "name the contract of the KMS that you trust with `verify --kms`",
    }),
    ...kmsRoots.flatMap((root) => checkKmsRoot(root, members)),
    ...warnIf(actsAtOnce(owner), "owner", {
      found: `${owner.address} can allow any code without delay, and so read and change all data`,
      remedy:
        "let a timelock own the contract, with `deploy --timelock`, as in docs/deploy/timelock.md",
    }),
    ...warnIf(pendingOwner !== null && actsAtOnce(pendingOwner), "owner", {
      found: `${pendingOwner?.address} can become the owner at any time, and has no delay`,
      remedy: "unless that is intended, the owner withdraws the offer with transferOwnership",
    }),
  ];
}

function actsAtOnce(controller: Controller): boolean {
  return controller.kind === "timelock"
    ? controller.delaySeconds === 0
    : controller.kind !== "nobody";
}

function checkComposeHashes(contract: ContractFacts, members: Members): readonly Warning[] {
  return [
    ...contract.composeHashes.flatMap((hash) =>
      warnIf(!members.some(({ composeHash }) => composeHash === hash), "compose hash", {
        found: `no member runs ${hash}, but the contract lets a host boot it with the cluster's keys`,
        remedy:
          members.length === 0
            ? "start the members on it; if they are lost, `deploy --recover` needs it"
            : "start the members on it, or remove it with `deploy --prune` or removeComposeHash",
      }),
    ),
    ...warnIf(!contract.hasAllComposeHashes, "compose hash", {
      found: "the contract may allow further hashes, because it is too old to list them",
      remedy: "move to a new contract, as in docs/operate/migrate.md",
    }),
  ];
}

function checkKmsRoot({ address, standing }: KmsRoot, members: Members): readonly Warning[] {
  const isUnused = members.length > 0 && !members.some(({ kmsRoot }) => kmsRoot === address);
  const reasons = [
    ...(standing === "foreign" ? ["which is not a root of the KMS"] : []),
    ...(standing === "earlier" ? ["which the KMS has replaced"] : []),
    ...(isUnused ? ["which no member uses"] : []),
  ];
  const isRotation = standing !== "foreign" && standing !== "unknown";
  return warnIf(reasons.length > 0, "KMS root", {
    found: `the contract allows ${address}, ${reasons.join(" and ")}. Its holder can read the disk of any member that joins with it`,
    remedy: isRotation
      ? "finish the rotation in docs/operate/rotate-keys.md"
      : "have the owner call removeKmsRoot, after replacing any member that uses it",
  });
}
