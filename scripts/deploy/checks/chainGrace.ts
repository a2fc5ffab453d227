/**
 * Gives a new cluster the advised `CHAIN_GRACE_MS`.
 *
 * It is one of the deployment's values, and not the template's default, because an upgrade must not extend the time for
 * which a host can hide a revocation.
 */
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { chainGraceMsAdvised } from "../../../node/src/runtime/contract/chainGrace.ts";
import type { Address, Deployment } from "../../deploymentState/deployment.ts";
import { buildAppCompose } from "../../deploymentState/files.ts";
import { readAllowlists } from "../../deploymentState/membership.ts";
import { hasVariable } from "../../release/appCompose.ts";
import { readTemplate } from "../../release/records.ts";
import type { DeployOptions } from "../options.ts";
import { hasCode } from "../transactions/sendSteps.ts";

type Deployed = Deployment & { readonly contract: Address };

/** @throws RecordError, UsageError, ChainError */
export async function withChainGrace(
  rpc: Endpoint,
  deployment: Deployed,
  previous: Deployment | null,
  { record, values: given }: Pick<DeployOptions, "record" | "values">,
): Promise<Deployed> {
  if ("CHAIN_GRACE_MS" in given) return deployment;
  const { contract, release } = deployment;
  const { CHAIN_GRACE_MS: _, ...values } = deployment.values;
  // The recorded template of an earlier release lacks the variable.
  if (!hasVariable(await readTemplate(record, release), "CHAIN_GRACE_MS"))
    return { ...deployment, values };
  if (previous !== null) return deployment;
  const advised = {
    ...deployment,
    values: { ...values, CHAIN_GRACE_MS: `${chainGraceMsAdvised}` },
  };
  if (!(await hasCode(rpc, contract))) return advised;
  // The cluster's folder was lost. The options of its first run must lead to the same compose hash again.
  const { hash } = await buildAppCompose(record, advised);
  const query = { composeHashes: [hash], devices: [], osImages: [] };
  const { composeHashes } = await readAllowlists(rpc, contract, query);
  return composeHashes.includes(hash) ? advised : deployment;
}
