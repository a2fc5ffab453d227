/**
 * Finds the cluster to check. On a laptop, a deployment's folder names it. In a CVM, a node's
 * environment does, and the guest agent can be asked as well. Without either, it is the local cluster.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { type Config, readConfig } from "../../node/src/config/config.ts";
import type { ComposeCluster } from "../clusterAccess/cluster.ts";
import { locateLocalCluster } from "../clusterAccess/find.ts";
import { createLayout, type Layout } from "../clusterAccess/layout.ts";
import type { LocalOptions } from "../clusterAccess/options.ts";
import { listUsedSecrets } from "../deploy/cvms/memberEnvironment.ts";
import { type Deployment, readDeployment } from "../deploymentState/deployment.ts";
import { readEnvironment } from "../deploymentState/files.ts";
import { UsageError } from "../lib/command.ts";

export type Target = OnDstack | { readonly local: Layout } | { readonly compose: ComposeCluster };

export type OnDstack = {
  /** The configuration as a node reads it. */
  readonly config: Config;
  /** null when running inside a CVM. */
  readonly deployment: Deployment | null;
};

type Environment = Readonly<Record<string, string | undefined>>;

/** @throws UsageError if nothing says which cluster to check, or a node would refuse it */
export async function findTarget(
  {
    dir: folder,
    dataDir,
    compose,
    selectedBy,
  }: Pick<DoctorOptions, "dir" | "selectedBy" | keyof LocalOptions>,
  environment: Environment,
): Promise<Target> {
  if (selectedBy === "dataDir") return { local: createLayout(dataDir) };
  const { CONTRACT_ADDRESS } = environment;
  if (compose === undefined && CONTRACT_ADDRESS !== undefined) {
    return { config: requireConfig(environment, "the environment"), deployment: null };
  }
  const deployment = compose === undefined ? await readDeployment(folder) : null;
  if (deployment === null) {
    const local = selectedBy === "dir" ? null : await locateLocalCluster({ dataDir, compose });
    if (local !== null)
      return local.kind === "compose" ? { compose: local } : { local: local.layout };
    throw new UsageError(
      `there is no deployment in ${folder}: expected one of \`dstack-cluster deploy\`, a local cluster, or a node's environment`,
    );
  }
  // The file of a member that was removed keeps its old secrets.
  const [member = "node1"] = Object.keys(deployment.members);
  const stored = await readEnvironment(folder, member);
  const { values, contract } = deployment;
  const secrets = listUsedSecrets(values)
    .filter((name) => name !== "BACKUP_S3_CREDENTIALS")
    .map((name) => [name, stored[name] || environment[name]]);
  // These are placeholders, because each member has its own addresses, which are in the contract.
  const addresses = { ENDPOINT: "https://node.example", PEER_ENDPOINT: "node.example:443" };
  const variables = {
    ...values,
    ...addresses,
    ...Object.fromEntries(secrets),
    CONTRACT_ADDRESS: contract ?? "",
  };
  return {
    config: requireConfig(
      variables,
      `${folder} (API keys: RPC_KEYS in ${member}.env or the environment)`,
    ),
    deployment,
  };
}

/** Whether the folder has only what git publishes. Its reader may be a holder, without the owner's secrets and hosts. */
export function isCheckout(folder: string, { members }: Deployment): boolean {
  return !Object.keys(members).some((name) => existsSync(join(folder, `${name}.env`)));
}

function requireConfig(environment: Environment, sourceName: string): Config {
  const parsed = readConfig(environment);
  if (parsed.ok) return parsed.config;
  throw new UsageError([`${sourceName} cannot be used`, ...parsed.problems].join("\nerror: "));
}

export type DoctorOptions = LocalOptions & {
  readonly dir: string;
  /** The option that selects the cluster; null if none was given. */
  readonly selectedBy: "dir" | "dataDir" | "compose" | null;
  /** The file that lists the releases; absent if none was named. */
  readonly record?: string;
  /** Whether to wait until changes on the chain are final. */
  readonly wait: boolean;
  /** Whether to write report.json. */
  readonly report?: boolean;
  /** Whether to test the gateways for a limit on connections. */
  readonly gatewayLimit?: boolean;
  /** Seconds. */
  readonly timeout: number;
};
