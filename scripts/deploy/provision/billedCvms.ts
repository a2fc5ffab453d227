/** Lists the CVMs that Phala Cloud still bills when a run ends, however it has ended. */

import { type Address, readDeployment } from "../../deploymentState/deployment.ts";
import { columns } from "../../lib/columns.ts";
import { describeError } from "../../lib/failure.ts";
import { type Cvm, nameCvm, type Provider } from "../cvms/provider.ts";

type Lister = Pick<Provider, "listCvms">;

const listingMsMax = 10_000;

/**
 * It never rejects, so that it cannot hide the run's own result.
 *
 * @param provider null if the run has ended before it opened one
 * @returns no lines if the folder has no contract on Phala Cloud
 */
export async function describeBilledCvms(
  dir: string,
  provider: Lister | null,
): Promise<readonly string[]> {
  const {
    contract,
    hosting,
    members = {},
    recovery,
  } = (await readDeployment(dir).catch(() => null)) ?? {};
  if (contract == null || hosting?.provider !== "phala") return [];
  const places = Object.entries(hosting.members);
  const dashboardHint = `look for ${nameCvm(contract, "*")} in Phala Cloud's dashboard`;
  const formerRole = recovery?.unfinished
    ? "keep it until the recovery has succeeded"
    : "former member";
  try {
    const cvms = await listInTime(provider, contract);
    const rows = cvms.map(({ id, name = "", machine, state }) => {
      const [member, place] = places.find(([, { cvm }]) => cvm === id) ?? [];
      const role =
        member === undefined ? "" : Object.hasOwn(members, member) ? "member" : formerRole;
      return [id, name, place?.machine ?? machine, state, role];
    });
    const heading =
      cvms.length === 0
        ? "Phala Cloud lists no CVM of this cluster."
        : "These CVMs are billed until you delete them in Phala Cloud's dashboard:";
    // A request whose response was lost may still create a CVM. The folder does not record the request for an app's first one.
    const mayGrow = places.some(
      ([member, { cvm, requestedMs }]) =>
        cvm === null && member in members && (requestedMs !== undefined || cvms.length === 0),
    );
    const caution = `If a request is still under way, one more may appear: ${dashboardHint}.`;
    return [heading, ...indent(rows), ...(mayGrow ? [caution] : [])];
  } catch (error) {
    return [
      `The billed CVMs cannot be listed (${describeError(error)}): ${dashboardHint}.`,
      ...indent(
        places.flatMap(([member, { cvm }]) => (cvm ? [[cvm, `created for ${member}`]] : [])),
      ),
    ];
  }
}

async function listInTime(provider: Lister | null, contract: Address): Promise<readonly Cvm[]> {
  if (provider === null) throw new Error("this run has not reached Phala Cloud");
  const deadline = Promise.withResolvers<never>();
  const timer = setTimeout(() => deadline.reject(new Error("no response")), listingMsMax);
  try {
    return await Promise.race([provider.listCvms(contract), deadline.promise]);
  } finally {
    clearTimeout(timer);
  }
}

function indent(rows: readonly (readonly string[])[]): readonly string[] {
  return columns(rows).map((line) => `  ${line}`);
}
