/**
 * The workspace of a rehearsal that keeps running: a folder that looks like the clone, so that the guides' commands work
 * in it as printed. Its `deployment` is the rehearsal's folder, and its releases are the rehearsal's. A terminal enters
 * it by sourcing a script, which also sets the guides' variables. `adaptCommand.ts` deals with the commands there.
 */
import { existsSync } from "node:fs";
import { cp, mkdir, realpath, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { foundryProgram } from "../../../lib/foundry.ts";
import { projectRoot } from "../../../lib/projectRoot.ts";
import { shellWord } from "../../../lib/shellWord.ts";
import { findServiceProject } from "../../../release/project.ts";
import type { Bucket } from "../bucket.ts";
import { getDeviceId } from "../kms.ts";
import type { SimulatedProviders } from "../providers.ts";
import type { RunningRehearsal } from "../running.ts";
import { newerImage } from "../simulatedImages.ts";

type Variables = Readonly<Record<string, string>>;

type WorkspaceOptions = {
  /** The rehearsal's folder. */
  readonly dir: string;
  readonly providers: SimulatedProviders;
  readonly sharesMachines: boolean;
  readonly contract: string;
  /** The made-up release to upgrade to. */
  readonly nextRelease: string;
  readonly publicUrl: string | undefined;
  readonly bucket: Bucket | null;
};

const runningFile = "running.json";
const deletionScript = "delete-cvm.sh";
const cloudScript = "break-cloud.sh";
const lossScript = "lose-machines.sh";

/** A terminal may have these for a real cluster. */
const realVariables = [
  "BACKUP_S3_CREDENTIALS CONTRACT_ADDRESS DATABASE_PASSWORD RPC_KEYS RPC_URLS S3_ENDPOINT S3_REGION S3_URL",
  "DSTACK_CLUSTER_DATA_DIR DSTACK_CLUSTER_TOKEN FROM_PASSWORD FROM_TOKEN TO_PASSWORD TO_TOKEN",
  "DSTACK_VMM_AUTH_PASSWORD DSTACK_VMM_AUTH_USER DSTACK_VMM_TOKEN DSTACK_VMM_URL",
  "ETCDCTL_CACERT ETCDCTL_CERT ETCDCTL_ENDPOINTS ETCDCTL_KEY ETCDCTL_PASSWORD ETCDCTL_USER",
  "ETH_KEYSTORE ETH_KEYSTORE_ACCOUNT ETH_PASSWORD PHALA_CLOUD_API_KEY PHALA_CLOUD_API_PREFIX",
];

/** Replaces the workspace of an earlier rehearsal. @returns the path of the script that enters it */
export async function createWorkspace(options: WorkspaceOptions): Promise<string> {
  const dir = await realpath(options.dir);
  const workspace = `${dir}-workspace`;
  await rm(workspace, { recursive: true, force: true });
  await mkdir(join(workspace, "compose"), { recursive: true });
  await writeFile(join(workspace, ".gitignore"), "*\n");
  await symlink(dir, join(workspace, "deployment"));
  for (const name of ["releases.json", "releases"])
    await symlink(join(dir, name), join(workspace, "compose", name));
  for (const folder of ["compose/monitoring", "scripts/examples/sqlite"]) {
    const source = join(projectRoot, folder);
    if (existsSync(source)) await cp(source, join(workspace, folder), { recursive: true });
  }

  const { rpc, kms, operator, root, vmmUrls, values, environment } = options.providers;
  const { basePort, accounts, machinesUrl } = options.providers;
  const holders = { bob: accounts.BOB, carol: accounts.CAROL };
  if (vmmUrls.length > 0) for (const name of Object.keys(holders)) await linkClone(workspace, name);
  const running: RunningRehearsal = {
    dir,
    workspace,
    project: findServiceProject()?.folder,
    script: join(dir, "enter.sh"),
    rpc,
    kms,
    operator,
    holders,
    appOwner: accounts.APP_OWNER,
    basePort,
    machinesUrl,
    sharesMachines: options.sharesMachines,
    root,
    vmmUrls,
    pccsUrl: values.PCCS_URL,
    environment,
  };
  const marker = { DSTACK_CLUSTER_REHEARSAL: join(dir, runningFile) };
  await writeFile(marker.DSTACK_CLUSTER_REHEARSAL, JSON.stringify(running));
  await writePrograms(workspace, marker);
  await writeFile(running.script, formatScript(options, workspace, marker), { mode: 0o600 });
  // For scripts that stay in their own folder, and pass the rehearsal's options themselves.
  await writeFile(join(dir, "rehearsal.sh"), `${formatExports(environment).join("\n")}\n`);
  const loss = `curl -fsS --noproxy '*' -X DELETE ${machinesUrl}`;
  await writeFile(
    join(dir, lossScript),
    `# Deletes the rehearsal's CVMs and their disks.\n${loss}\n`,
  );
  const deletion = `curl -sS --fail-with-body --noproxy '*' -X DELETE -G --data-urlencode "id=$*" ${machinesUrl}/cvm`;
  await writeFile(
    join(dir, deletionScript),
    `# Deletes the CVM with this id or name, as the provider's dashboard does.\n${deletion}\n`,
  );
  const fault = `curl -sS --fail-with-body --noproxy '*' -X PUT --data-raw "$*" ${machinesUrl}/cloud`;
  await writeFile(
    join(dir, cloudScript),
    `# Takes a machine's name or "machines" to kill hosts, a gateway's domain to stop it, "images" to delist the OS images, or "firmware" to change a device id.\n${fault}\n`,
  );
  return running.script;
}

/** Stands in for a holder's clone of the owner's repository, and needs no `git pull`. */
async function linkClone(workspace: string, holder: string): Promise<void> {
  await mkdir(join(workspace, holder), { recursive: true });
  for (const name of ["deployment", "compose", "node_modules"])
    await symlink(join("..", name), join(workspace, holder, name));
}

/** From now on, the terminals that have entered the workspace refuse all commands. Its files stay. */
export async function closeWorkspace(dir: string): Promise<void> {
  for (const name of [runningFile, lossScript, deletionScript, cloudScript])
    await rm(join(dir, name), { force: true });
}

/** With a package.json here, npx runs these programs, and npm does not reach the scripts of the clone. */
async function writePrograms(workspace: string, marker: Variables): Promise<void> {
  const folder = join(workspace, "node_modules/.bin");
  await mkdir(folder, { recursive: true });
  const preversion =
    "echo 'error: this terminal is in a rehearsal: set the version in another one' >&2; exit 1";
  await writeFile(
    join(workspace, "package.json"),
    JSON.stringify({ private: true, type: "module", scripts: { preversion } }),
  );
  function write(name: string, variables: Variables, words: readonly string[]): Promise<void> {
    const lines = [...formatExports(variables), `exec ${words.map(shellWord).join(" ")} "$@"`];
    return writeFile(join(folder, name), `#!/bin/sh\n${lines.join("\n")}\n`, { mode: 0o755 });
  }
  await write(
    "dstack-cluster",
    marker,
    process.argv.slice(0, 2).toSpliced(1, 0, ...process.execArgv),
  );
  // `cast` keeps its keystores in the home folder.
  await write("cast", { HOME: workspace }, findCast());
}

/** An installed package may lack `cast`, which the rehearsal itself does not need. */
function findCast(): readonly string[] {
  try {
    return [foundryProgram("cast")];
  } catch {
    return ["sh", "-c", "echo 'error: cast is missing: install @foundry-rs/cast' >&2; exit 1"];
  }
}

function formatScript(
  { providers, contract, nextRelease, publicUrl, bucket }: WorkspaceOptions,
  workspace: string,
  marker: Variables,
): string {
  const exported = {
    ...marker,
    ...providers.environment,
    ...(bucket && { BACKUP_S3_CREDENTIALS: bucket.credentials }),
  };
  const hosts = providers.vmmUrls.flatMap((url, at) => [
    [`HOST${at + 1}`, url],
    [`DEVICE${at + 1}`, getDeviceId(`host${at + 1}`)],
  ]);
  const ofGuides = {
    ...Object.fromEntries(hosts),
    RPC_URLS: providers.values.RPC_URLS,
    CONTRACT: contract,
    RELEASE: nextRelease,
    PUBLIC_URL: publicUrl ?? "",
    NEW_HASH: newerImage.hash,
    DELAY: "10s",
    ...providers.accounts,
    APP_KEY: providers.appOwnerKey,
    ...(bucket && { S3_URL: bucket.url, S3_ENDPOINT: bucket.endpoint, S3_REGION: bucket.region }),
  };
  return [
    "# Source this file to work on the rehearsal. To leave it, close the terminal.",
    `[ -n "\${DSTACK_CLUSTER_REHEARSAL-}" ] || PS1="(rehearsal) \${PS1-}"`,
    ...realVariables.map((names) => `unset ${names}`),
    ...formatExports(exported),
    ...formatAssignments(ofGuides),
    `cd ${shellWord(workspace)}`,
    // Only for a person: a script that enters the workspace keeps its own output.
    "case $- in *i*)",
    '  if [ -f "$DSTACK_CLUSTER_REHEARSAL" ]; then',
    '    echo "This terminal is now in the rehearsal, in $PWD. Edit and test your files in another one." >&2',
    "  else",
    '    echo "warning: this rehearsal has ended. Start a new one in another terminal, and source its enter.sh." >&2',
    "  fi",
    "esac",
    "",
  ].join("\n");
}

function formatExports(variables: Variables): readonly string[] {
  return formatAssignments(variables).map((line) => `export ${line}`);
}

function formatAssignments(variables: Variables): readonly string[] {
  return Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`);
}
