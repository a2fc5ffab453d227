/** Restarts one member's CVM with another file, environment or OS image, and waits for its new process. */

import { awaitMember, findCvmProblem } from "./awaitMember.ts";
import { forgetBoot, recordBoot } from "./bootRecords.ts";
import { writeEnvironment } from "./memberEnvironment.ts";
import { fetchMemberState } from "./memberState.ts";
import type { Cvm, Image } from "./provider.ts";
import type { Member, Placed, Rollout } from "./rollout.ts";
import { waitUntilSolved } from "./wait.ts";

/** The old process may serve on for a while after the provider has accepted the update, so this waits for a new one. */
export async function updateMember(
  rollout: Rollout,
  placed: Placed,
  { name, cvm, url, variables }: Member,
): Promise<void> {
  await awaitSettledCvm(rollout, name, cvm);
  const before = await fetchMemberState(url);
  await writeEnvironment(rollout.dir, name, variables);
  // So a run that is killed from then on does not make the next one restart the member again.
  const beforeRestart = async () => {
    if (before.bootKey !== null) await recordBoot(rollout, name, variables, before.bootKey);
  };
  try {
    await rollout.provider.update(rollout, name, cvm, beforeRestart);
  } catch (error) {
    await forgetBoot(rollout, name);
    throw error;
  }
  if (before.bootKey === null) await recordBoot(rollout, name, variables);
  await awaitMember(rollout, placed, name, (member, { bootKey, problem }) => {
    if (member.hasOtherFile) return "its CVM does not have the new file yet";
    if (bootKey === null) return problem;
    return bootKey === before.bootKey ? "it has not restarted yet" : null;
  });
  await recordBoot(rollout, name, variables);
}

export async function changeImage(
  rollout: Rollout,
  placed: Placed,
  member: Member,
  image: Image,
): Promise<void> {
  const { name, cvm, url } = member;
  // A stopped run has changed the image already, and the same request might cause no restart.
  if (cvm.osImageHash === image.hash) return await updateMember(rollout, placed, member);
  await awaitSettledCvm(rollout, name, cvm);
  const before = await fetchMemberState(url);
  await rollout.provider.changeImage(rollout, name, cvm, image, async () => undefined);
  await awaitMember(rollout, placed, name, ({ cvm: { osImageHash } }, { bootKey, problem }) => {
    if ((osImageHash ?? image.hash) !== image.hash)
      return "its CVM does not have the new image yet";
    if (bootKey === null) return problem;
    return bootKey === before.bootKey ? "it has not restarted yet" : null;
  });
}

/** A provider takes no update while another one is under way. */
async function awaitSettledCvm(rollout: Rollout, name: string, cvm: Cvm): Promise<void> {
  const sinceMs = performance.now();
  await waitUntilSolved(name, async () => {
    const current = (await rollout.provider.listCvms(rollout.contract)).find(
      ({ id }) => id === cvm.id,
    );
    return current === undefined ? null : findCvmProblem(rollout, { name, cvm: current }, sinceMs);
  });
}
