/** Plans all that `workload` changes for an app, so that it fits into one operation of a timelock. */
import * as AbiFunction from "ox/AbiFunction";
import { membershipAbi } from "../../node/src/chain/abi/membership.abi.ts";
import { readVersionStatusAt } from "../../node/src/chain/contract/appContract.ts";
import type { Endpoint } from "../../node/src/chain/endpoints/rpc.ts";
import type { WorkloadRole } from "../../node/src/runtime/ports.ts";
import { isAnyVersionUser, toAnyVersionUser } from "../../node/src/stateMachine/etcd/anyVersion.ts";
import type { Step } from "../deploy/plan/planTypes.ts";
import { gasLimits } from "../deploy/transactions/gas.ts";
import type { Bytes32 } from "../deploymentState/deployment.ts";
import { readAllowlists } from "../deploymentState/membership.ts";
import { findProductionImageName } from "../release/osImages.ts";
import { parseUser, planRoleChange, type RoleChange, readGrants } from "./workloadRoles.ts";

type AccessChange = Omit<RoleChange, "role"> & {
  /** undefined leaves the roles as they are. */
  readonly role: RoleChange["role"] | undefined;
  readonly devices: readonly Bytes32[];
  readonly osImages: readonly Bytes32[];
};

type AccessPlan = { readonly steps: readonly Step[]; readonly warnings: readonly string[] };

const addDevice = AbiFunction.fromAbi(membershipAbi, "addDevice");
const addOsImageHash = AbiFunction.fromAbi(membershipAbi, "addOsImageHash");

/** @throws Error if the grant could not work */
export async function planWorkloadAccess(rpc: Endpoint, change: AccessChange): Promise<AccessPlan> {
  const roles = await planRoles(rpc, change);
  const machines = await planMachines(rpc, change, roles.steps.length > 0);
  return {
    steps: [...roles.steps, ...machines.steps],
    warnings: [...roles.warnings, ...machines.warnings],
  };
}

async function planRoles(rpc: Endpoint, change: AccessChange): Promise<AccessPlan> {
  const { contract, user, role } = change;
  if (role === undefined) return { steps: [], warnings: [] };
  const version = parseUser(user);
  const { appId } = version;
  const readStatus = () => readVersionStatusAt(rpc, version, "latest");
  if (role !== null && isAnyVersionUser(user) && (await readStatus()) === "noContract") {
    throw new Error(
      `there is no dstack app's contract at 0x${appId} on this chain, so no version could sign in: check the app id, and that the app uses the on-chain KMS; or grant one version, as APP_ID/COMPOSE_HASH`,
    );
  }
  const steps = await planRoleChange(rpc, { ...change, role });
  const grants = (await readGrants(rpc, contract)).filter((each) => each.user.startsWith(appId));
  if (isAnyVersionUser(user)) return { steps, warnings: warnOfExactGrants(grants, role) };
  const isAllowedById =
    grants.some((each) => isAnyVersionUser(each.user)) && (await readStatus()) === "allowed";
  return { steps, warnings: isAllowedById ? [warnOfGrantById(grants, user, role)] : [] };
}

function warnOfExactGrants(
  grants: readonly WorkloadRole[],
  role: string | null,
): readonly string[] {
  const users = new Set(grants.map(({ user }) => user).filter((user) => !isAnyVersionUser(user)));
  return [...users].map((user) =>
    role === null
      ? `one version can still sign in by its exact grant; \`workload ${user} --remove\` revokes that`
      : `one version keeps its exact grant and only those roles, whatever the app's contract says; once it no longer runs, use \`workload ${user} --remove\``,
  );
}

function warnOfGrantById(
  grants: readonly WorkloadRole[],
  user: string,
  role: string | null,
): string {
  const { appId, composeHash } = parseUser(user);
  if (role === null)
    return `this version can still sign in, because the app is granted by its id; to shut it out, the app's owner removes the compose hash 0x${composeHash} from its contract 0x${appId}`;
  const roles = grants.flatMap((each) => (each.user === toAnyVersionUser(appId) ? each.role : []));
  return `the app is granted by its id, with the roles ${roles.join(", ")}; this version will have only the roles of its exact grant, and the app's owner can no longer shut it out`;
}

/**
 * While anything is left to do, entries are added even if they are listed. A timelock's operation is found by its calls, so
 * these must stay the same if another app's operation allows the machine in the meantime.
 */
async function planMachines(
  rpc: Endpoint,
  { contract, owner, user, devices, osImages }: AccessChange,
  hasOtherSteps: boolean,
): Promise<AccessPlan> {
  if (devices.length + osImages.length === 0) return { steps: [], warnings: [] };
  const lists = await readAllowlists(rpc, contract, { composeHashes: [], devices, osImages });
  if (osImages.length > 0 && !lists.restrictsOsImages) {
    throw new Error(
      "the contract lists no OS image, so it allows every image, and listing one would lock out members on any other: leave out --os-image",
    );
  }
  const newImages = osImages.filter((hash) => !lists.osImages.includes(hash));
  const hasDevices = devices.every((id) => lists.devices.includes(id));
  if (!hasOtherSteps && hasDevices && newImages.length === 0) return { steps: [], warnings: [] };

  function toStep(
    method: typeof addDevice | typeof addOsImageHash,
    noun: string,
    entry: Bytes32,
  ): Step {
    return {
      what: `allow the ${noun} ${entry} for the app ${parseUser(user).appId}, and so for members and other apps`,
      by: owner,
      to: contract,
      data: AbiFunction.encodeData(method, [entry]),
      value: 0n,
      gas: gasLimits.listing,
    };
  }

  return {
    steps: [
      ...devices.toSorted().map((id) => toStep(addDevice, "device", id)),
      ...osImages.toSorted().map((hash) => toStep(addOsImageHash, "OS image", hash)),
    ],
    warnings: newImages
      .filter((hash) => findProductionImageName(hash) === null)
      .map(
        (hash) =>
          `the OS image ${hash} is not a known production image: check that dstack's release notes list it, because a development image would let the host into members too`,
      ),
  };
}
