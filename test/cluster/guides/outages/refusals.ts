/** The cases in which the app must lose its access. It also loses its watch and its lock, and can write again at the end. */
import { expect } from "vitest";
import type { Scene } from "./scene.ts";
import { graceHours } from "./withinGrace.ts";

const asOwner = '--contract "$CONTRACT" --rpc "$ETH_RPC_URL" --account operator';
const chainReason = /has not read the chain/;
const grantAdvice = /dstack-cluster workload/;

/** The members and the sidecar share the providers that fail. */
export async function outlastGrace(scene: Scene): Promise<void> {
  const { members, shop } = scene;
  await scene.setProviders([1, 2], "503");
  await scene.passHours(2);
  for (const member of members)
    expect(await member.readHoursLeft("chain")).toBeCloseTo(graceHours - 2, 0);
  // Other steps go through these hours one by one. Here the certificate expires, and the app signs in again.
  await scene.hop(60 * (graceHours - 2.5));
  await waitForWrite(scene);
  for (const member of members) expect(await member.readHoursLeft("chain")).toBeCloseTo(0.5, 0);
  await scene.hop(40);
  // The client's circuit breaker hides most responses.
  const failures: string[] = [];
  function listFailures(): string {
    failures.push(...shop.takeFailedWrites());
    return failures.join("\n");
  }
  await expect.poll(listFailures).toMatch(new RegExp(`UNAVAILABLE.*${chainReason.source}`));
  for (const member of members) {
    const text = expect.stringMatching(chainReason);
    expect(await member.readHealth()).toMatchObject({ status: 503, text });
    expect(await member.readHoursLeft("chain")).toBeLessThan(0);
  }
  await expect.poll(scene.readLog).toMatch(chainReason);
  const writtenCount = shop.written.length;
  // Now the certificate expires too.
  await scene.hop(60);
  expect(shop.written.length).toBe(writtenCount);
  await scene.heal();
  await scene.hop(5);
  await waitForWrite(scene);
  expect(scene.readLog()).not.toMatch(grantAdvice);
  expect(listFailures()).not.toMatch(/permission denied|user name is empty/);
}

/** No time is skipped, and the certificate stays valid: it is enough that the members have read the block. */
export async function removeGrant(scene: Scene): Promise<void> {
  const { reader, shop, cvm } = scene;
  await reader.run(`npx dstack-cluster workload ${cvm.appId} --remove ${asOwner}`);
  const block = Number(await reader.run("npx cast block-number"));
  for (const member of scene.members) {
    await expect
      .poll(async () => (await member.readStatus()).chain.block, { interval: 500 })
      .toBeGreaterThanOrEqual(block);
  }
  await shop.betweenWrites(async () => undefined);
  await expectNoMoreWrites(scene);
  await expect.poll(scene.readLog).toMatch(grantAdvice);
  await reader.run(`npx dstack-cluster workload ${cvm.appId} --role private ${asOwner}`);
  await waitForWrite(scene);
}

/** The version gets no new certificate, so its access ends with the last one. */
export async function removeVersion(scene: Scene): Promise<void> {
  const { reader, cvm } = scene;
  const send = (call: string) =>
    reader.run(
      `npx cast send ${cvm.appId} '${call}(bytes32)' ${cvm.hash} --private-key "$APP_KEY"`,
    );
  await send("removeComposeHash");
  await scene.hop(30);
  await expect.poll(scene.readLog).toContain("does not allow this compose hash");
  await scene.hop(31);
  await expectNoMoreWrites(scene);
  await send("addComposeHash");
  await waitForWrite(scene);
}

async function expectNoMoreWrites(scene: Scene): Promise<void> {
  const writtenCount = scene.shop.written.length;
  scene.shop.takeFailedWrites();
  await expect.poll(scene.shop.takeFailedWrites).not.toEqual([]);
  expect(scene.shop.written.length).toBe(writtenCount);
}

async function waitForWrite({ shop }: Scene): Promise<void> {
  const writtenCount = shop.written.length;
  await expect.poll(() => shop.written.length).toBeGreaterThan(writtenCount);
}
