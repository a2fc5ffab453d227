/** The running app and its cluster, with the means to fail their providers and to let hours pass. */
import { expect } from "vitest";
import { createRpcEndpoint } from "../../../../node/src/chain/endpoints/rpc.ts";
import { listRpcUrls } from "../../../../scripts/clusterAccess/addresses.ts";
import { openChain, readRunningRehearsal } from "../../../../scripts/local/rehearsal/running.ts";
import type { CollateralFault } from "../../../../simulator/src/faults.ts";
import { patienceMs } from "../../../support/patience.ts";
import { openClock } from "../clock/clock.ts";
import type { Reader } from "../reader.ts";
import type { Shop } from "../shop.ts";
import type { Terminal } from "../terminals.ts";
import { listMembers } from "./members.ts";

export type Scene = Awaited<ReturnType<typeof openScene>>;

type App = {
  readonly shop: Shop;
  readonly cvm: {
    readonly terminal: Terminal;
    readonly appId: string;
    readonly hash: string;
    readVariable(name: string): Promise<string>;
  };
};

/** After each hop the app's certificate is due for renewal, and has not expired. */
const hopMinutesMax = 55;

export async function openScene(clone: string, reader: Reader, { shop, cvm }: App) {
  const rehearsal = readRunningRehearsal(await reader.run('echo "$DSTACK_CLUSTER_REHEARSAL"'));
  const clock = openClock(clone, openChain(rehearsal));
  const members = await listMembers(rehearsal);
  const url = await cvm.readVariable("ETCD_ENDPOINT");
  const logStart = cvm.terminal.output().length;
  const fault = (words: string) => reader.run(`npx dstack-cluster fault ${words}`);
  const countChecks = () => clock.listEvents(url).filter((event) => event === "checked").length;

  /** Waits until the sidecar has verified the members, and each member has tried to read the chain. */
  async function hop(minutes: number): Promise<void> {
    const logLength = cvm.terminal.output().length;
    // A member would take a write in flight for one that has timed out.
    await shop.betweenWrites(async () => {
      await clock.hop(minutes);
      await expect.poll(() => clock.listEvents(url)).toContain("verified");
    });
    await expect.poll(countChecks).toBeGreaterThan(0);
    for (const member of members) {
      await expect
        .poll(async () => (await member.readStatus()).chain, { interval: 250 })
        .toSatisfy(({ problem, ageMs }) => problem !== undefined || ageMs < minutes * 60_000);
    }
    // On a busy machine, a member may fail the first check after a hop. Two such checks in a row would end connections.
    if (cvm.terminal.output().includes("is excluded", logLength))
      await expect.poll(countChecks).toBeGreaterThan(countChecks());
  }

  /** The gateway's cut fails a call in flight, with or without an outage. So it falls between two writes. */
  async function cutOldConnections(): Promise<void> {
    clock.cuts.write("released");
    await expect.poll(clock.cuts.read).not.toBe("released");
    if (clock.cuts.read() === "0") return;
    await expect.poll(countChecks).toBeGreaterThan(countChecks());
    for (const member of members)
      await expect.poll(member.readHealth, { interval: 250 }).toMatchObject({ status: 200 });
    // The sidecar may still act on a report from before that.
    await expect.poll(countChecks).toBeGreaterThan(countChecks() + 1);
  }

  /** After each hop, the app's connection must move to a new certificate, and the app must write. */
  async function passHours(hours: number, ...otherSidecars: string[]): Promise<void> {
    const hopCount = Math.ceil((hours * 60) / hopMinutesMax);
    for (let count = 1; count <= hopCount; count += 1) {
      const message = `after hop ${count} of ${hopCount}`;
      const minutesUntil = (hops: number) => Math.round((hours * 60 * hops) / hopCount);
      clock.cuts.write("held");
      await hop(minutesUntil(count) - minutesUntil(count - 1));
      expect(shop.takeFailedWrites(), message).toEqual([]);
      await expect.poll(() => clock.listEvents(url), { message }).toContain("moved");
      for (const other of otherSidecars)
        await expect.poll(() => clock.listEvents(other), { message }).toContain("verified");
      await shop.betweenWrites(cutOldConnections);
      const writtenCount = shop.written.length;
      await expect.poll(() => shop.written.length, { message }).toBeGreaterThan(writtenCount);
    }
    await shop.expectUndisturbed();
  }

  async function setPccsFaults(...faults: readonly CollateralFault[]): Promise<void> {
    const request = { method: "POST", body: JSON.stringify(faults) };
    expect(await (await fetch(`${rehearsal.pccsUrl}/faults`, request)).json()).toEqual(faults);
  }

  async function setProviders(numbers: readonly number[], how: string): Promise<void> {
    await Promise.all(numbers.map((number) => fault(`provider ${number} ${how} --no-wait`)));
  }

  function readMembersProviderHeads(): Promise<number[]> {
    const urls = listRpcUrls({ basePort: rehearsal.basePort, production: true }, "members");
    const providers = urls.map((rpcUrl) => createRpcEndpoint(rpcUrl, 0, patienceMs));
    return Promise.all(providers.map((each) => each.call("eth_blockNumber", []).then(Number)));
  }

  return {
    reader,
    shop,
    cvm,
    url,
    members,
    pccsUrl: rehearsal.pccsUrl,
    fault,
    hop,
    passHours,
    setPccsFaults,
    setProviders,
    readMembersProviderHeads,
    /** The sidecar's log since this scene began. */
    readLog: () => cvm.terminal.output().slice(logStart),
    async heal(): Promise<void> {
      await setPccsFaults();
      await fault("heal --no-wait");
    },
  };
}
