/**
 * A rollout brings the CVMs to the deployment's state. This file has its inputs, and finds its members' CVMs.
 *
 * newMembers.ts and rollingRestart.ts have the steps. Each step asks the provider and the members first, so a run that was
 * stopped goes on where it was.
 */

import type { Bytes32, Hosting } from "../../deploymentState/deployment.ts";
import { hasBootedWith } from "./bootRecords.ts";
import {
  adviseReplacement,
  describeLoss,
  findLostMembers,
  type Loss,
  LossError,
} from "./lostMembers.ts";
import { buildEnvironment, buildMemberUrl, type EnvironmentSource } from "./memberEnvironment.ts";
import type { OtherMember } from "./otherMembers.ts";
import type { App, Cvm, Machine, Provider } from "./provider.ts";

export type Rollout = App &
  EnvironmentSource & {
    readonly provider: Provider;
    readonly machines: readonly Machine[];
    /** The gateway of a member whose CVM and machine name none. */
    readonly gateway: string;
    /** The contract's members that are not among `members`. */
    readonly fetchOthers: () => Promise<readonly OtherMember[]>;
    /** Advice for the operator if these members block a restart. */
    readonly adviseOnOthers?: (unhealthy: readonly OtherMember[]) => string;
    /** How to replace a silent member, if not with `deploy`. */
    readonly replacementAdvice?: string;
    readonly loss?: Loss | null;
    readonly retiredHashes?: readonly Bytes32[];
    /** The result of `findOldDisks`. */
    readonly oldDisks?: readonly string[];
    /** How to return to the earlier release, while an upgrade is under way. */
    readonly wayBack?: string | null;
  };

export type Placed = Hosting["members"];
type MemberSource = Omit<Rollout, "appCompose" | "owner" | "kmsRoot" | "fetchOthers">;
type LocatedMember = Omit<Member, "isOutdated">;

export type Member = {
  readonly name: string;
  readonly cvm: Cvm;
  readonly variables: Readonly<Record<string, string>>;
  /** null until its CVM has booted. */
  readonly url: string | null;
  /** Whether its CVM can only be replaced, and must not restart: see kmsPin.ts and oldDisks.ts. */
  readonly isRetired: boolean;
  readonly hasOtherFile: boolean;
  /** Whether its CVM lacks the present file or environment. */
  readonly isOutdated: boolean;
};

/** The members that have a CVM. @throws HopelessError if the provider no longer has one of these CVMs */
export async function listMembers(
  rollout: MemberSource,
  placed: Placed,
): Promise<readonly Member[]> {
  const located = await locateMembers(rollout, placed);
  return await Promise.all(located.map((member) => compareMember(rollout, member)));
}

/** This may ask the member, and compute the slow fingerprint of its secrets. */
export async function compareMember(rollout: MemberSource, member: LocatedMember): Promise<Member> {
  const { name, variables, url, isRetired, hasOtherFile } = member;
  const isOutdated =
    !isRetired && (hasOtherFile || !(await hasBootedWith(rollout, name, variables, url)));
  return { ...member, isOutdated };
}

export async function locateMembers(
  rollout: MemberSource,
  placed: Placed,
): Promise<readonly LocatedMember[]> {
  const { provider, contract, composeHash, machines, retiredHashes = [], oldDisks = [] } = rollout;
  const names = rollout.members.filter((name) => (placed[name]?.cvm ?? null) !== null);
  const cvms = names.length === 0 ? [] : await provider.listCvms(contract);
  return await Promise.all(
    names.map(async (name) => {
      const cvm = cvms.find(({ id }) => id === placed[name]?.cvm);
      if (cvm === undefined) {
        const { loss } = rollout;
        if (loss?.members.some((lost) => lost.name === name)) throw new LossError(loss.advice);
        const lost = findLostMembers([name], placed, cvms, provider.name);
        throw new LossError(describeLoss(lost, adviseReplacement([name], rollout.members.length)));
      }
      const gateway =
        cvm.gateway ?? machines.find((one) => one.name === cvm.machine)?.gateway ?? rollout.gateway;
      const variables = await buildEnvironment(rollout, name, gateway);
      const url =
        cvm.instanceId === null ? null : buildMemberUrl(variables, contract, cvm.instanceId);
      const isRetired = retiredHashes.includes(cvm.composeHash) || oldDisks.includes(cvm.id);
      const hasOtherFile = !isRetired && cvm.composeHash !== composeHash;
      return { name, cvm, variables, url, isRetired, hasOtherFile };
    }),
  );
}
