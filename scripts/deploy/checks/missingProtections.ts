/** Lists what a deployment leaves to its hosts, or to anyone. This file does no I/O. */

import { z } from "zod";
import type { Bytes32, Deployment } from "../../deploymentState/deployment.ts";
import type { AppCompose } from "../../deploymentState/files.ts";
import type { Allowlists } from "../../deploymentState/membership.ts";
import { parseAppCompose } from "../../release/composeHash.ts";
import { parseMeasuredCompose } from "../../release/measuredCompose.ts";
import { findProductionImageName, productionImages } from "../../release/osImages.ts";
import { listManualHashes } from "../../release/phalaFile.ts";
import { findProviderForm } from "../../release/providerFile.ts";

type Settings = {
  readonly deployment: Pick<Deployment, "osImages" | "devices" | "hosting">;
  readonly appCompose: AppCompose;
  /** The hashes of `--compose-hash`. */
  readonly otherHashes: readonly Bytes32[];
  /** With it, the hashes of Phala Cloud's files are recognised. */
  readonly kmsCaKey?: string | undefined;
  /** The contract's lists before this run. */
  readonly allowed: Pick<Allowlists, "restrictsOsImages" | "composeHashes" | "osImages">;
};

const composeSchema = z.object({
  services: z.record(z.string(), z.object({ environment: z.unknown().optional() })),
});

/** @returns one sentence for each, with its remedy */
export function findMissingProtections(settings: Settings): readonly string[] {
  return [
    ...findAllowlistGaps(settings),
    ...findUncheckedHashes(settings),
    ...findUnsafeSettings(settings.appCompose),
  ];
}

/** Only a contract from an earlier release can lack a pin. */
export function findMissingPin({
  deployment,
  allowed,
}: Pick<Settings, "deployment" | "allowed">): readonly string[] {
  if (allowed.restrictsOsImages || deployment.osImages.length > 0) return [];
  const names = productionImages.map(({ name, hash }) => `${hash} is ${name}`).join(", ");
  return [
    `a host may boot any OS image that the KMS allows, even one with a root shell: add --os-image with each image that a member runs; ${names}`,
  ];
}

function findAllowlistGaps({ deployment, allowed }: Settings): readonly string[] {
  const { osImages, devices, hosting } = deployment;
  return [
    ...findMissingPin({ deployment, allowed }),
    ...osImages
      .filter((hash) => findProductionImageName(hash) === null && !allowed.osImages.includes(hash))
      .map(
        (hash) =>
          `the OS image ${hash} is not a known production image: check that dstack's release notes list it, because a development image lets the host in`,
      ),
    // With a provider, the devices are pinned before any member is admitted.
    ...(devices === "any" && hosting === undefined
      ? [
          "any machine may run a member, including one that an attacker holds: add --no-any-device, and each --device",
        ]
      : []),
  ];
}

function findUncheckedHashes({
  appCompose,
  otherHashes,
  allowed,
  kmsCaKey,
}: Settings): readonly string[] {
  const known = kmsCaKey === undefined ? [] : listManualHashes(appCompose.text, kmsCaKey);
  return [...new Set(otherHashes)]
    .filter((hash) => !known.includes(hash))
    .filter((hash) => hash !== appCompose.hash && !allowed.composeHashes.includes(hash))
    .filter((hash) => findProviderForm(appCompose.text, hash.slice(2)) === null)
    .map(
      (hash) =>
        `the file with the compose hash ${hash} may run anything with the cluster's keys: check it first with \`compose-hash FILE --strict\``,
    );
}

/** The file of an earlier release lacks some of these variables, and nothing is reported for those. */
function findUnsafeSettings({ text }: AppCompose): readonly string[] {
  const { docker_compose_file, public_logs } = parseAppCompose(Buffer.from(text));
  const { services } = composeSchema.parse(parseMeasuredCompose(String(docker_compose_file)));
  const node = Object.entries(services).find(([name]) => /^node(?:-[0-9a-f]{16})?$/.test(name));
  const { ROOT_PASSWORD, TLS, ANCHOR_EVERY_MS, BACKUP_RECIPIENTS } = Object(node?.[1].environment);
  const checks: readonly (readonly [isMissing: boolean, warning: string])[] = [
    [
      ROOT_PASSWORD === "",
      "permissions are off, so anyone can read and write the store: set ROOT_PASSWORD to the output of `dstack-cluster password`",
    ],
    [TLS !== "attested", "hosts can read and change the clients' requests: add TLS=attested"],
    [
      ANCHOR_EVERY_MS === "",
      "without anchors, the hosts together can roll the state back unnoticed: add ANCHOR_EVERY_MS=3600000, which costs gas",
    ],
    [public_logs === true, "anyone can read the logs of all containers: add --no-public-logs"],
    [
      BACKUP_RECIPIENTS === "",
      "this cluster cannot be backed up: create a key with `age-keygen`, and add BACKUP_RECIPIENTS=age1… with its public key",
    ],
  ];
  return checks.flatMap(([isMissing, warning]) => (isMissing ? warning : []));
}
