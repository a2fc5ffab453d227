/** Outages that end before the grace period does. The app must notice neither them nor their end. */
import { Etcd3 } from "etcd3";
import { expect } from "vitest";
import { freePort } from "../../../support/processes.ts";
import { findMember, type Member } from "./members.ts";
import type { Scene } from "./scene.ts";

export const graceHours = 72;
/** Each hour takes seconds, because all members are verified, and the app signs in again. */
const outageHours = 70;

export async function loseMembersProviders(scene: Scene): Promise<void> {
  await scene.setProviders([1, 2], "503 --only members");
  await scene.passHours(outageHours - 5);
  // A power cut at the app's own member would fail the write in flight, with or without an outage.
  const follower = await findMember(
    scene.members,
    async (member) => !(await member.isLeader()) && (await member.countWatches()) === 0,
  );
  await scene.fault(`restart ${follower.number} --no-wait`);
  await expect.poll(follower.readHealth, { interval: 1_000 }).toMatchObject({ status: 200 });
  expect((await follower.readStatus()).chain.stored).toBe(true);
  await expectServedBy(scene, follower);
  await scene.passHours(2.5);
  // Providers that both use also return for both at once.
  await scene.setProviders([1, 2], "503");
  await scene.passHours(2.5);
  await expectServedBy(scene, follower);
  for (const member of scene.members)
    expect(await member.readHoursLeft("chain")).toBeCloseTo(graceHours - outageHours, 0);
  await endOutage(scene);
}

export async function loseSidecarsProviders(scene: Scene): Promise<void> {
  await scene.setProviders([1, 2, 3], "503 --only clients");
  await scene.passHours(outageHours);
  expect(scene.readLog()).toContain("503");
  await endOutage(scene);
  expect(scene.readLog()).toContain("The chain can be read again");
}

async function loseLeadersProviders(scene: Scene, otherSidecar: string): Promise<void> {
  const blind = await findMember(scene.members, (member) => member.isLeader());
  await scene.fault(`rpc ${blind.number} away --no-wait`);
  // It waits 45 s from the moment at which it learns of the others' later reads.
  for (const minutes of [6, 6, 6, 6]) await scene.hop(minutes);
  await expect.poll(blind.isLeader, { interval: 500 }).toBe(false);
  await scene.passHours(0.5, otherSidecar);
  await scene.passHours(outageHours - 0.9, otherSidecar);
  // On a busy machine it may just have been elected again, and then resigns again.
  await expect.poll(blind.isLeader, { interval: 500 }).toBe(false);
  expect(await blind.readViewAgeMinutes()).toBeGreaterThan(outageHours * 60);
}

/** At first only the sidecar's endpoints are stuck, and at last only the members'. */
export async function stickEndpoints(scene: Scene): Promise<void> {
  const readBlocks = () =>
    Promise.all(scene.members.map(async (member) => (await member.readStatus()).chain.block));
  await scene.setProviders([1, 2, 3], "stuck --only clients");
  await scene.passHours(5);
  await scene.setProviders([1, 2, 3], "stuck --only members");
  await scene.passHours(outageHours - 5);
  // The providers may be stuck at different blocks. Two of them are a quorum.
  const heads = (await scene.readMembersProviderHeads()).toSorted((a, b) => b - a).slice(0, 2);
  for (const block of await readBlocks()) expect(heads).toContain(block);
  await scene.setProviders([1, 2, 3], "healthy --only clients");
  await scene.passHours(5);
  for (const block of await readBlocks()) expect(heads).toContain(block);
  await endOutage(scene);
  for (const block of await readBlocks()) expect(block).toBeGreaterThan(Math.max(...heads));
}

/**
 * The collateral expires early in the outage. The app's sidecar gets it from the members, and a second one from the PCCS.
 * In the same hours, the leader alone lacks the chain.
 */
export async function losePccs(scene: Scene): Promise<void> {
  const { reader, cvm } = scene;
  await scene.setPccsFaults("expiring");
  await scene.passHours(2.5);
  const port = await freePort();
  const agent = await cvm.readVariable("DSTACK_SIMULATOR_ENDPOINT");
  const second = reader.open(
    `npx dstack-cluster connect "$CONTRACT" --rpc "$RPC_URLS" --attest --namespace --agent ${agent} --pccs ${scene.pccsUrl} --port ${port}`,
  );
  try {
    await second.waitFor(/forwards to/);
    await scene.setPccsFaults("unavailable");
    await loseLeadersProviders(scene, `http://127.0.0.1:${port}`);
    const options = `--endpoints 127.0.0.1:${port} --dial-timeout 60s --command-timeout 60s`;
    expect(await reader.run(`etcdctl ${options} put visit 1`)).toBe("OK");
  } finally {
    await second.pressCtrlC();
  }
  for (const member of scene.members)
    expect(await member.readHoursLeft("collateral")).toBeLessThan(graceHours - outageHours + 2);
  await endOutage(scene);
}

/** After 70 hours, this goes on beyond the time at which the grace period would have ended. */
async function endOutage(scene: Scene): Promise<void> {
  for (const member of scene.members)
    expect(await member.readHealth()).toMatchObject({ status: 200 });
  await scene.heal();
  await scene.passHours(4.5);
  for (const member of scene.members) {
    for (const cause of ["chain", "collateral"] as const)
      await expect.poll(() => member.readHoursLeft(cause), { interval: 500 }).toBeNaN();
  }
}

/** The sidecar gives new connections to the members in turn. Each of them must serve, until one has reached this member. */
async function expectServedBy({ url }: Scene, member: Member): Promise<void> {
  const failures: unknown[] = [];
  async function visit(): Promise<number> {
    const client = new Etcd3({ hosts: url, grpcOptions: { "grpc.use_local_subchannel_pool": 1 } });
    try {
      const before = await member.countPuts();
      await client.put("visit").value(member.number);
      return (await member.countPuts()) - before;
    } finally {
      client.close();
    }
  }
  await expect
    .poll(() => visit().catch((error: unknown) => failures.push(error)), { interval: 500 })
    .toBeGreaterThan(0);
  expect(failures).toEqual([]);
}
