/** The text for users once the cluster runs: where everything runs, and what to try. */
import { relative } from "node:path";
import { pageUrl, providerName } from "../../clusterAccess/addresses.ts";
import { attestationRoot } from "../../clusterAccess/layout.ts";
import { getPccsPort, host, publicOffset } from "../../clusterAccess/ports.ts";
import type { Contracts } from "../../clusterAccess/record.ts";
import { type ClusterRecord, readRecord } from "../../clusterAccess/record.ts";
import { formatDataDirOption } from "../../clusterAccess/runningCluster.ts";
import { columns } from "../../lib/columns.ts";
import { shellWord } from "../../lib/shellWord.ts";
import type { Cluster, ClusterNode } from "../clusterType.ts";
import type { Identity } from "../members/identities.ts";
import { describeOutsideStores } from "./outsideStores.ts";

export type OverviewDetails = {
  /** The address of the contract's owner, who is also the store's root user. */
  readonly owner: string;
  readonly stopHint: string;
  readonly contracts: Contracts;
  /** Whether permissions are on, so that every request needs a token. */
  readonly requiresToken: boolean;
  readonly hasPage: boolean;
  /** Each node's identity, keyed by its URL. */
  readonly identities: ReadonlyMap<string, Identity>;
};

export function formatOverview(
  cluster: Cluster,
  { owner, stopHint, contracts, requiresToken, identities, hasPage }: OverviewDetails,
): string {
  const { rpcUrl, deployment, layout } = cluster;
  const { SERVICES: services = "" } = process.env;
  const { jobBook, receiptVerifier, deploymentBook, governance } = contracts;
  const { root, pccs } = readTrustSettings(cluster);
  const nodes = currentNodes(cluster);
  const pids = new Map(cluster.processes().map(({ name, pid }) => [name, String(pid)]));
  const row = (name: string, location: string) => [
    name,
    location,
    identities.get(location)?.tokenId ?? "-",
    identities.get(location)?.wallet ?? "-",
    pids.get(name) ?? "-",
    shortenPath(layout.log(name)),
  ];
  const rows = [
    ["part", "where", "token", "wallet", "pid", "log"],
    row("chain", rpcUrl),
    ...listProviders(cluster).map((url, index) => [
      providerName(index + 1),
      url,
      "-",
      "-",
      "-",
      "-",
    ]),
    row("simulator", `${nodes.length} sockets`),
    ...nodes.map(({ name, url }) => row(name, url)),
  ];
  return [
    "",
    `Console: ${nodes[0]?.url}`,
    ...(hasPage ? [`Page: ${pageUrl(requireRecord(cluster).basePort)}`] : []),
    ...describePublicUrl(nodes[0]),
    "",
    ...columns(rows).map((line) => `  ${line}`),
    "",
    `  contract ${deployment.contract} on chain ${deployment.chainId}`,
    `  owner ${owner} (an unlocked development account)`,
    ...describeRootPassword(cluster).map((line) => `  ${line}`),
    ...(services === ""
      ? []
      : [
          `  with the services of ${services}: see ${nodes[0]?.url}/docs, and \`dstack-cluster effects\` for their wallets`,
        ]),
    ...(jobBook ? [`  job book ${jobBook}, receipt verifier ${receiptVerifier}`] : []),
    ...(governance ? [`  deployment book ${deploymentBook}, governance ${governance}`] : []),
    `  simulated quotes: root certificate ${shortenPath(root)}, collateral at ${pccs}`,
    `  data in ${shortenPath(layout.dataDir)}, logs in ${shortenPath(layout.logDir)}`,
    ...describeOutsideStores(process.env).map((line) => `  ${line}`),
    "",
    "Try:",
    ...[
      ...exampleCommands(cluster, requiresToken),
      ...pinningHint(cluster),
      ...productionCommands(cluster),
    ].map((line) => `  ${line}`),
    "",
    stopHint,
  ].join("\n");
}

/** The JSON output: everything that a script needs in order to use the cluster. */
export function toDocument(cluster: Cluster, contracts: Contracts): object {
  const { rpcUrl, deployment, layout } = cluster;
  const { chainId } = deployment;
  const nodes = currentNodes(cluster).map((node) => {
    return { name: node.name, url: node.url, pid: node.pid(), log: node.logFile };
  });
  const trust = readTrustSettings(cluster);
  const production = cluster.production && {
    providers: listProviders(cluster),
    rootPassword: cluster.rootPassword,
  };
  return { dataDir: layout.dataDir, rpcUrl, chainId, ...contracts, ...trust, ...production, nodes };
}

function describePublicUrl(node: ClusterNode | undefined): readonly string[] {
  const { PUBLIC_ROUTES: routes = "" } = process.env;
  if (routes === "" || node === undefined) return [];
  const port = Number(new URL(node.url).port) + publicOffset;
  return [`Public URL: http://${host}:${port}, for ${routes}`];
}

function listProviders({ production, clientRpcUrls }: Cluster): readonly string[] {
  return production ? clientRpcUrls : [];
}

function describeRootPassword({ production, rootPassword, layout }: Cluster): readonly string[] {
  if (!production) return [];
  if (rootPassword === null) return ["root's password is the one that ROOT_PASSWORD stands for"];
  return [`root's password ${rootPassword} (kept in ${shortenPath(layout.rootPassword)})`];
}

function productionCommands({ production, rootPassword, layout }: Cluster): readonly string[] {
  if (!production) return [];
  const dataDir = formatDataDirOption(layout);
  return [
    `npx dstack-cluster app bot --namespace${dataDir} -- etcdctl put secret 42   # a private key`,
    `npx dstack-cluster connect --root dev${dataDir}   # then, in another terminal:`,
    `etcdctl --user ${shellWord(`root:${rootPassword ?? "…"}`)} put greeting hello`,
    `npx dstack-cluster fault provider 2 hangs${dataDir}   # the app goes on, but verify needs all providers`,
    `npx dstack-cluster fault heal${dataDir}`,
  ];
}

/** The trust settings with which clients check the simulator's quotes. */
function readTrustSettings(cluster: Cluster): { readonly root: string; readonly pccs: string } {
  const record = requireRecord(cluster);
  const pccs = `http://${host}:${getPccsPort(record.basePort)}`;
  return { root: attestationRoot(record.socketDir), pccs };
}

function requireRecord({ layout }: Cluster): ClusterRecord {
  const record = readRecord(layout.record);
  if (record === null) throw new Error(`${layout.record} no longer exists`);
  return record;
}

/** The nodes that have not left the cluster. */
function currentNodes(cluster: Cluster): readonly ClusterNode[] {
  const currentPositions = new Set(cluster.positions());
  return cluster.nodes.filter((_, position) => currentPositions.has(position));
}

function exampleCommands(cluster: Cluster, requiresToken: boolean): readonly string[] {
  const urls = currentNodes(cluster).map(({ url }) => url);
  const credentials = `{"name": "root", "password": ${JSON.stringify(cluster.rootPassword ?? "…")}}`;
  const urlAt = (position: number) => urls[position % urls.length];
  const curl = urls.some(isSecure) ? "curl -k" : "curl";
  const authHeader = requiresToken ? ' -H "Authorization: $token"' : "";
  const signIn = [
    `token=$(${curl} -s ${urlAt(0)}/v3/auth/authenticate -d ${shellWord(credentials)} |`,
    "  node -p 'JSON.parse(fs.readFileSync(0)).token')   # valid while it is in use",
  ];
  return [
    ...(requiresToken ? signIn : []),
    `${curl} -X POST ${urlAt(0)}/increment${authHeader}`,
    `${curl} '${urlAt(1)}/counter?consistency=linearizable'${authHeader}`,
    `${curl} ${urlAt(2)}/status`,
  ];
}

/** No certificate authority signs the nodes' certificates, so clients have to pin the keys. */
function pinningHint({ nodes, layout }: Cluster): readonly string[] {
  if (!nodes.some(({ url }) => isSecure(url))) return [];
  const dataDirArgument = `--data-dir ${shortenPath(layout.dataDir)}`;
  return [
    `npx dstack-cluster verify --root dev ${dataDirArgument}   # prints the keys to pin when you use -k`,
  ];
}

const isSecure = (url: string): boolean => url.startsWith("https:");

function shortenPath(path: string): string {
  const relativePath = relative(process.cwd(), path);
  return relativePath === "" || relativePath.startsWith("..") ? path : relativePath;
}
