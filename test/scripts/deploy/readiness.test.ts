/** What `doctor` and `deploy` say before a bad day, and that their remedies work. */
import * as AbiFunction from "ox/AbiFunction";
import { expect, test, vi } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import {
  type Bytes32,
  readDeployment,
  writeDeployment,
} from "../../../scripts/deploymentState/deployment.ts";
import { listAllowedEntries } from "../../../scripts/deploymentState/membership.ts";
import { checkPlannedRecovery } from "../../../scripts/doctor/armedRecovery.ts";
import { checkContract } from "../../../scripts/doctor/contract.ts";
import { checkGateways } from "../../../scripts/doctor/gateways.ts";
import { checkProvider } from "../../../scripts/doctor/provider.ts";
import { errorResponse } from "../../../scripts/local/network/providers.ts";
import { startRpcProxy } from "../../../scripts/local/network/rpcProxy.ts";
import { updateFirmware } from "../../../scripts/local/rehearsal/cloudFaults.ts";
import { getDeviceId } from "../../../scripts/local/rehearsal/kms.ts";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { patienceMs } from "../../support/patience.ts";
import { readDeviceOptions, readMultisigCall } from "./bed/advice.ts";
import { delaySeconds, useDeployBed } from "./bed/deployBed.ts";
import { addHolderMember } from "./bed/holders.ts";

const bed = await useDeployBed();
const replaceSecond = ["--remove", "node2", "--members", "3"];

async function readSaved() {
  const saved = (await readDeployment(bed.dir)) ?? expect.unreachable();
  return { ...saved, contract: await bed.readContract() };
}

async function diagnose(environment = process.env) {
  const query = { deployment: await readSaved(), dir: bed.dir, environment, timeoutMs: patienceMs };
  return await checkProvider(bed.chain.rpc, query);
}

async function listWarnings() {
  return (await diagnose()).filter(({ result }) => result !== "well");
}

async function listDevices(): Promise<readonly Bytes32[]> {
  return (await listAllowedEntries(bed.chain.rpc, await bed.readContract()))?.devices ?? [];
}

test("three members on two machines pass, until the account is full or the image is delisted", async () => {
  await bed.reset({ owner: "timelock" });
  expect((await diagnose()).map(({ result }) => result)).toEqual(["well", "well", "well"]);
  vi.mocked(fetch).mockClear();
  const withoutKey = { ...process.env, PHALA_CLOUD_API_KEY: "" };
  expect(await diagnose(withoutKey)).toMatchObject([{ isUnjudged: true }]);
  expect(fetch).not.toHaveBeenCalled();
  expect(await diagnose({ ...withoutKey, PHALA_CLOUD_API_KEY: "phak_other" })).toMatchObject([
    { isUnjudged: true },
  ]);

  const { conditions } = bed.world;
  for (const mayReadUsage of [true, false]) {
    Object.assign(conditions, { cvmCountMax: 5, mayReadUsage });
    expect(await listWarnings()).toMatchObject([{ check: "room to recover", result: "doubtful" }]);
  }
  conditions.cvmCountMax = 6;
  conditions.listedImages.clear();
  conditions.listedImages.add(newerImage.name);
  expect(await listWarnings()).toMatchObject([
    { check: "offered image" },
    { check: "replacement" },
  ]);
  const { code, stderr } = await bed.deploy();
  expect([code, stderr]).toEqual([0, expect.stringContaining("warning: no machine offers")]);
  await bed.deployFully(["--move-to-os-image", newerImage.hash]);
  expect(await listWarnings()).toEqual([]);
});

test.each(["account", "timelock"] as const)(
  "doctor and deploy name a changed device id, and their command repairs the cluster of an owner of the kind %s",
  async (owner) => {
    await bed.reset({ owner });
    const { conditions, cvms } = bed.world;
    updateFirmware(conditions, cvms, "prod1");
    await bed.pass(60);
    expect(bed.listServing()).toEqual([]);
    const option = ["--device", getDeviceId("prod1-updated")];
    const [failure, ...others] = (await diagnose()).filter(({ result }) => result === "ill");
    expect([readDeviceOptions(failure?.remedy), others]).toEqual([option, []]);
    await bed.expectRefusal([], "node1, node3 cannot boot", `${option.join(" ")}\``);
    expect(await bed.deployFully(option)).toHaveLength(owner === "timelock" ? 2 : 1);
    expect(bed.listServing()).toEqual(["node1", "node2", "node3"]);
    expect(await listWarnings()).toEqual([]);
  },
);

test("a changed id of an unlisted machine is named, and its member can be replaced without allowing it", async () => {
  await bed.reset({ owner: "timelock" });
  const { conditions, cvms } = bed.world;
  const { machine } = bed.getCvm("node2");
  const allowed = await listDevices();
  updateFirmware(conditions, cvms, machine);
  await bed.pass(60);
  conditions.deadHosts.set(machine, { status: "unknown", isOffered: false });
  const id = getDeviceId(`${machine}-updated`);
  expect((await diagnose()).find(({ result }) => result === "ill")?.remedy).toContain(id);
  await bed.expectRefusal([], id);
  expect(await bed.deployFully(replaceSecond)).toHaveLength(1);
  expect(await listDevices()).toEqual(allowed);
});

test("a handover allows the spare machine that its plan offers, and a replacement then waits for nothing", async () => {
  await bed.reset({ machines: 4 });
  const handover = ["--timelock", bed.multisig, "--timelock-delay", "2d"];
  const spares = readDeviceOptions((await bed.deploy([...handover, "--dry-run"])).stdout);
  expect(await bed.deployFully([...handover, ...spares])).toHaveLength(2);
  expect(await listWarnings()).toEqual([]);
  await bed.killHost(bed.getCvm("node2").machine);
  expect(await bed.deployFully(replaceSecond)).toHaveLength(1);
});

test("doctor's spare machine stays requested while it waits, even in a folder that does not mark requests", async () => {
  await bed.reset({ machines: 4, owner: "timelock" });
  const [warning] = await listWarnings();
  const first = await bed.deploy(readDeviceOptions(warning?.remedy));
  expect(readMultisigCall(await bed.deploy())).toEqual(readMultisigCall(first));
  await bed.schedule(first);
  await writeDeployment(bed.dir, { ...(await readSaved()), requestedDevices: undefined });
  await bed.pass(delaySeconds);
  expect(await bed.deployFully()).toHaveLength(1);
  expect(await listWarnings()).toEqual([]);
});

test("a device that the owner has removed is neither allowed again nor used, until --device names it", async () => {
  await bed.reset({ machines: 4 });
  const older = await readSaved();
  const { contract } = older;
  const checkDevices = async (folder: typeof older) =>
    (await checkContract(bed.chain.rpc, contract, null, folder)).find(
      ({ check }) => check === "devices",
    );
  await bed.deployFully(["--members", "4"]);
  expect(await checkDevices(older)).toMatchObject({ result: "well", found: "4 allowed" });
  const device = (await listDevices()).at(-1) ?? expect.unreachable();
  const data = AbiFunction.encodeData(membershipAbi, "removeDevice", [device]);
  await bed.deleteCvms([bed.getCvm("node4")]);
  await bed.chain.send({ from: bed.operator, to: contract, data });

  await bed.deployFully(["--remove", "node4"]);
  expect((await checkDevices(await readSaved()))?.result).toBe("well");
  const refused = await bed.deploy(["--members", "4"]);
  expect(refused.changeCount).toBe(0);
  expect(refused.stderr).toContain("was removed from the contract");
  expect(await listDevices()).not.toContain(device);
  await bed.deployFully(["--members", "4", "--device", device]);
  expect(await listDevices()).toContain(device);
});

test("the plan refuses RPC_URLS that lack a method before it pays, and warns of a gap of --rpc", async ({
  onTestFinished,
}) => {
  await bed.reset({ members: 0 });
  const proxy = await startRpcProxy({ host: "127.0.0.1", upstream: bed.chain.url });
  onTestFinished(proxy.close);
  proxy.set(1, {
    kind: "provider",
    tamper: async ({ method }, forward) =>
      ["eth_sendRawTransaction", "eth_getLogs"].includes(method)
        ? errorResponse(-32_601, "no such method")
        : await forward(),
  });
  const url = proxy.nodeUrl(1);
  const args = bed.listCreationArguments().filter((arg) => !arg.startsWith("RPC_URLS="));
  const { stderr } = await bed.deploy([...args, "--rpc", url, `RPC_URLS=${url}`]);
  expect(stderr).toMatch(/error: RPC_URLS: entry 1: .*refuses eth_sendRawTransaction/);
  expect(stderr).toContain("warning: --rpc: it refuses eth_getLogs");
  expect(await readDeployment(bed.dir)).toBeNull();
});

test("doctor names the command that repairs a loss", async () => {
  await bed.reset({ owner: "timelock" });
  await bed.killHost(bed.getCvm("node2").machine);
  expect((await listWarnings())[0]?.remedy).toContain(replaceSecond.join(" "));
  await bed.deleteCvms([bed.getCvm("node1")]);
  expect((await listWarnings())[0]?.remedy).toContain("--recover FILE");
});

test("doctor advises no recovery for the owner's lost members while the holders' members are a quorum", async () => {
  await bed.reset({ machines: 3, members: 2 });
  for (const name of ["bob1", "bob2", "carol"]) await addHolderMember(bed, name);
  expect(await listWarnings()).toEqual([]);
  await bed.deleteCvms([bed.getCvm("node1"), bed.getCvm("node2")]);
  expect((await listWarnings())[0]?.remedy).toContain("--remove node1 --remove node2 --members 2");
});

test("doctor sends no token to the VMMs of a folder that has no .env files", async () => {
  await bed.reset();
  const saved = await readSaved();
  const hosting = { ...(saved.hosting ?? expect.unreachable()), provider: "vmm" } as const;
  const diagnoses = await checkProvider(bed.chain.rpc, {
    deployment: { ...saved, hosting },
    dir: temporaryFolder(),
    environment: { DSTACK_VMM_TOKEN: "the holder's" },
    timeoutMs: patienceMs,
  });
  expect(diagnoses).toMatchObject([{ found: expect.stringContaining("hosts were not asked") }]);
});

test("doctor names the way back from a recovery that is only planned", async () => {
  await bed.reset({ owner: "timelock" });
  const check = async () =>
    checkPlannedRecovery(bed.chain.rpc, await bed.readContract(), await readSaved(), bed.dir);
  expect(await check()).toEqual([]);
  await bed.deploy(["--recover", await bed.backUp()]);
  expect((await check())[0]?.remedy).toContain("before-recovery.json to deployment.json");
});

test("the plan and doctor warn of a gateway whose loss stops the cluster, unless its members share a machine anyway", async () => {
  const check = async () =>
    checkGateways(bed.chain.rpc, await bed.readContract(), await readSaved());
  await bed.reset();
  expect(await check()).toEqual([]);
  expect((await bed.deploy()).stdout).toContain("whenever that machine or its gateway is down");

  // Phala Cloud names no gateway for prod3, which the plan must not take for prod1's.
  await bed.reset({ machines: 3, members: 0 });
  const creation = bed.listCreationArguments({ machines: 3 });
  expect((await bed.deploy([...creation, "--dry-run"])).stderr).not.toContain("gateway");
  const { cvms } = bed.world;
  vi.spyOn(cvms, "push").mockImplementation((cvm) =>
    Array.prototype.push.call(
      cvms,
      cvm.machine === "prod3" ? Object.assign(cvm, { domain: "prod1.localhost" }) : cvm,
    ),
  );
  await bed.deployFully(creation);
  const found = /node1, node\d share the gateway prod1.localhost, so the cluster stops/;
  expect(await check()).toMatchObject([
    { result: "doubtful", found: expect.stringMatching(found) },
  ]);
  const { code, stdout } = await bed.deploy(["--dry-run", "--json"]);
  expect([code, JSON.parse(stdout).warnings]).toEqual([
    0,
    expect.arrayContaining([expect.stringMatching(found)]),
  ]);
});
