/** Reads and confirms the KMS root that a run with a provider relies on. */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import { kmsReader } from "../../deploymentState/kms.ts";
import { isDerivedFrom } from "../checks/confirmKmsRoot.ts";
import { findQuorumProblem } from "../checks/endpointQuorum.ts";
import type { DeployOptions } from "../options.ts";
import type { ResolvedOptions } from "../resolveOptions.ts";

/** A new contract's address is the app id of the CVMs, so it must be derived from the confirmed root. */
export async function readAppKmsRoot(
  rpc: Endpoint,
  options: DeployOptions,
  { deployment, isDeployed }: Pick<ResolvedOptions, "deployment" | "isDeployed">,
): Promise<Address> {
  const root = await readKmsRoot(rpc, options, deployment);
  if (isDeployed || isDerivedFrom(root, deployment)) return root;
  const source = options.kmsRoot === undefined ? "it reports now" : "--kms-root names";
  throw new Error(
    `--rpc has reported another KMS root than ${root}, which ${source}: expected an endpoint that you trust, and the root that the KMS's operator names`,
  );
}

/** The root signs the key to which the members' secrets are encrypted, so one endpoint's word for it is not enough. */
async function readKmsRoot(
  rpc: Endpoint,
  options: DeployOptions,
  deployment: Deployment,
): Promise<Address> {
  const read = (endpoint: Endpoint) => kmsReader(endpoint, deployment.kms).root();
  // `deploy` compares --kms-root with the endpoint's root.
  const root = options.kmsRoot ?? (await read(rpc));
  if (root === options.kmsRoot || root === deployment.hosting?.kmsRoot) return root;
  const endpoints = {
    rpcUrl: options.rpc,
    dir: options.dir,
    secrets: options.secrets,
    deployment,
    isUnlocked: options.unlocked !== undefined,
  };
  const problem = await findQuorumProblem(endpoints, root, read);
  if (problem === null) return root;
  throw new Error(
    `--rpc reports the KMS root ${root}, ${problem}: expected endpoints that agree, or --kms-root with the root that the KMS's operator names`,
  );
}
