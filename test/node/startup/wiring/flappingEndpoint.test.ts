/** A member restarts while its endpoint serves some reads, and fails the others (protocol.md, section 14). */
import { expect, test } from "vitest";
import type { ChainOptions, ClusterChain } from "../../../../node/src/chain/chain.ts";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { noMachine } from "../../../../node/src/startup/secrets.ts";
import { createTestBed, type TestNode, until, useSimulator } from "./testBed.ts";

const simulator = await useSimulator();
const fail = () => Promise.reject(unreachable("it is down"));

async function restartThird(reads: readonly ("roots" | "view")[]) {
  const bed = createTestBed(simulator, 3);
  const [first, second, third] = (await bed.serveAll()) as [TestNode, TestNode, TestNode];
  async function openChain(options: ChainOptions): Promise<ClusterChain> {
    const chain = await bed.chain.open(options);
    return {
      ...chain,
      ...(!reads.includes("view") && { read: fail, head: fail }),
      readRegistrationStatus: fail,
      readAdmission: (machine) =>
        machine === noMachine && reads.includes("roots") ? chain.readAdmission(machine) : fail(),
    };
  }
  await third.stop();
  const restarted = await bed.serve({}, { instance: 2, adapters: { openChain } });
  return { ...bed, first, second, restarted };
}

async function readChannels({ request }: TestNode): Promise<unknown> {
  return JSON.parse((await request("GET /health?verbose")).text).channels;
}

test.for([[], ["roots"], ["view"], ["roots", "view"]] as const)(
  "a member that can read only a part of the contract rejoins, and is a witness for the next restart: case %#",
  async (reads) => {
    const { chain, serve, second, restarted } = await restartThird(reads);
    chain.isDown = true;
    await second.stop();
    await serve({}, { instance: 1 });
    await until(async () =>
      expect(await readChannels(restarted)).toEqual({ ok: true, missing: [] }),
    );
  },
);

test("a new view does not let a member judge a boot alone by admissions from its disk", async () => {
  const { start, first, second, restarted } = await restartThird(["view"]);
  await Promise.all([second.stop(), first.stop()]);
  await start({}, { instance: 1 });
  const reason = "this node refuses its proof: quote.unverifiable";
  const missing = [{ cause: "unreachable" }, { cause: "refused", reason }];
  await until(async () =>
    expect(await readChannels(restarted)).toMatchObject({ ok: false, missing }),
  );
});

test("a member whose endpoint fails after a week at one block judges no boot alone", async () => {
  const { chain, serve, serveAll, start } = createTestBed(simulator, 3);
  const [first, second, third] = (await serveAll()) as [TestNode, TestNode, TestNode];
  let isDown = false;
  async function openChain(options: ChainOptions): Promise<ClusterChain> {
    const opened = await chain.open(options);
    return {
      ...opened,
      progress: () => (isDown ? null : { height: 1_000n, lagMs: 7 * 86_400_000 }),
      read: () => (isDown ? fail() : opened.read()),
      head: () => (isDown ? fail() : opened.head()),
      readAdmission: (machine) => (isDown ? fail() : opened.readAdmission(machine)),
    };
  }
  await third.stop();
  const stuck = await serve({}, { instance: 2, adapters: { openChain } });
  await until(async () => expect(await readChannels(stuck)).toMatchObject({ ok: true }));
  isDown = true;
  await Promise.all([second.stop(), first.stop()]);
  await start({}, { instance: 1 });
  const reason = "this node refuses its proof: quote.unverifiable";
  const missing = [{ cause: "unreachable" }, { cause: "refused", reason }];
  await until(async () => expect(await readChannels(stuck)).toMatchObject({ missing }));
});
