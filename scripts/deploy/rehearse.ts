/**
 * The chain's side of a rehearsal. Everything is real except dstack's KMS, and the release if none is recorded. The
 * files go into a folder of their own. Unless a chain is named, the rehearsal starts one and stops it.
 */
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { createRpcEndpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { deployDevelopmentKms } from "../contracts/kms.ts";
import type { Address } from "../deploymentState/deployment.ts";
import type { Result } from "../lib/command.ts";
import { findOrFetchFoundryProgram } from "../lib/foundry.ts";
import { shellWord } from "../lib/shellWord.ts";
import { createViemActions } from "../lib/viem.ts";
import { buildTemplate } from "../release/appCompose.ts";
import { computeComposeHash } from "../release/composeHash.ts";
import { parseImageDigest } from "../release/image.ts";
import { findServiceProject } from "../release/project.ts";
import {
  isCoreVersion,
  isServiceOnCore,
  noCommit,
  type Release,
  readReleases,
  toCoreVersion,
  toPlaceholderImage,
  writeReleases,
} from "../release/records.ts";
import { defaultMemberCount, defaultOsImages, union } from "./chooseDeployment.ts";
import type { DeployOptions } from "./options.ts";
import { formatFollowUpOptions } from "./transactions/followUpOptions.ts";

/** Base's chain id. Phala Cloud has a KMS on Base, so the files for Phala Cloud are written too. */
const chainId = 8_453;
const rpcTimeoutMs = 10_000;
export const placeholderRecord = "releases.json";

export type Deploy = (options: DeployOptions, isQuiet?: boolean) => Promise<Result>;

/** The values that a deployment needs, and that a rehearsal does not ask for. */
export const placeholderValues = { RPC_URLS: "https://rpc.example" };

/** In a service's folder, the made-up release has the service's version, so that `verify` shows it. */
export function choosePlaceholderVersion(): string {
  return `${findServiceProject()?.version ?? "0.0.0"}-rehearsal`;
}

/** Rehearses only the transactions, with placeholders for the members' wallets. */
export function rehearseTransactions(options: DeployOptions, deploy: Deploy): Promise<Result> {
  const member = {
    ...placeholderWallets(options.members ?? defaultMemberCount),
    ...options.member,
  };
  const values = { ...placeholderValues, ...options.values };
  return onRehearsalChain(
    { ...options, member, values },
    deploy,
    union(options.osImage, defaultOsImages),
  );
}

/**
 * @param deploy called with the options for the rehearsal
 * @param osImages the images that the KMS allows
 */
export async function onRehearsalChain(
  options: DeployOptions,
  deploy: Deploy,
  osImages: DeployOptions["osImage"],
): Promise<Result> {
  const dir = join(options.dir, "rehearsal");
  await rm(dir, { recursive: true, force: true });
  const startsOwnChain = options.rpc === "";
  const chain = startsOwnChain ? await startChain() : { url: options.rpc, stop: () => undefined };
  try {
    const rpc = createRpcEndpoint(chain.url, 0, rpcTimeoutMs);
    const kms = await deployDevelopmentKms(rpc, osImages);
    const operator = (await createViemActions(rpc).getAddresses())[1]?.toLowerCase();
    const { account: _, keystore: __, ...rest } = options;
    const recorded = await chooseRelease(options, dir);
    const result = await deploy({
      gateway: "gateway.example",
      ...(options.device.length === 0 ? { anyDevice: true } : {}),
      ...rest,
      ...recorded,
      dir,
      kms,
      rpc: chain.url,
      unlocked: operator as Address,
      yes: true,
      wait: false,
      ledger: false,
      trezor: false,
      calldata: false,
    });
    const chainText = startsOwnChain
      ? "its chain has been discarded"
      : "its contracts stay on your chain";
    const closingMessage = `This was a rehearsal: ${chainText}, and its files are in ${dir}.`;
    // If the rehearsal has made up a release, the deployment ends with that one.
    const ownRecord = join(dir, placeholderRecord);
    const record = existsSync(ownRecord) ? ownRecord : recorded.record;
    const continueHint = startsOwnChain
      ? []
      : [formatContinueHint({ dir, record, rpc: chain.url, unlocked: operator })];
    const { closing } = result;
    const next = [
      "--dir",
      dir,
      "--record",
      record,
      "--rpc",
      chain.url,
      "--unlocked",
      `${operator}`,
    ];
    return {
      ...result,
      ...(closing && !startsOwnChain && { closing: () => closing(["deploy", ...next]) }),
      text: [result.text, [closingMessage, ...continueHint].join("\n")].join("\n\n"),
    };
  } finally {
    chain.stop();
  }
}

/** The hint includes `--record`, because the release may be a placeholder that only this file lists. */
function formatContinueHint({ dir, record, rpc, unlocked = "" }: ContinueOptions): string {
  const options = formatFollowUpOptions({ rpc, dataDir: "" }, { unlocked: unlocked as Address });
  const pathOptions = `--dir ${shellWord(dir)} --record ${shellWord(record)}`;
  return `To continue it: npx dstack-cluster deploy ${pathOptions}${options}`;
}

type ContinueOptions = Pick<DeployOptions, "dir" | "record" | "rpc"> & {
  readonly unlocked: string | undefined;
};

/** @param anvilOptions more options for anvil */
export async function startChain(
  anvilOptions: readonly string[] = [],
): Promise<{ readonly url: string; readonly stop: () => void }> {
  const args = ["--host", "127.0.0.1", "--port", "0", "--chain-id", `${chainId}`, ...anvilOptions];
  const program = await findOrFetchFoundryProgram("anvil");
  const anvil = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"] });
  for await (const line of createInterface(anvil.stdout)) {
    const [, hostAndPort] = /^Listening on (\S+)/.exec(line) ?? [];
    if (hostAndPort === undefined) continue;
    anvil.stdout.resume();
    return { url: `http://${hostAndPort}`, stop: () => anvil.kill() };
  }
  throw new Error("anvil exited before it started listening");
}

function placeholderWallets(count: number): DeployOptions["member"] {
  const numbers = Array.from({ length: count }, (_, index) => index + 1);
  return Object.fromEntries(
    numbers.map((number) => [`node${number}`, `0x${`${number}`.padStart(40, "a")}`]),
  );
}

/**
 * Chooses the named release, or else a clone's newest. A service is rehearsed as its files are now. If that release is
 * not recorded, records a placeholder for it.
 */
async function chooseRelease(
  { release, record }: DeployOptions,
  dir: string,
): Promise<Pick<DeployOptions, "release" | "record">> {
  const releases = await readReleases(record);
  const placeholderVersion = choosePlaceholderVersion();
  const forService = isServiceOnCore(releases, undefined)
    ? toCoreVersion(placeholderVersion)
    : placeholderVersion;
  const version =
    release ?? (findServiceProject() ? forService : releases.at(-1)?.version) ?? placeholderVersion;
  if (releases.some((recorded) => recorded.version === version))
    return { release: version, record };
  return { release: version, record: await recordPlaceholderRelease(dir, version) };
}

/**
 * Records a release as `dstack-cluster release` does, but with a placeholder image. In a service's folder, it has that
 * service.
 *
 * @returns the path of the file that lists the release
 */
export async function recordPlaceholderRelease(folder: string, version: string): Promise<string> {
  const image = toPlaceholderImage(version);
  const project = findServiceProject();
  const composeFile = await readFile(new URL("../../compose/dstack.yaml", import.meta.url), "utf8");
  const template = Buffer.from(
    buildTemplate(composeFile, image, {
      isCore: isCoreVersion(version),
      hasService: project !== null,
    }),
  );
  const release: Release = {
    version,
    ...(project && { service: { name: project.name, packageHash: "00".repeat(32) } }),
    gitCommit: noCommit,
    sourceDateEpoch: 0,
    platform: "linux/amd64",
    baseImage: image,
    image,
    imageDigest: parseImageDigest(image),
    imageId: null,
    connect: { image, imageId: null },
    template: `releases/${version}/app-compose.json`,
    templateHash: computeComposeHash(template),
    reproduce: "nothing: it was made up",
  };
  await mkdir(dirname(join(folder, release.template)), { recursive: true });
  await writeFile(join(folder, release.template), template);
  const record = join(folder, placeholderRecord);
  const others = (await readReleases(record)).filter((other) => other.version !== version);
  await writeReleases(record, [...others, release]);
  return record;
}
