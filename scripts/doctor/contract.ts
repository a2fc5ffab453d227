/** Checks the membership contract, and that it is registered with dstack's KMS. */
import { readAppEpochs } from "../../node/src/chain/contract/appEpochs.ts";
import { createViewCalls } from "../../node/src/chain/contract/viewCalls.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { fixedRootRemedy, restartWarning } from "../deploy/plan/kmsRoots.ts";
import type { Address, Bytes32, Deployment } from "../deploymentState/deployment.ts";
import { type KmsReader, kmsReader } from "../deploymentState/kms.ts";
import { type Membership, readGuardian, readMembership } from "../deploymentState/membership.ts";
import { type Diagnosis, doubtful, failure, healthy } from "../diagnoses/diagnosis.ts";

export const deployRemedy = "`dstack-cluster deploy` fixes it";

export async function checkContract(
  rpc: Endpoint,
  contract: Address,
  composeHash: Bytes32 | null,
  deployment: Deployment | null,
): Promise<readonly Diagnosis[]> {
  const { devices = [], osImages = [], members = {}, kms = null } = deployment ?? {};
  const listedDevices = devices === "any" ? [] : devices;
  const membership = await readMembership(rpc, contract, {
    composeHashes: composeHash === null ? [] : [composeHash],
    devices: listedDevices,
    osImages,
    wallets: Object.values(members).filter((wallet) => wallet !== null),
  });
  const { mandate, appId, owner, recovery } = membership;
  const accounts = await describeAccounts(rpc, contract, owner);
  const since = recovery === undefined ? "" : ` since recovery ${recovery.number}`;
  const progress = mandate === 0 ? `the cluster has not started${since}` : `mandate ${mandate}`;
  return [
    appId === contract
      ? healthy("contract", `${contract}, ${progress}, ${accounts}`)
      : failure(
          "contract",
          `it accepts keys of the app ${appId}`,
          "expected the contract's own address, which its owner can set before the cluster starts",
        ),
    ...(composeHash === null ? [] : checkComposeHash(composeHash, membership, deployment)),
    ...(deployment === null ? [] : checkDevices(listedDevices, membership)),
    ...(await checkAppEpochs(rpc, contract)),
    ...(kms === null ? [] : await checkKms(rpc, { kms, contract, osImages, membership })),
  ];
}

export async function describeAccounts(
  rpc: Endpoint,
  contract: Address,
  owner: string,
): Promise<string> {
  const guardian = await readGuardian(rpc, contract);
  return `owner ${owner}${guardian === null ? "" : `, guardian ${guardian}`}`;
}

async function checkAppEpochs(rpc: Endpoint, contract: Address): Promise<readonly Diagnosis[]> {
  const epochs = await readAppEpochs(createViewCalls(rpc, contract), "latest");
  if (epochs === undefined) return [];
  if (epochs.oldest === epochs.current) return [healthy("app key", `epoch ${epochs.current}`)];
  const found = `the app has epoch ${epochs.current}, and the contract still accepts keys of epoch ${epochs.oldest}`;
  const remedy = `\`dstack-cluster rotate-app-key\` lists the remaining steps. ${restartWarning}`;
  return [doubtful("app key", found, remedy)];
}

/** An allowed hash is fine only if a member runs it, which `checkWeaknesses` reports. */
function checkComposeHash(
  hash: Bytes32,
  { composeHashes }: Membership,
  deployment: Deployment | null,
): readonly Diagnosis[] {
  if (composeHashes.includes(hash)) return [];
  // Holders get the folder while the change waits for a timelock, and `join` keeps the allowed file until then.
  if (deployment?.invited && deployment.composeHashes.some((one) => composeHashes.includes(one))) {
    const remedy =
      "the owner finishes the change with `dstack-cluster deploy`, and holders then run `join`";
    return [doubtful("compose hash", `${hash} is not allowed yet`, remedy)];
  }
  const remedy = deployment?.recovery?.unfinished ? "the planned recovery allows it" : deployRemedy;
  return [failure("compose hash", `${hash} is not allowed: its nodes get no keys`, remedy)];
}

function checkDevices(wanted: readonly Bytes32[], membership: Membership): readonly Diagnosis[] {
  const { allowAnyDevice, devices, mandate, recovery } = membership;
  // `checkWeaknesses` warns of this.
  if (allowAnyDevice) return [];
  const missing = wanted.filter((device) => !devices.includes(device));
  const remedy = "`dstack-cluster deploy` with --device or --any-device fixes it";
  if (devices.length === 0) return [failure("devices", "none is allowed", remedy)];
  if (missing.length === 0) return [healthy("devices", `${devices.length} allowed`)];
  if (mandate === 0 && recovery === undefined)
    return [failure("devices", `${missing.length} are not allowed`, remedy)];
  // The owner may have removed them. If a member runs on one, that member's own check fails.
  return [
    healthy("devices", `${devices.length} allowed, but not the folder's ${missing.join(", ")}`),
  ];
}

type KmsCheckOptions = {
  readonly kms: Address;
  readonly contract: Address;
  readonly osImages: readonly Bytes32[];
  readonly membership: Membership;
};

async function checkKms(
  rpc: Endpoint,
  { kms, contract, osImages, membership }: KmsCheckOptions,
): Promise<readonly Diagnosis[]> {
  const reader = kmsReader(rpc, kms);
  const [root, isRegistered] = await Promise.all([reader.root(), reader.isRegistered(contract)]);
  const allowed = await Promise.all(osImages.map((hash) => reader.allowsOsImage(hash)));
  const refusedImages = osImages.filter((_, index) => allowed[index] === false);
  return [
    isRegistered
      ? healthy("KMS registration", `the app is registered with ${kms}`)
      : failure(
          "KMS registration",
          `the app is not registered with ${kms}, so it gets no keys`,
          deployRemedy,
        ),
    checkKmsRoot(root, await reader.epochs(), membership),
    ...refusedImages.map((hash) =>
      failure(
        "OS image",
        `the KMS does not allow the OS image ${hash}`,
        "use an image that it allows",
      ),
    ),
  ];
}

export function checkKmsRoot(
  root: Address,
  { current, latest }: Awaited<ReturnType<KmsReader["epochs"]>>,
  { kmsRoot, kmsRoots, mandate }: Pick<Membership, "kmsRoot" | "kmsRoots" | "mandate">,
): Diagnosis {
  const allowed = kmsRoots ?? [kmsRoot];
  if (!allowed.includes(root)) {
    const found = `the contract accepts keys of ${allowed.join(" and ")}, the KMS has ${root}, so no new CVM can join`;
    const remedy = kmsRoots === null && mandate > 0 ? fixedRootRemedy : deployRemedy;
    return failure("KMS root", found, mandate > 0 ? `${remedy}. ${restartWarning}` : remedy);
  }
  const oldRoots = allowed.filter((each) => each !== root);
  if (oldRoots.length > 0) {
    const found = `the contract still accepts keys of ${oldRoots.join(" and ")}, which the KMS does not use`;
    const remedy = `\`dstack-cluster deploy\` lists the remaining steps. ${restartWarning}`;
    return doubtful("KMS root", found, remedy);
  }
  if (latest === current) return healthy("KMS root", root);
  return doubtful(
    "KMS root",
    `the KMS has announced a new root for epoch ${latest}`,
    "prepare the cluster for it, as docs/operate/rotate-keys.md describes",
  );
}
