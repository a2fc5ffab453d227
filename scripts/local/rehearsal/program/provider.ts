/** `deploy --rehearse` with `--phala` or `--vmm`: the real command, against a simulated provider. */

import assert from "node:assert";
import { once } from "node:events";
import { cp, mkdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { lockDirectory } from "../../../../node/src/storage/lock.ts";
import { pageUrl, withLocalSite } from "../../../clusterAccess/addresses.ts";
import { nodeCountMax } from "../../../clusterAccess/ports.ts";
import { checkValues, defaultMemberCount } from "../../../deploy/chooseDeployment.ts";
import type { ProviderRehearsalOptions } from "../../../deploy/options.ts";
import { formatCurlCommands, type UrlTrial } from "../../../deploy/publicUrls.ts";
import {
  choosePlaceholderVersion,
  placeholderRecord,
  placeholderValues,
  recordPlaceholderRelease,
} from "../../../deploy/rehearse.ts";
import { collectState } from "../../../deploy/report/collectState.ts";
import type { Recorder } from "../../../deploy/report/recorder.ts";
import { readDeployment } from "../../../deploymentState/deployment.ts";
import { exitCodes, type Result, UsageError } from "../../../lib/command.ts";
import { describeError } from "../../../lib/failure.ts";
import { rejectOnAbort } from "../../../lib/interruption.ts";
import { findPageFolder } from "../../../lib/pageFolder.ts";
import { shellWord } from "../../../lib/shellWord.ts";
import { printError, printLine } from "../../../lib/terminal.ts";
import { type ClusterValues, hasVariable } from "../../../release/appCompose.ts";
import { findServiceProject, serviceFile } from "../../../release/project.ts";
import {
  isServiceOnCore,
  readReleases,
  readTemplate,
  toCoreVersion,
  toPackageVersion,
  writeReleases,
} from "../../../release/records.ts";
import { servePage } from "../../pageServer.ts";
import { unusableValues } from "../options.ts";
import { type SimulatedProviders, startSimulatedProviders } from "../providers.ts";
import { openReplay, type Replay } from "../replay.ts";
import { formatProvider } from "./adaptCommand.ts";
import { startQuietOutput, summarizeDeployment } from "./quietOutput.ts";
import { abortOnStopRequest } from "./stopRequest.ts";
import { closeWorkspace, createWorkspace } from "./workspace.ts";

type Provision = (
  options: ProviderRehearsalOptions,
  environment: NodeJS.ProcessEnv,
  recorder: Recorder,
) => Promise<Result>;

/** The real command creates root's password, and refuses other kinds of TLS. */
const usableValues = ["TLS", "ROOT_PASSWORD"];
const curlCountMax = 2;
const hostCountMin = 8;
/** The default amount lasts for 90 days, which at anvil's gas price would take a warning. */
const fundWei = 10n ** 17n;

export async function rehearseProvider(
  options: ProviderRehearsalOptions,
  provision: Provision,
  recorder: Recorder,
): Promise<Result> {
  const conflicts = {
    "--rpc": options.rpc !== "",
    "--no-machines": !options.machines,
    "--owner": options.owner !== undefined,
  };
  const [conflict] = Object.entries(conflicts).find(([, isGiven]) => isGiven) ?? [];
  if (conflict !== undefined)
    throw new UsageError(
      `a rehearsal with a provider has its own chain, owner and machines: leave out ${conflict}`,
    );
  checkValues({ ...placeholderValues, ...options.values });
  // The report may be in the folder that is emptied next.
  const replay = options.replay === undefined ? null : openReplay(options.replay);
  const dir = join(options.dir, "rehearsal");
  await requireUnused(join(dir, "logs"));
  await rm(dir, { recursive: true, force: true });
  await mkdir(join(dir, "logs"), { recursive: true });
  // The whole output is the purpose of these two.
  const isQuiet = !options.dryRun && replay === null;
  const output = isQuiet ? startQuietOutput(join(dir, "logs/deploy.log")) : null;
  let hasFailed = true;
  try {
    const result = await runRehearsal({ ...options, dir }, replay, provision, recorder);
    hasFailed = result.exitCode !== exitCodes.success;
    if (hasFailed || !isQuiet) return result;
    return { ...result, text: `${summarizeDeployment(result)}\n${result.text}` };
  } finally {
    output?.end(hasFailed);
  }
}

async function runRehearsal(
  options: ProviderRehearsalOptions,
  replay: Replay | null,
  provision: Provision,
  recorder: Recorder,
): Promise<Result> {
  const { dir } = options;
  const signal = abortOnStopRequest();
  const providers = await startSimulatedProviders(join(dir, "logs"), countHosts(options), {
    furtherImages: replay?.options.osImage,
    machineCount: options.cloudMachines,
    records: [join(dir, placeholderRecord)],
  });
  // Whoever wants so many members has a larger account.
  if ((options.members ?? 0) >= providers.conditions.cvmCountMax)
    providers.conditions.cvmCountMax = nodeCountMax;
  const lock = lockDirectory(join(dir, "logs"));
  // The report of a failure needs the machines.
  const collect = () => collectState(recorder);
  const close = () =>
    closeWorkspace(dir)
      .finally(providers.close)
      .finally(() => lock.release());
  try {
    const adapted = await adaptOptions(options, providers);
    // The user's own credentials must not reach even a simulated provider.
    const { PATH, HOME } = process.env;
    const result = await Promise.race([
      ...(replay ? [replay.start(recorder, providers.gatewayPort)] : []),
      provision(
        replay === null ? adapted : withRecordedOptions(adapted, replay),
        { PATH, HOME, ...providers.environment },
        recorder,
      ),
      rejectOnAbort(signal),
    ]);
    if (result.exitCode !== exitCodes.success) await collect();
    else if (replay !== null)
      printLine(
        "\nThe replay has not failed: the fault is fixed, or it was not in the provider's replies.",
      );
    if (
      options.keep !== true ||
      replay !== null ||
      options.dryRun ||
      result.exitCode !== exitCodes.success
    ) {
      await close();
      return {
        ...result,
        text: `\nThis was a rehearsal: its chain and its machines are gone, and its files are in ${dir}. With --keep they stay.`,
      };
    }
    const { closing } = result;
    const provider = formatProvider(adapted.vmm ?? []).split(" ");
    return {
      ...result,
      text: await keepRehearsal(adapted, providers, result),
      ...(closing && { closing: () => closing(["deploy", ...provider, "--account", "operator"]) }),
      ongoingWork: (signal.aborted ? Promise.resolve() : once(signal, "abort")).then(close),
    };
  } catch (error) {
    await collect();
    await close();
    throw error;
  }
}

/** The hosts beyond those of `--vmm` are for other holders, and for replacements. */
function countHosts({ vmm }: ProviderRehearsalOptions): number {
  return vmm === undefined ? 0 : Math.max(vmm.length, hostCountMin);
}

function withRecordedOptions(
  given: ProviderRehearsalOptions,
  { options, recordedError }: Replay,
): ProviderRehearsalOptions {
  printLine(`The recorded run ended with: ${recordedError.replaceAll("\n", "\n  ")}\n`);
  const values = { ...given.values, ...options.values };
  return { ...given, ...options, values, dryRun: given.dryRun || options.dryRun };
}

/** @throws Error while a rehearsal that was kept still uses the folder */
async function requireUnused(logDir: string): Promise<void> {
  await mkdir(logDir, { recursive: true });
  lockDirectory(logDir).release();
}

async function adaptOptions(
  options: ProviderRehearsalOptions,
  providers: SimulatedProviders,
): Promise<ProviderRehearsalOptions> {
  const { rpc, kms, operator, root, vmmUrls, values } = providers;
  const isUnusable = (name: string) =>
    unusableValues.includes(name) && !usableValues.includes(name);
  const unused = [
    ...Object.keys(options.values).filter(isUnusable),
    ...(["device", "osImage"] as const).flatMap((name) =>
      options[name].length > 0 ? [name === "device" ? "--device" : "--os-image"] : [],
    ),
  ];
  if (unused.length > 0) printError(`The simulated machines do not use your ${unused.join(", ")}.`);
  const { account: _, keystore: __, kmsRoot: ___, ...rest } = options;
  const releases = await copyReleases(options);
  const { SITES } = options.values;
  return {
    fund: fundWei,
    ...rest,
    ...releases,
    ...(options.vmm === undefined ? {} : { vmm: vmmUrls.slice(0, options.vmm.length) }),
    ...(options.phala === true && options.cloudMachines === undefined && { shareMachines: true }),
    values: {
      // Members see a grant soon, and together stay within the providers' plans.
      CHAIN_POLL_MS: `${1_000 * (options.members ?? defaultMemberCount)}`,
      // Gas is cheap on Base, which makes anchors hourly, but not on anvil.
      ANCHOR_EVERY_MS: "3600000",
      ...(await choosePublicRoutes({ ...options, ...releases })),
      ...Object.fromEntries(Object.entries(options.values).filter(([name]) => !isUnusable(name))),
      ...values,
      ...(findPage(options) !== null && { SITES: withLocalSite(SITES, providers.basePort) }),
    },
    rpc,
    kms,
    root,
    device: [],
    osImage: [],
    unlocked: operator,
    ledger: false,
    trezor: false,
    calldata: false,
    yes: true,
    wait: true,
  };
}

function findPage({
  values: { SERVICES = "", SITES },
  replay,
}: ProviderRehearsalOptions): string | null {
  const project = findServiceProject();
  if (replay !== undefined || SITES === "") return null;
  return findPageFolder(project === null ? SERVICES : join(project.folder, serviceFile));
}

/** As in the guide, unless the release is older than the setting, or the counter may be missing. */
async function choosePublicRoutes({
  record,
  release,
  values,
  replay,
}: ProviderRehearsalOptions): Promise<ClusterValues> {
  const named = (await readReleases(record)).findLast(
    ({ version }) =>
      release === undefined || toPackageVersion(version) === toPackageVersion(release),
  );
  if (named === undefined || replay !== undefined) return {};
  if (!hasVariable(await readTemplate(record, named.version), "PUBLIC_ROUTES")) return {};
  const hasCounter =
    named.service === undefined && !Object.keys(values).some((name) => name.startsWith("SERVICES"));
  return { PUBLIC_ROUTES: hasCounter ? "GET /status,GET /counter,POST /increment" : "GET /status" };
}

/**
 * The rehearsal has a record of its own, so that made-up releases can stand beside the user's. Unless a release is
 * named, a service is rehearsed as its files are now.
 */
async function copyReleases(
  options: ProviderRehearsalOptions,
): Promise<Partial<ProviderRehearsalOptions>> {
  const { dir, record, release } = options;
  const releases = await readReleases(record);
  for (const { template } of releases)
    await cp(join(dirname(record), template), join(dir, template));
  const copy = join(dir, placeholderRecord);
  await writeReleases(copy, releases);
  if (findServiceProject() !== null && release === undefined) {
    const full = !isServiceOnCore(releases, options.full);
    return { full, ...(await makeUpRelease({ dir, full }, choosePlaceholderVersion())) };
  }
  return releases.length > 0
    ? { record: copy }
    : await makeUpRelease(options, release ?? choosePlaceholderVersion());
}

async function makeUpRelease(
  { dir, full }: Pick<ProviderRehearsalOptions, "dir" | "full">,
  version: string,
) {
  const release = full === true ? toPackageVersion(version) : toCoreVersion(version);
  return { release, record: await recordPlaceholderRelease(dir, release) };
}

/** Prepares the rehearsal for the commands of the guides. @returns how to use it */
async function keepRehearsal(
  options: ProviderRehearsalOptions,
  providers: SimulatedProviders,
  { document }: Result,
): Promise<string> {
  const { dir } = options;
  const deployment = await readDeployment(dir);
  assert(deployment?.contract != null);
  const { chainId, contract } = deployment;
  const folder = findPage(options);
  const page = pageUrl(providers.basePort);
  if (folder !== null) {
    const { rpc: rpcUrl, gateway } = providers;
    const memberUrls = page.replace("localhost", "{host}");
    providers.onClose(
      await servePage({ folder, pageUrl: page, rpcUrl, gateway, chainId, contract, memberUrls }),
    );
  }
  const publicUrl = (document as { publicUrls: readonly UrlTrial[] }).publicUrls[0]?.url;
  const curl = `curl --cacert ${shellWord(providers.gatewayCa)}`;
  const curls = publicUrl === undefined ? [] : formatCurlCommands(options, publicUrl, curl);
  const { release: nextRelease } = await makeUpRelease(options, `${choosePlaceholderVersion()}.2`);
  const bucket = await providers.startBucket().catch((error: unknown) => {
    printLine(
      `\nThere is no bucket for scheduled backups, which needs MinIO (${describeError(error)}).`,
    );
    return null;
  });
  const script = await createWorkspace({
    dir,
    providers,
    contract,
    nextRelease,
    publicUrl,
    bucket,
    sharesMachines: options.shareMachines === true,
  });
  return [
    "",
    "The cluster serves. This is a rehearsal, and it runs until Ctrl-C.",
    ...(folder === null ? [] : [`Page: ${page}`]),
    ...(curls.length === 0 && publicUrl !== undefined ? [`Public URL: ${publicUrl}`] : []),
    ...(curls.length === 0 ? [] : ["Call it from any terminal:", ...curls.slice(-curlCountMax)]),
    "In each other terminal, first run:",
    `  . ${shellWord(script)}`,
    "There the commands of the guides work on the rehearsal, for example:",
    '  npx dstack-cluster verify "$CONTRACT"',
    "  npx dstack-cluster fault kill leader",
    `  npx dstack-cluster deploy ${formatProvider(options.vmm ?? [])} --account operator --release "$RELEASE"`,
  ].join("\n");
}
