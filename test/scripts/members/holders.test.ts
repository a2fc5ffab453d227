/** `join --vmm` and `leave` on the deploy bed. The owner runs three members, and Bob holds the tokens bob1 and bob2. */
import { once } from "node:events";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { getRequestListener } from "@hono/node-server";
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeEach, expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { membershipReader } from "../../../scripts/contracts/membership.ts";
import { encodeMint } from "../../../scripts/contracts/tokens.ts";
import type { Address } from "../../../scripts/deploymentState/deployment.ts";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { createSimulatedVmm } from "../../../scripts/local/rehearsal/simulatedVmm.ts";
import { listRotationCalls } from "../../support/kms.ts";
import { useDeployBed } from "../deploy/bed/deployBed.ts";
import { gatewayPort } from "../deploy/bed/members.ts";
import { copyFolder, type Kill, type RunResult } from "../deploy/bed/process.ts";
import { type ModelCvm, toCvms } from "../deploy/bed/world.ts";

const bed = await useDeployBed();
const [bob, carol] = bed.chain.accounts.slice(5) as [Address, Address];
const memberDir = join(bed.dir, "..", "member");
const [first, second, spare, stranger] = [
  await startHost("first"),
  await startHost("second"),
  await startHost("spare"),
  await startHost("stranger"),
];

async function startHost(machine: string): Promise<string> {
  const cvms: Parameters<typeof createSimulatedVmm>[0] = {
    get all() {
      return bed.world.cvms;
    },
    create: (settings) => toCvms(bed.world).create(settings),
    readRootEpoch: async () => 0,
  };
  // The model's members cannot open a sealed environment.
  const vmm = createSimulatedVmm(cvms, machine, gatewayPort, { isOld: true });
  const server = createServer(getRequestListener(vmm.fetch, { overrideGlobalObjects: false }));
  afterAll(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function send(from: Address, data: `0x${string}`): Promise<void> {
  await bed.chain.send({ from, to: await bed.readContract(), data });
  await bed.settle();
}

function run(
  command: string,
  args: readonly string[],
  signer = bob,
  kill?: Kill,
): Promise<RunResult> {
  const dir = signer === bob ? memberDir : `${memberDir}-other`;
  return bed.run(
    [command, "--dir", bed.dir, "--member-dir", dir, "--unlocked", signer, "--yes", ...args],
    kill,
  );
}

function runJoin(
  args: readonly string[] = [first, second],
  signer = bob,
  kill?: Kill,
): Promise<RunResult> {
  return run("join", ["--record", bed.record, "--vmm", ...args], signer, kill);
}

async function succeed(running: Promise<RunResult>): Promise<RunResult> {
  const result = await running;
  expect(result.code, result.text).toBe(0);
  return result;
}

async function refuse(running: Promise<RunResult>, reason: string | RegExp): Promise<void> {
  const { code, stderr, text, changeCount } = await running;
  expect(code, text).toBeGreaterThan(0);
  expect(stderr).toMatch(reason);
  expect(changeCount, text).toBe(0);
}

function getCvm(host: string): ModelCvm {
  return (
    bed.world.cvms.findLast(({ machine }) => machine === host) ?? expect.fail(`${host} has no CVM`)
  );
}

async function stop(...cvms: readonly ModelCvm[]): Promise<void> {
  for (const cvm of cvms) cvm.stop();
  await bed.pass(60);
}

beforeEach(async () => {
  for (const dir of [memberDir, `${memberDir}-other`])
    rmSync(dir, { recursive: true, force: true });
  await bed.reset({ machines: 3 });
  for (const host of ["first", "second", "spare"])
    await send(
      bed.operator,
      AbiFunction.encodeData(membershipAbi, "addDevice", [getDeviceId(host)]),
    );
  for (const name of ["bob1", "bob2"]) await send(bed.operator, encodeMint(bob, name));
});

test("join runs a member for each token, changes no file of the owner, and does nothing the second time", async () => {
  const published = copyFolder(bed.dir);
  expect((await succeed(runJoin([first, second, "--dry-run"]))).changeCount).toBe(0);
  expect(copyFolder(memberDir).size).toBe(0);
  const { text } = await succeed(runJoin());
  expect(text).toMatch(/release: 1\.0\.0\+core\n[\s\S]*RPC_URLS: .*get your RPC_KEYS/);
  expect(bed.listServing()).toEqual(["bob1", "bob2", "node1", "node2", "node3"]);
  expect(getCvm("second").node?.environment).toMatchObject({ TOKEN_ID: "5" });
  expect(readFileSync(join(memberDir, ".gitignore"), "utf8")).toContain("*.env");
  expect((await succeed(runJoin())).changeCount).toBe(0);
  expect(bed.world.cvms.map(({ bootCount }) => bootCount).slice(3)).toEqual([1, 1]);
  expect(copyFolder(bed.dir)).toEqual(published);
});

test.each([
  ["0.6.5", [], 2],
  ["a newer image", ["--move-to-os-image", newerImage.hash], 1],
])(
  "after a new KMS root, join with %s restarts a member only if it would boot",
  async (_, move, boots) => {
    await bed.deployFully(move);
    await succeed(runJoin([first, "--token", "4"]));
    const cvm = getCvm("first");
    const [from = bob] = bed.chain.accounts;
    for (const data of listRotationCalls(cvm.image.hash))
      await bed.chain.send({ from, to: bed.kms, data });
    const file = join(memberDir, "bob1.env");
    writeFileSync(file, readFileSync(file, "utf8").replace(/^LOG_LEVEL=.*$/m, "LOG_LEVEL=debug"));
    const { code, text } = await runJoin([first, "--token", "4"]);
    expect([code, cvm.bootCount], text).toEqual([boots === 1 ? 1 : 0, boots]);
    expect(text.includes("the disk of bob1 has keys from before a rotation")).toBe(boots === 1);
  },
);

test("a token that is named constructor gets a member of that name", async () => {
  await send(bed.operator, encodeMint(carol, "constructor"));
  await succeed(runJoin([spare], carol));
  expect(bed.listServing()).toContain("constructor");
});

test.each([1, 2, 3, 4])(
  "a replacement that is killed after transaction %i pays for nothing twice",
  async (change) => {
    await succeed(runJoin());
    await bed.deleteCvms([getCvm("first")]);
    const [transactions, created] = [bed.world.transactions.length, bed.world.created.length];
    const args = [spare, second, "--replace"];
    expect((await runJoin(args, bob, { change, when: "after" })).code).toBeNull();
    await succeed(runJoin(args));
    expect(bed.listServing()).toHaveLength(5);
    expect(bed.world.transactions).toHaveLength(transactions + 4);
    expect(bed.world.created).toHaveLength(created + 1);
  },
);

test("join replaces only on request, and never a healthy member", async () => {
  await succeed(runJoin());
  await refuse(runJoin([spare, second, "--replace"]), "It is healthy, so --replace refuses it");
  await stop(getCvm("first"), getCvm("second"));
  await refuse(runJoin([spare, second]), /lack the CVM of bob1.*pass --replace/);
  expect(bed.listServing()).toContain("bob2");
  expect((await succeed(runJoin([spare, second, "--replace"]))).text).toContain(
    `No member needs the CVM ${getCvm("first").id}`,
  );
});

test("a replacement from a new folder that is killed creates only one CVM", async () => {
  await succeed(runJoin());
  await stop(getCvm("first"));
  rmSync(memberDir, { recursive: true });
  const created = bed.world.created.length;
  const args = [spare, "--token", "bob1", "--replace"];
  expect((await runJoin(args, bob, { change: 1, when: "before" })).code).toBeNull();
  await succeed(runJoin(args));
  expect(bed.listServing()).toHaveLength(5);
  expect(bed.world.created).toHaveLength(created + 1);
});

test("join shows all settings again if the accepted file is damaged", async () => {
  await succeed(runJoin());
  writeFileSync(join(memberDir, "app-compose.json"), "{");
  expect((await succeed(runJoin())).text).toContain("release: unset -> 1.0.0+core");
});

test("join keeps a member that returns while its replacement is unfinished", async () => {
  await succeed(runJoin());
  await stop(getCvm("first"));
  const args = [spare, second, "--replace"];
  expect((await runJoin(args, bob, { text: "has the CVM" })).code).toBeNull();
  getCvm("first").start();
  await bed.settle();
  await refuse(runJoin(args), "It is healthy, so --replace refuses it");
  const { text, changeCount } = await succeed(runJoin([first, second, spare]));
  expect(changeCount, text).toBe(0);
  expect(text).toContain(`No member needs the CVM ${getCvm("spare").id}`);
});

test("join goes on running a member whose leave has sent nothing", async () => {
  await succeed(runJoin());
  const killed = await run("leave", ["--token", "bob2"], bob, { change: 1, when: "before" });
  expect(killed.code).toBeNull();
  await stop(getCvm("second"));
  expect((await succeed(runJoin())).text).not.toContain("No member needs");
  expect(bed.listServing()).toContain("bob2");
});

test("join shows the owner's change, and restarts nothing while that would cost the quorum", async () => {
  await succeed(runJoin());
  await bed.deployFully(["--release", "1.1.0", "BACKUP_KEEP=30"]);
  await stop(bed.getCvm("node1"), bed.getCvm("node2"));
  await refuse(runJoin(), /is next, but it restarts only once/);
  expect([getCvm("first").bootCount, getCvm("second").bootCount]).toEqual([1, 1]);
  expect(bed.transcript.at(-1)).toMatch(
    /release: 1\.0\.0\+core -> 1\.1\.0\+core[\s\S]*BACKUP_KEEP: 14 -> 30/,
  );
  bed.getCvm("node1").start();
  await bed.settle();
  await succeed(runJoin());
  expect(getCvm("first").appCompose).toBe(readFileSync(join(bed.dir, "app-compose.json"), "utf8"));
  expect(bed.world.outageCount).toBe(0);
});

test("join moves the members to the owner's new OS image", async () => {
  await succeed(runJoin());
  await bed.deployFully(["--move-to-os-image", newerImage.hash]);
  await succeed(runJoin());
  expect([getCvm("first").image.hash, getCvm("second").image.hash]).toEqual([
    newerImage.hash,
    newerImage.hash,
  ]);
  expect(bed.listServing()).toHaveLength(5);
  expect(bed.world.outageCount).toBe(0);
});

test("a holder's folder of format 1 opens, and only for its own cluster", async () => {
  const contract = await bed.readContract();
  const write = (address: string) =>
    writeFileSync(
      join(memberDir, "member.json"),
      `{"format":1,"contract":"${address}","tokens":{"4":"bob1-2","5":null},"placed":{"bob1-2":{"machine":"http://gone:9080","cvm":"a1"}},"wallets":{"bob1-2":"${carol}"}}`,
    );
  mkdirSync(memberDir);
  write(contract);
  await refuse(runJoin(), "lack the CVM of bob1-2, a1 on http://gone:9080");
  write(bob);
  await refuse(runJoin(), `belongs to the cluster ${bob}`);
});

test("an evicted member returns by join", async () => {
  await succeed(runJoin());
  await bed.deployFully(["BACKUP_KEEP=30"]);
  await bed.deployFully(["--prune"]);
  expect(bed.listServing()).toHaveLength(3);
  await succeed(runJoin());
  expect(bed.listServing()).toHaveLength(5);
});

test("while the published file is not allowed, join replaces a member with the accepted one", async () => {
  const path = join(bed.dir, "app-compose.json");
  const accepted = readFileSync(path, "utf8");
  await succeed(runJoin());
  writeFileSync(path, `${accepted}\n`);
  await bed.deleteCvms([getCvm("first")]);
  expect((await succeed(runJoin([spare, second, "--replace"]))).stderr).toContain(
    "keeps the file that you accepted last",
  );
  expect(getCvm("spare").appCompose).toBe(accepted);
  rmSync(memberDir, { recursive: true });
  await refuse(runJoin(), "the contract does not allow");
});

test("while the cluster is down, join starts its member for the cold start, and adds none", async () => {
  await succeed(runJoin([first, "--token", "bob1"]));
  await stop(...bed.world.cvms);
  for (const cvm of bed.world.cvms.slice(0, 3)) cvm.start();
  await bed.settle();
  await refuse(runJoin(), "bob2 gets no member yet");
  expect(bed.listServing()).toEqual(["bob1", "node1", "node2", "node3"]);
});

test("after a recovery, join waits for its end, and then makes a new CVM for the new token", async () => {
  await succeed(runJoin([first, "--token", "bob1"]));
  const old = getCvm("first");
  const recovery = ["--recover", await bed.backUp(), "--members", "3"];
  await bed.deleteCvms(bed.world.cvms.slice(0, 3));
  const killed = await bed.deploy(recovery, { text: "Admission" });
  expect(killed.code, killed.text).toBeNull();
  await send(bed.operator, encodeMint(bob, "bob1"));
  await refuse(runJoin(), /gets no member yet.*git pull/);
  await bed.deployFully(recovery);
  expect((await succeed(runJoin([first]))).text).toContain(`No member needs the CVM ${old.id}`);
  expect(bed.listServing()).toHaveLength(4);
});

test("a machine that the contract does not allow leads to the owner's command", async () => {
  await refuse(runJoin([stranger, "--token", "bob1"]), `deploy --invite "bob1=${bob},DEVICE"`);
});

test("leave frees the token for a sale, and only --token brings it back", async () => {
  await succeed(runJoin());
  await refuse(run("leave", []), "expected --token with one of bob1, bob2");
  await send(bob, AbiFunction.encodeData(membershipAbi, "approve", [carol, 5n]));
  const { text } = await succeed(run("leave", ["--token", "bob2"]));
  expect(text).toContain(`${carol} is approved for bob2`);
  expect(text).toContain(`Delete the CVM ${getCvm("second").id}`);
  expect((await succeed(run("leave", ["--token", "5"]))).changeCount).toBe(0);
  expect((await succeed(runJoin())).changeCount).toBe(0);
  expect(await membershipReader(bed.chain.rpc, await bed.readContract()).token(5n)).toMatchObject({
    wallet: bob,
  });
  expect(bed.listServing()).toHaveLength(4);
  await succeed(runJoin([second, "--token", "bob2"]));
  await succeed(run("leave", ["--token", "bob2"]));
  await send(bob, AbiFunction.encodeData(membershipAbi, "transferFrom", [bob, carol, 5n]));
  await succeed(runJoin([spare], carol));
  expect(bed.listServing()).toContain("bob2");
});

test("leave is refused while the others have no healthy quorum", async () => {
  await succeed(runJoin());
  await stop(bed.getCvm("node1"), bed.getCvm("node2"));
  await refuse(run("leave", ["--token", "bob1"]), /no healthy quorum: first repair node1, node2/);
});

test("join refuses the wrong signer, folder, token or provider", async () => {
  await refuse(runJoin([first], carol), "holds no valid token");
  await refuse(runJoin([first], bed.operator), "is the owner's account");
  await refuse(runJoin([first, "--token", "bob3"]), "expected one of bob1, bob2");
  for (const path of [".", "mine", ".."])
    await refuse(runJoin([first, "--member-dir", join(bed.dir, path)]), "is an owner's folder");
  await refuse(run("join", ["--phala"]), "a holder cannot use --phala");
  await refuse(bed.run(["join", "--unlocked", bob]), "--unlocked: expected --vmm as well");
  await refuse(runJoin([first, "--timeout", "5"]), "--timeout is for a local cluster");
  await refuse(bed.run(["leave"]), "missing required argument");
  await send(bed.operator, AbiFunction.encodeData(membershipAbi, "revoke", [5n]));
  await refuse(runJoin([first, "--token", "bob2"]), "the owner has revoked bob2");
  await succeed(runJoin([first]));
  rmSync(memberDir, { recursive: true });
  await refuse(runJoin([first]), "bob1 is run from another folder");
});

test("deploy --vmm sends a holder to join", async () => {
  const path = join(bed.dir, "deployment.json");
  writeFileSync(path, readFileSync(path, "utf8").replace('"phala"', '"vmm"'));
  const args = ["--vmm", first, "--dir", bed.dir, "--record", bed.record, "--unlocked", bob];
  await refuse(
    bed.run(["deploy", ...args]),
    /^(?![\s\S]*--remove)[\s\S]*`dstack-cluster join --vmm`/,
  );
});
