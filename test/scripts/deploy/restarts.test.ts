/** `deploy --phala` restarts a member only while the cluster can spare it, whatever else fails during the run. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { get } from "../../../scripts/clusterAccess/request.ts";
import { writeEnvironment } from "../../../scripts/deploy/cvms/memberEnvironment.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { expectExit } from "../../support/expectExit.ts";
import { useDeployBed } from "./bed/deployBed.ts";
import { changeResponses, intercept, interceptCalls } from "./bed/intercept.ts";
import { copyFolder, type RunResult, restoreFolder } from "./bed/process.ts";
import type { ModelCvm } from "./bed/world.ts";

const bed = await useDeployBed();
const members = ["node1", "node2", "node3"];
const upgrade = ["--release", "1.1.0"];
/** node1 leads, and so restarts last. */
const afterFirstRestart = "node2 is healthy again";
const minuteMs = 60_000;

/** The next run restarts all members, and needs no transaction for that. */
async function changeVariables(): Promise<void> {
  for (const name of members) await writeEnvironment(bed.dir, name, { LOG_LEVEL: "debug" });
}

function listRestarts({ stdout }: RunResult): readonly string[] {
  return stdout.match(/node\d(?= restarts( with \S+)?$)/gm) ?? [];
}

function countBoots(): readonly number[] {
  return bed.world.cvms.map(({ bootCount }) => bootCount);
}

function setStanding(cvm: ModelCvm, standing: "silent" | "failed"): void {
  cvm.node &&= { ...cvm.node, standing };
}

/** @returns the names of the members that report a problem, although the model lets them serve */
function interceptHealth(): Set<string> {
  const unhealthy = new Set<string>();
  intercept(get, async (respond, url, ...rest) => {
    const response = await respond(url, ...rest);
    const isAsked = (name: string) => `${url}`.startsWith(`${bed.getCvm(name).node?.url}/health`);
    return [...unhealthy].some(isAsked) ? { ...response, status: 503 } : response;
  });
  return unhealthy;
}

test.each<{ name: string; strike: (cvm: ModelCvm) => unknown; error: string; isFinal?: true }>([
  {
    name: "hangs",
    strike: (cvm) => setStanding(cvm, "silent"),
    error: "if the CVM is lost, replace it with --remove node2",
  },
  {
    name: "hangs, and the others later elect a new leader",
    strike(cvm) {
      setStanding(cvm, "silent");
      const unhealthy = interceptHealth();
      bed.when("", () => unhealthy.add("node1").add("node3"), 2 * minuteMs);
      bed.when("", () => unhealthy.clear(), 2 * minuteMs + 20_000);
    },
    error: "only once node2 is healthy",
  },
  {
    name: "exits, and cannot start",
    strike: (cvm) => setStanding(cvm, "failed"),
    error: "the release has a defect",
    isFinal: true,
  },
  {
    name: "stops, and does not boot",
    strike(cvm) {
      cvm.stop();
      cvm.start = () => Object.assign(cvm, { bootError: "its disk is full" });
    },
    error: "does not boot: its disk is full",
    isFinal: true,
  },
  {
    name: "is deleted",
    strike: (cvm) => bed.world.cvms.splice(bed.world.cvms.indexOf(cvm), 1),
    error: "--remove node2 --members 3",
    isFinal: true,
  },
  {
    name: "still serves while the provider stops it",
    strike: (cvm) => Object.assign(cvm, { status: "stopping" }),
    error: "its CVM is changing",
  },
  {
    name: "serves, but cannot rely on its disk",
    strike: ({ node }) =>
      changeResponses("/health", (origin) =>
        origin === node?.url ? { files: { ok: false, reason: "a file is damaged" } } : {},
      ),
    error: "a file is damaged",
  },
])("no further member restarts if the first one then $name", async ({ strike, error, isFinal }) => {
  await bed.reset();
  await changeVariables();
  bed.when(afterFirstRestart, () => strike(bed.getCvm("node2")));
  const run = expectExit(await bed.deploy(), 1);
  expect(listRestarts(run), run.text).toEqual(["node2"]);
  expect(run.stderr).toContain(error);
  expect(run.stderr.includes("is not ready after"), run.text).toBe(!isFinal);
});

test("a member that stops after its restart is started again before the next one restarts", async () => {
  await bed.reset();
  await changeVariables();
  const cvm = bed.getCvm("node2");
  const start = cvm.start.bind(cvm);
  bed.when(afterFirstRestart, () => {
    cvm.stop();
    // The provider goes on reporting that for a moment.
    cvm.bootError = "an old error";
    cvm.start = () => bed.when("", start, 5_000);
  });
  expectExit(await bed.deploy(), 0);
  expect(countBoots()).toEqual([2, 3, 2]);
  expect(bed.world.outageCount).toBe(0);
});

test("a run starts all stopped members, because a cold start waits for each", async () => {
  await bed.reset();
  for (const cvm of bed.world.cvms) cvm.stop();
  expectExit(await bed.deploy([]), 0);
  expect(bed.listServing()).toEqual(members);
});

test("the plan names a stopped member that the run will start", async () => {
  await bed.reset();
  expect((await bed.deploy(["--dry-run"])).stdout).not.toContain("stopped CVMs");
  bed.getCvm("node2").stop();
  const { stdout } = expectExit(await bed.deploy(["--dry-run"]), 0);
  expect(stdout).toContain("Start the stopped CVMs of these members:\n  node2\nVerify");
});

test("a member that hangs before its turn restarts next, although it leads", async () => {
  await bed.reset();
  await changeVariables();
  bed.when(afterFirstRestart, () => setStanding(bed.getCvm("node1"), "silent"));
  expect(listRestarts(expectExit(await bed.deploy(), 0))).toEqual(["node2", "node1", "node3"]);
  expect(bed.world.outageCount).toBe(0);
});

test.each([
  { change: "variables", args: [] },
  { change: "OS image", args: ["--move-to-os-image", newerImage.hash] },
])(
  "new $change: a process that serves on, and misses a request, does not pass for restarted",
  async ({ args }) => {
    await bed.reset();
    if (args.length === 0) await changeVariables();
    const cvm = bed.getCvm("node2");
    const { start } = cvm;
    const { hiddenMembers } = bed.world;
    let bootsMeanwhile: readonly number[] = [];
    cvm.start = () => {
      bed.when("", () => hiddenMembers.add("node2"), minuteMs);
      bed.when("", () => hiddenMembers.clear(), 2 * minuteMs);
      bed.when("", restart, 3 * minuteMs);
    };
    function restart(): void {
      bootsMeanwhile = countBoots();
      start.call(cvm);
    }
    expectExit(await bed.deploy(args), 0);
    expect(bootsMeanwhile).toEqual([1, 1, 1]);
    expect(countBoots()).toEqual([2, 2, 2]);
  },
);

test.each([
  { change: "file", args: upgrade, isFailing: false },
  { change: "OS image", args: ["--move-to-os-image", newerImage.hash], isFailing: false },
  { change: "file for a failed node", args: upgrade, isFailing: true },
])(
  "a new $change is waited for, even if the old process restarts by itself first",
  async ({ args, isFailing }) => {
    await bed.reset();
    const cvm = bed.getCvm("node2");
    if (isFailing) setStanding(cvm, "failed");
    const requests: (() => Promise<Response>)[] = [];
    let bootsMeanwhile: readonly number[] = [];
    intercept(fetch, async (send, url, init) => {
      if (init?.method !== "PATCH" || !`${url}`.includes(cvm.id.slice(0, 8)))
        return await send(url, init);
      requests.push(() => send(url, init));
      bed.when("", () => (cvm.node &&= { ...cvm.node, bootKey: "0a".repeat(32) }), minuteMs);
      bed.when("", apply, 2 * minuteMs);
      return Response.json({}, { status: 202 });
    });
    async function apply(): Promise<void> {
      bootsMeanwhile = countBoots();
      await requests[0]?.();
    }
    expectExit(await bed.deploy(args), 0);
    expect(bootsMeanwhile).toEqual([1, 1, 1]);
    expect(requests).toHaveLength(1);
  },
);

test("an upgrade waits for a member that reads the chain, but needs minutes to rejoin", async () => {
  await bed.reset();
  const unhealthy = interceptHealth();
  let bootsMeanwhile: readonly number[] = [];
  function rejoin(): void {
    bootsMeanwhile = countBoots();
    unhealthy.clear();
  }
  bed.when("node2 restarts", () => unhealthy.add("node2"));
  bed.when("node2 restarts", rejoin, 3 * minuteMs);
  expectExit(await bed.deploy(upgrade), 0);
  expect(bootsMeanwhile).toEqual([1, 2, 1]);
});

test("an unhealthy member restarts first, because the others would wait for it", async () => {
  await bed.reset();
  await changeVariables();
  const unhealthy = interceptHealth().add("node3");
  bed.when("node3 restarts", () => unhealthy.clear());
  expect(listRestarts(expectExit(await bed.deploy(), 0))).toEqual(["node3", "node2", "node1"]);
});

test("a CVM that would boot the old file is updated, whatever the folder has recorded", async () => {
  await bed.reset();
  const cvm = bed.getCvm("node2");
  const { appCompose } = cvm;
  await bed.deployFully(upgrade);
  Object.assign(cvm, { appCompose });
  expect(listRestarts(expectExit(await bed.deploy(), 0))).toEqual(["node2"]);
});

test("a member that still runs the old image restarts, although the provider reports the new one", async () => {
  await bed.reset();
  const cvm = bed.getCvm("node2");
  const osImageHash = cvm.image.hash.slice(2);
  Object.assign(cvm, { image: newerImage });
  intercept(get, async (respond, url, ...rest) => {
    const response = await respond(url, ...rest);
    if (cvm.bootCount > 1 || !`${url}`.startsWith(`${cvm.node?.url}/attestation`)) return response;
    return { ...response, text: response.text.replace(newerImage.hash.slice(2), osImageHash) };
  });
  // The same image again would be no change for the provider.
  intercept(fetch, async (send, url, init) =>
    `${url}`.includes(cvm.id.slice(0, 8)) && `${init?.body}`.includes('"image"')
      ? Response.json({}, { status: 202 })
      : await send(url, init),
  );
  // The model takes the image from the CVM, and would lock the member out.
  const data = AbiFunction.encodeData(membershipAbi, "addOsImageHash", [newerImage.hash]);
  await bed.chain.send({ from: bed.operator, to: await bed.readContract(), data });
  expectExit(await bed.deploy(["--move-to-os-image", newerImage.hash]), 0);
  expect(countBoots()).toEqual([2, 2, 2]);
});

test("a run does not wait for a member that cannot start", async () => {
  await bed.reset();
  setStanding(bed.getCvm("node2"), "failed");
  expect(expectExit(await bed.deploy(), 1, "the release has a defect").waitedMs).toBe(0);
});

test("a CVM that is unreachable only at the start of a run does not count as lost", async () => {
  await bed.reset();
  const { deadHosts } = bed.world.conditions;
  deadHosts.set(bed.getCvm("node2").machine, { status: "unknown", isOffered: true });
  bed.when("\nContract", () => deadHosts.clear(), 30_000);
  expectExit(await bed.deploy(), 0, "is unreachable");
});

test("a variable that is edited during a run does not count as deployed", async () => {
  await bed.reset();
  bed.when("\nContract", () => appendFileSync(join(bed.dir, "node2.env"), "LOG_LEVEL=debug\n"));
  expect(listRestarts(expectExit(await bed.deploy(), 0))).toEqual([]);
  expect(listRestarts(expectExit(await bed.deploy(), 0))).toEqual(["node2"]);
});

test("a run outlasts a provider that fails while a member restarts", async () => {
  await bed.reset();
  await changeVariables();
  const cvm = bed.getCvm("node2");
  let isOver = false;
  intercept(fetch, async (send, url, init) =>
    cvm.bootCount > 1 && !isOver ? new Response("", { status: 502 }) : await send(url, init),
  );
  bed.when("node2 restarts", () => (isOver = true), 5 * minuteMs);
  expectExit(await bed.deploy(), 0, "waiting for node2");
  expect(countBoots()).toEqual([2, 2, 2]);
});

test("no member restarts while a dead one that is being removed still counts for the quorum", async () => {
  await bed.reset();
  await changeVariables();
  await bed.killHost(bed.getCvm("node2").machine);
  expectExit(await bed.deploy(["--remove", "node2", "--no-wait"]), 0);
  expect(bed.world.outageCount).toBe(0);
  expect(bed.listServing()).toEqual(["node1", "node3"]);
});

test.each([
  { phase: "Upgrade", owner: "account", args: [] },
  { phase: "Admission", owner: "timelock", args: ["--members", "3"] },
] as const)(
  "the $phase waits for a slow removal, and advises no cold start while members serve",
  async ({ phase, owner, args }) => {
    await bed.reset({ owner });
    if (phase === "Upgrade") await changeVariables();
    // From the request on, the command's endpoint stays at that block.
    let block: unknown = null;
    let isLagging = true;
    interceptCalls(async (call, method, params, takeItem) => {
      if (isLagging && block !== null && method === "eth_blockNumber") return block;
      const result = await call(method, params, takeItem);
      if (method === "eth_sendTransaction") block ??= await call("eth_blockNumber", []);
      return result;
    });
    let bootsMeanwhile: readonly number[] = [];
    function catchUp(): void {
      isLagging = false;
      bootsMeanwhile = countBoots().slice(0, 3);
    }
    // A short silence of all members is no reason to give up either.
    const { hiddenMembers } = bed.world;
    bed.when(`\n${phase}\n`, () => hiddenMembers.add("node1").add("node2").add("node3"));
    bed.when(`\n${phase}\n`, () => hiddenMembers.clear(), minuteMs);
    bed.when(`\n${phase}\n`, catchUp, 6 * minuteMs);
    const run = await bed.deploy(["--remove", "node2", "--no-wait", ...args]);
    expectExit(run, 0, "it has not removed");
    expect(bootsMeanwhile).toEqual([1, 1, 1]);
  },
);

test("no member restarts while one is down that an older copy of the folder does not list", async () => {
  await bed.reset();
  const older = copyFolder(bed.dir);
  await bed.deployFully(["--members", "4"]);
  restoreFolder(bed.dir, older);
  bed.getCvm("node4").stop();
  await changeVariables();
  const run = expectExit(await bed.deploy(), 1, "a member that this folder does not list");
  expect(listRestarts(run), run.text).toEqual([]);
  expect(bed.listServing()).toEqual(members);

  bed.getCvm("node4").start();
  expect(listRestarts(expectExit(await bed.deploy(), 0))).toHaveLength(3);
  expect(bed.world.outageCount).toBe(0);
});

test("no member restarts into a file that is not final, in the run that allows it or in the next", async () => {
  await bed.reset();
  let isDown = true;
  interceptCalls((call, method, params, takeItem) =>
    isDown && params.includes("finalized")
      ? Promise.reject(new Error("no final block is known"))
      : call(method, params, takeItem),
  );
  expectExit(await bed.deploy(upgrade), 1, "the changes are not final");
  expectExit(await bed.deploy(upgrade), 1, "cannot report whether earlier changes are final");
  expect(countBoots()).toEqual([1, 1, 1]);
  bed.when("Waiting for finality, which", () => (isDown = false), minuteMs);
  expectExit(await bed.deploy(upgrade), 0, "The changes are final");
});

test("the old hash stays allowed until all members are healthy with the new one", async () => {
  await bed.reset();
  const unhealthy = interceptHealth();
  bed.when("node1 is healthy again", () => unhealthy.add("node3"));
  const run = expectExit(await bed.deploy(upgrade), 1, "node3 is not ready", "--release 1.0.0");
  expect(run.text).not.toContain("Removal from the allowlists");
});
