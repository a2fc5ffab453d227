/** Creates a new member's CVM, and waits until it reports the wallet that the contract must admit. */

import type { Address } from "../../deploymentState/deployment.ts";
import { printLine } from "../../lib/terminal.ts";
import { awaitMember, awaitResponse, requireReleaseFile } from "./awaitMember.ts";
import { recordBoot } from "./bootRecords.ts";
import { buildEnvironment, writeEnvironment } from "./memberEnvironment.ts";
import { withOtherMachines } from "./offers.ts";
import { claimCvms } from "./placement.ts";
import type { Placement } from "./provider.ts";
import type { Placed, Rollout } from "./rollout.ts";
import { updateMember } from "./updateMember.ts";
import { waitUntilSolved } from "./wait.ts";

/** A request for a CVM that has had no effect after this time counts as lost. */
const requestMsMax = 120_000;

/** @param save stores the members' places, which change before and after the request */
export async function createCvm(
  rollout: Rollout,
  placed: Placed,
  placement: Placement,
  save: (placed: Placed) => Promise<void>,
): Promise<void> {
  const { provider, contract, dir, members } = rollout;
  const { member, machine } = placement;
  let claimed = placed;
  const isListed = async () => {
    claimed = claimCvms(placed, await provider.listCvms(contract), members);
    return claimed[member]?.cvm !== null;
  };
  // A provider may still carry out a request whose response was lost, and would take a second one for another CVM.
  const { requestedMs = 0 } = placed[member] ?? {};
  await waitUntilSolved(member, async () => {
    const isOver = Math.abs(Date.now() - requestedMs) >= requestMsMax;
    return (await isListed()) || isOver ? null : "an earlier request for its CVM may still succeed";
  });
  if (claimed[member]?.cvm === null) {
    const variables = await buildEnvironment(rollout, member, machine.gateway);
    await writeEnvironment(dir, member, variables);
    await recordBoot(rollout, member, variables);
    const beforeRequest = () =>
      save({ ...claimed, [member]: { machine: machine.name, cvm: null, requestedMs: Date.now() } });
    await provider.create(rollout, placement, beforeRequest).catch((cause: unknown) => {
      throw withOtherMachines(cause, placement, rollout.machines);
    });
    await waitUntilSolved(member, async () =>
      (await isListed()) ? null : `its new CVM is not listed on ${machine.name}`,
    );
  }
  await save(claimed);
  printLine(`  ${member} has the CVM ${claimed[member]?.cvm} on ${machine.name}`);
}

/** Waits until a member that is not admitted yet runs with its present environment. */
export async function awaitWallet(
  rollout: Rollout,
  placed: Placed,
  name: string,
): Promise<{ url: string; wallet: Address }> {
  const booted = await awaitMember(rollout, placed, name, ({ url }) =>
    url === null ? "its CVM boots" : null,
  );
  // Phala Cloud names a CVM's gateway only once the CVM exists, and starts a further one with the others' file.
  if (booted.member.isOutdated) await updateMember(rollout, placed, booted.member);
  await requireReleaseFile(rollout, name, booted.member.cvm);
  const { url, wallet } = await awaitResponse(rollout, placed, name);
  printLine(`  ${name} runs at ${url}, with the wallet ${wallet}`);
  return { url, wallet };
}
