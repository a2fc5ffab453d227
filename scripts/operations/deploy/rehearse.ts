/**
 * Rehearses a deployment on a development chain. Everything is real except dstack's KMS, the nodes' wallets, and the
 * release if none is recorded. The files go into a folder of their own. Unless a chain is named, the rehearsal starts one and stops it.
 */
import { spawn } from "node:child_process";
import { readFile, rm, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { createInterface } from "node:readline";
import { createRpcEndpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { makeFolder } from "../../../node/src/folder.ts";
import { deployDevelopmentKms } from "../../contracts/kms.ts";
import type { Result } from "../../lib/command.ts";
import { findOrFetchFoundryProgram } from "../../lib/foundry.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { createViemActions } from "../../lib/viem.ts";
import { formatFollowUpOptions } from "../governance/followUpOptions.ts";
import { buildTemplate } from "../release/appCompose.ts";
import { computeComposeHash } from "../release/composeHash.ts";
import { type Release, readReleases } from "../release/records.ts";
import type { Address } from "./deployment.ts";
import type { DeployOptions } from "./options.ts";

/** Base's chain id. Phala Cloud has a KMS on Base, so the files for Phala Cloud are written too. */
const chainId = 8_453;
const rpcTimeoutMs = 10_000;
const memberCount = 3;

/** @param deploy called with the options for the rehearsal */
export async function rehearse(
  options: DeployOptions,
  deploy: (options: DeployOptions) => Promise<Result>,
): Promise<Result> {
  const dir = join(options.dir, "rehearsal");
  await rm(dir, { recursive: true, force: true });
  const startsOwnChain = options.rpc === "";
  const chain = startsOwnChain ? await startChain() : { url: options.rpc, stop: () => undefined };
  try {
    const rpc = createRpcEndpoint(chain.url, 0, rpcTimeoutMs);
    const kms = await deployDevelopmentKms(rpc, options.osImage);
    const operator = (await createViemActions(rpc).getAddresses())[1]?.toLowerCase();
    const { account: _, keystore: __, ...rest } = options;
    const recorded = await chooseRelease(options, dir);
    const result = await deploy({
      gateway: "gateway.example",
      ...(options.device.length === 0 ? { anyDevice: true } : {}),
      ...rest,
      ...recorded,
      member: { ...placeholderWallets(options.members ?? memberCount), ...options.member },
      values: { RPC_URLS: "https://rpc.example", ...options.values },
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
    const { record } = recorded;
    const continueHint = startsOwnChain
      ? []
      : [formatContinueHint({ dir, record, rpc: chain.url, unlocked: operator })];
    return {
      ...result,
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

async function startChain(): Promise<{ readonly url: string; readonly stop: () => void }> {
  const args = ["--host", "127.0.0.1", "--port", "0", "--chain-id", `${chainId}`];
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

/** Chooses the named release, or else the newest. If that release is not recorded, records a placeholder for it. */
async function chooseRelease(
  { release, record }: DeployOptions,
  dir: string,
): Promise<Pick<DeployOptions, "release" | "record">> {
  const releases = await readReleases(record);
  const version = release ?? releases.at(-1)?.version ?? "0.0.0-rehearsal";
  if (releases.some((recorded) => recorded.version === version))
    return { release: version, record };
  return { release: version, record: await recordPlaceholderRelease(dir, version) };
}

/**
 * Records a release as `dstack-cluster release` does, but with a placeholder image.
 * @returns the path of the file that lists the release
 */
export async function recordPlaceholderRelease(folder: string, version: string): Promise<string> {
  const digest = `sha256:${"00".repeat(32)}`;
  const image = `registry.example/made-up@${digest}`;
  const composeFile = await readFile(
    new URL("../../../compose/dstack.yaml", import.meta.url),
    "utf8",
  );
  const template = Buffer.from(buildTemplate(composeFile, image));
  const release: Release = {
    version,
    gitCommit: "00".repeat(20),
    sourceDateEpoch: 0,
    platform: "linux/amd64",
    baseImage: image,
    image,
    imageDigest: digest,
    imageId: null,
    connect: { image, imageId: null },
    template: `releases/${version}/app-compose.json`,
    templateHash: computeComposeHash(template),
    reproduce: "nothing: it was made up",
  };
  await makeFolder(dirname(join(folder, release.template)));
  await writeFile(join(folder, release.template), template);
  const record = join(folder, "releases.json");
  await writeFile(record, `${JSON.stringify([release], null, 2)}\n`);
  return record;
}
