/** Finds the cluster to verify and the root certificate to trust, from the options and from a local cluster. */

import { createRpcEndpoint, type Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import { withKeys } from "../../node/src/config/rpcUrls.ts";
import { readBytes } from "../../node/src/lib/textFile.ts";
import { type OsMeasurements, readOsMeasurements } from "../../node/src/tee/osMeasurements.ts";
import { type Certificate, CertificateError } from "../../node/src/tee/quote/certificates.ts";
import { readRoot } from "../../node/src/tee/quote/chainOfTrust.ts";
import { intelRoot } from "../../node/src/tee/quote/intelRoot.ts";
import { listRpcUrls, nodeName } from "../clusterAccess/addresses.ts";
import { findMember, findRecord, locateLocalCluster } from "../clusterAccess/find.ts";
import { attestationRoot, createLayout } from "../clusterAccess/layout.ts";
import { type ClusterRecord, readRecord } from "../clusterAccess/record.ts";
import { requireRunningRecord } from "../clusterAccess/runningCluster.ts";
import { UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";
import { createNodeClient, statusSchema } from "./node.ts";
import type { VerifyOptions } from "./options.ts";

export type VerifyTarget = {
  readonly endpoints: readonly Endpoint[];
  readonly contract: string;
  /** True if the contract's address came from the caller, and false if it came from the node that is being verified. */
  readonly pinned: boolean;
  /** The URL of the given node, if there is one. */
  readonly nodeUrl: string | null;
  /** Members' names by wallet, as far as they are known. A local cluster's record has them. */
  readonly nodeNames: ReadonlyMap<string, string>;
};

export type Trust = {
  readonly root: Certificate;
  /** Whether the root is Intel's. A root from a file is only as trustworthy as the file's source. */
  readonly rootIsIntels: boolean;
  readonly osMeasurements: readonly OsMeasurements[];
};

/** What a local cluster supplies in place of options. */
type LocalDefaults = {
  /** @throws ChangeError if the cluster is not running */
  readonly openEndpoints: () => readonly Endpoint[];
  readonly contract: string;
  readonly nodeNames: VerifyTarget["nodeNames"];
  /** The root certificate of a Compose project's simulator; null for a cluster of `start`, which has it in a file. */
  readonly composeRoot: Buffer | null;
};

/** Sets `target` from the options that stand for it: `--cluster`, or `--contract` without a node's URL. */
export async function resolveTarget(options: VerifyOptions): Promise<VerifyOptions> {
  const isListed = options.cluster !== undefined;
  const target = options.target ?? (isListed ? await findMember(options) : options.contract);
  return target === undefined ? options : { ...options, target };
}

/** @returns `null` if the target is not a local cluster, or the options leave nothing for a local cluster to supply */
export async function findLocalDefaults(options: VerifyOptions): Promise<LocalDefaults | null> {
  const { rpc, root, dataDir, compose, target, timeoutMs } = options;
  const hasChainAndContract = rpc.length > 0 && getGivenContract(options) !== undefined;
  const hasChainAndRoot = rpc.length > 0 && root !== "dev";
  if (hasChainAndContract && hasChainAndRoot && compose === undefined) return null;
  const local = await locateLocalCluster({
    dataDir,
    compose,
    mustInclude: target,
    ...(hasChainAndRoot ? { allowsCompose: false } : { allowsComposeIfDataDirIsEmpty: true }),
  });
  if (local?.kind === "compose") {
    const [contract, composeRoot] = await Promise.all([local.readContract(), local.readRoot()]);
    const openEndpoints = () => [local.openChain(timeoutMs)];
    return { openEndpoints, contract, nodeNames: new Map(), composeRoot };
  }
  const record = local === null || hasChainAndContract ? null : findRecord(options);
  if (record?.deployment == null) return null;
  return {
    openEndpoints: () =>
      requireLocalRpcUrls(options).map((url, index) => createRpcEndpoint(url, index, timeoutMs)),
    contract: record.deployment.contract,
    nodeNames: readNodeNames(record),
    composeRoot: null,
  };
}

export function getGivenContract({ target, contract }: VerifyOptions): string | undefined {
  return target?.startsWith("0x") === true ? target : contract;
}

/**
 * @throws UsageError if a chain or a contract is missing
 * @throws ChangeError if the local cluster is meant, and does not run
 * @throws Error if the node that should name its contract does not
 */
export async function resolveVerifyTarget(
  options: VerifyOptions,
  local: LocalDefaults | null,
): Promise<VerifyTarget> {
  const { target, rpc, rpcKeys = [], timeoutMs } = options;
  const nodeUrl = target === undefined || target.startsWith("0x") ? null : target;
  const endpoints = withKeys(rpc, rpcKeys).map((url, index) =>
    createRpcEndpoint(url, index, timeoutMs),
  );
  if (endpoints.length === 0) {
    if (local === null) throw new UsageError(missingChainMessage(options));
    endpoints.push(...local.openEndpoints());
  }
  const pinned = getGivenContract(options) ?? local?.contract;
  const partialTarget = { endpoints, nodeUrl, nodeNames: local?.nodeNames ?? new Map() };
  if (pinned !== undefined) return { ...partialTarget, contract: pinned, pinned: true };
  if (nodeUrl === null) throw new UsageError(missingChainMessage(options));
  return {
    ...partialTarget,
    contract: await fetchContractFromNode(nodeUrl, timeoutMs),
    pinned: false,
  };
}

function readNodeNames({ nodes }: ClusterRecord): VerifyTarget["nodeNames"] {
  return new Map(
    nodes.flatMap(({ number, wallet }) =>
      wallet === null ? [] : [[wallet.toLowerCase(), nodeName(number)]],
    ),
  );
}

/** @throws UsageError if a file cannot be used */
export function loadTrust(
  { root, measurements, dataDir }: VerifyOptions,
  local: LocalDefaults | null,
): Trust {
  const read = () => {
    if (root === undefined) return readRoot(Buffer.from(intelRoot));
    if (root !== "dev") return readRootFile(root);
    return local?.composeRoot == null
      ? readRootFile(developmentRoot(dataDir))
      : readRoot(local.composeRoot);
  };
  const certificate = orUsageError(read);
  return {
    root: certificate,
    rootIsIntels: certificate.x509.raw.equals(readRoot(Buffer.from(intelRoot)).x509.raw),
    osMeasurements:
      measurements === undefined ? [] : orUsageError(() => readOsMeasurements(measurements)),
  };
}

function readRootFile(file: string): Certificate {
  const bytes = readBytes(file);
  try {
    return readRoot(bytes);
  } catch (error) {
    const reason = error instanceof CertificateError ? `it ${error.message}` : describeError(error);
    throw new Error(`${file} is not a root certificate in PEM or DER format: ${reason}`, {
      cause: error,
    });
  }
}

/** @throws ChangeError that says how to start the local cluster */
function requireLocalRpcUrls({ dataDir }: VerifyOptions): readonly string[] {
  return listRpcUrls(requireRunningRecord(createLayout(dataDir)), "clients");
}

function missingChainMessage({ target, dataDir }: VerifyOptions): string {
  if (target !== undefined) {
    return `expected --rpc URL, the chain of ${target}: it does not belong to a local cluster in ${dataDir}`;
  }
  return `there is no local cluster in ${dataDir}: expected a node's URL or a contract's address`;
}

function developmentRoot(dataDir: string): string {
  const record = readRecord(createLayout(dataDir).record);
  if (record !== null) return attestationRoot(record.socketDir);
  throw new UsageError(
    `--root dev is a local cluster's, and there is none in ${dataDir}: name its --data-dir, or its project with --compose or COMPOSE_PROJECT_NAME`,
  );
}

async function fetchContractFromNode(nodeUrl: string, timeoutMs: number): Promise<string> {
  const status = await createNodeClient(nodeUrl, timeoutMs).fetchJson(statusSchema, "/status");
  if (status.kind === "none")
    throw new Error(`${nodeUrl} does not name its contract: ${status.reason}`);
  const contract = status.value.chain.contract ?? "";
  if (/^0x[0-9a-fA-F]{40}$/.test(contract)) return contract.toLowerCase();
  throw new Error(`${nodeUrl} does not know its contract yet; expected one, or --contract ADDRESS`);
}

function orUsageError<Value>(read: () => Value): Value {
  try {
    return read();
  } catch (error) {
    throw new UsageError(describeError(error), { cause: error });
  }
}
