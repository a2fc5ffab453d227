/** Finds the member whose log is wanted: in a deployment's folder, in a local cluster, or in a contract. */
import { existsSync } from "node:fs";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { quorumSize } from "../../node/src/consensus/state/quorum.ts";
import { locateLocalCluster } from "../clusterAccess/find.ts";
import { readSecret } from "../deploy/cvms/defaults.ts";
import { listMemberAddresses } from "../deploy/cvms/memberAddresses.ts";
import {
  type Address,
  type Deployment,
  fileNames,
  readDeployment,
} from "../deploymentState/deployment.ts";
import { isHttpUrl } from "../lib/arguments.ts";
import { askSecret } from "../lib/askSecret.ts";
import { UsageError } from "../lib/command.ts";
import { printError } from "../lib/terminal.ts";
import { readContractFacts } from "../verify/audit/readContractFacts.ts";
import { checkAllowedImages, describeWarning } from "../verify/audit/warnings.ts";
import { type ClusterOnChain, openContract } from "../verify/contract.ts";
import { findLocalDefaults, loadTrust, resolveVerifyTarget } from "../verify/findTarget.ts";
import type { VerifyOptions } from "../verify/options.ts";
import { requireIndependentEndpoints, withMembersEndpoints } from "../verify/rpcEndpoints.ts";
import { type ExpectedMember, verifyEnclave } from "../verify/verifyEnclave.ts";
import { createLocalLogReader } from "./localLog.ts";
import { createRemoteLogReader } from "./remoteLog.ts";

export type LogOptions = VerifyOptions & {
  /** A name or a URL. */
  readonly member: string;
  readonly dir: string;
  /** The option that selects the cluster; null if none was given. */
  readonly selectedBy: "dir" | "dataDir" | "compose" | "contract" | null;
};

/** Each call returns the lines since the last one. */
export type ReadLog = () => Promise<readonly string[]>;

/** @throws UsageError if there is no such cluster or member, or no password */
export async function openLog(options: LogOptions): Promise<ReadLog> {
  const { member, dir, selectedBy } = options;
  requireIndependentEndpoints(options, "--rpc");
  const deployment = (selectedBy ?? "dir") === "dir" ? await readDeployment(dir) : null;
  if (deployment !== null)
    return await openRemoteLog(await withDeployment(options, deployment), deployment);
  if (selectedBy === "dir")
    throw new UsageError(`there is no deployment in ${dir}: expected the folder of \`deploy\``);
  if (isHttpUrl(member)) return await openRemoteLog({ ...options, target: member }, null);
  if (selectedBy === "contract")
    throw new UsageError(`with --contract, expected the member's URL, got ${member}`);
  return await openLocalLog(options);
}

async function openLocalLog({ member, dir, dataDir, compose }: LogOptions): Promise<ReadLog> {
  const local = await locateLocalCluster({ dataDir, compose });
  if (local === null) {
    throw new UsageError(
      `there is no deployment in ${dir}, and no local cluster in ${dataDir}: expected --dir, --data-dir, or a member's URL`,
    );
  }
  if (local.kind === "compose") {
    throw new UsageError(
      `Docker keeps this cluster's logs: run \`docker compose -p ${local.project} logs ${member}\``,
    );
  }
  const file = local.layout.log(member);
  if (/^[\w-]+$/.test(member) && existsSync(file)) return createLocalLogReader(file);
  throw new UsageError(
    `${local.layout.logDir} has no log of ${member}: expected a name such as node1`,
  );
}

/** Takes the contract from the deployment, and the members' RPC endpoints and PCCS unless the options name others. */
async function withDeployment(options: LogOptions, deployment: Deployment): Promise<LogOptions> {
  const { contract, values } = deployment;
  if (contract === null)
    throw new UsageError(`${options.dir} has no contract yet: run \`deploy\` first`);
  const { PCCS_URL } = values;
  const merged = { ...(PCCS_URL ? { pccs: PCCS_URL } : {}), ...options, target: contract };
  return options.rpc.length > 0
    ? merged
    : await withMembersEndpoints(merged, options.dir, deployment);
}

async function openRemoteLog(options: LogOptions, deployment: Deployment | null): Promise<ReadLog> {
  const local = await findLocalDefaults(options);
  if (deployment === null && local === null && options.contract === undefined)
    throw new UsageError(`expected --contract and --rpc, to verify ${options.member} against`);
  const trust = loadTrust(options, local);
  const { endpoints, contract: address } = await resolveVerifyTarget(options, local);
  const quorum = quorumSize(endpoints.length);
  const contract = openContract(endpoints, address, quorum);
  const member = findMember(options, deployment, await contract.read());
  async function verify(): Promise<string> {
    const pin = await verifyEnclave(member, { options, contract, trust });
    // A local cluster pins no image.
    if (trust.rootIsIntels || deployment !== null)
      await requireSafeImages(endpoints, address, quorum);
    return pin;
  }
  const localFolder =
    local?.contract === address && local.composeRoot === null ? options.dataDir : null;
  return createRemoteLogReader({
    url: member.url,
    password: await findPassword(deployment === null ? localFolder : options.dir),
    verify,
    onMissed: (count) => printError(`warning: ${count} lines were dropped before they were read`),
  });
}

/** A member that fails to start serves no measured file, so only the contract can be audited. */
async function requireSafeImages(
  endpoints: readonly Endpoint[],
  contract: string,
  quorum: number,
): Promise<void> {
  const query = { contract: contract as Address, kms: undefined, composeHashes: [], osImages: [] };
  const facts = await readContractFacts(endpoints, query, quorum);
  const causes = checkAllowedImages(facts, []).filter(({ isFatal }) => isFatal);
  if (causes.length === 0) return;
  throw new Error(
    `the cluster is unsafe, so the password was not sent: ${causes.map(describeWarning).join("; ")}`,
  );
}

function findMember(
  { member, dir }: LogOptions,
  deployment: Deployment | null,
  { members, pending }: ClusterOnChain,
): ExpectedMember {
  const records = [...members, ...pending];
  if (deployment === null || isHttpUrl(member)) {
    const { origin } = new URL(member);
    const record = records.find(({ endpoint }) => URL.parse(endpoint)?.origin === origin);
    return { url: member, wallet: record?.id, instanceId: record?.instanceId };
  }
  const names = Object.keys(deployment.members);
  if (!names.includes(member))
    throw new UsageError(`${dir} has no member ${member}: expected ${names.join(", ")}, or a URL`);
  const wallet = deployment.members[member] ?? undefined;
  const record = records.find(({ id }) => id === wallet);
  if (record !== undefined) return { url: record.endpoint, wallet, instanceId: record.instanceId };
  const address = listMemberAddresses(dir, deployment).get(member);
  if (address !== undefined) return { ...address, wallet };
  throw new UsageError(
    `${member} has not registered, and ${dir} does not have its address: expected its URL, such as https://INSTANCE_ID-8080s.GATEWAY_DOMAIN`,
  );
}

/** @param folder the cluster's own folder; null if it has none */
async function findPassword(folder: string | null): Promise<string> {
  const { ETCDCTL_PASSWORD } = process.env;
  const password =
    ETCDCTL_PASSWORD ||
    (folder !== null && readSecret(folder, fileNames.rootPassword)) ||
    (await askSecret("Root's password: "));
  if (password) return password;
  throw new UsageError("expected root's password in ETCDCTL_PASSWORD");
}
