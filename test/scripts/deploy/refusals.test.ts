/** Whole runs of `deploy --phala` with a provider, an endpoint or settings that it must refuse. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { developmentRootKey } from "../../../scripts/contracts/kms.ts";
import * as prompt from "../../../scripts/deploy/transactions/confirm.ts";
import { fileNames } from "../../../scripts/deploymentState/deployment.ts";
import { productionImages } from "../../../scripts/release/osImages.ts";
import { auditCluster } from "../../../scripts/verify/auditCluster.ts";
import { expectExit } from "../../support/expectExit.ts";
import { startRpcProxy } from "../../support/rpcProxy.ts";
import { serveHttp } from "../../support/servers.ts";
import { useDeployBed } from "./bed/deployBed.ts";
import { intercept, interceptCalls } from "./bed/intercept.ts";
import { copyFolder, restoreFolder } from "./bed/process.ts";

const bed = await useDeployBed();
const creation = bed.listCreationArguments();

test.each([
  ["--share-machines", "--share-machines: expected --phala or --vmm as well"],
  ["--vmm LOG_LEVEL=debug", "expected the URL of at least one VMM"],
  ["--vmm http://127.0.0.1:1/api", "without a path"],
  ["--vmm http://127.0.0.1:1 http://127.0.0.1:1/", "Expected different URLs"],
  ["--vmm http://127.0.0.1:1", "was deployed with --phala"],
  ["--phala --recovery-number 1", "expected --recover as well"],
  ["--rehearse --recover today.backup", "has no cluster to recover"],
])("deploy %s exits with 2, and changes nothing", async (line, complaint) => {
  await bed.reset({ members: 1 });
  const run = await bed.run(["deploy", "--dir", bed.dir, ...line.split(" ")]);
  expectExit(run, 2, complaint);
  expect(run.changeCount).toBe(0);
});

describe("the provider", () => {
  test("a provider that offers something else than the release gets no transaction and no CVM", async () => {
    await bed.reset({ members: 0 });
    const { dishonesty, cvms } = bed.world;
    const cases = [
      ["offers-root-script", "a file that is not the release's"],
      ["renames-development-image", "no machine offers the production image"],
      ["offers-development-image", `with the OS image 0x${"de".repeat(32)}`],
    ] as const;
    for (const [kind, message] of cases) {
      dishonesty.add(kind);
      await bed.expectRefusal(creation, message);
      dishonesty.clear();
    }
    await bed.expectRefusal([...creation, "ROOT_PASSWORD="], /^error: ROOT_PASSWORD/);
    const otherRoot = `0x${"12".repeat(10)}${"34".repeat(10)}`;
    await bed.expectRefusal([...creation, "--kms-root", otherRoot], "--kms-root");
    expect(readdirSync(bed.dir)).toEqual([".gitignore", "lock", "report.json"]);
    expect(cvms).toEqual([]);
  });

  test.each([
    { kind: "boots-root-script", message: "its file differs from the release's in init_script" },
    { kind: "boots-development-image", message: "does not boot" },
  ] as const)("the CVM of a provider that $kind gets no keys", async ({ kind, message }) => {
    await bed.reset({ members: 0 });
    bed.world.dishonesty.add(kind);
    expect(expectExit(await bed.deploy(creation), 1).stderr).toContain(message);
    expect(bed.world.cvms).toMatchObject([
      { instanceId: null, bootError: expect.stringContaining("no keys") },
    ]);
  });

  test("the account's limit is checked first", async () => {
    await bed.reset({ members: 0 });
    bed.world.conditions.cvmCountMax = 3;
    await bed.expectRefusal(bed.listCreationArguments({ members: 4 }), "limit on CVMs leaves 3");
  });

  test("a dry run reports every mismatch, and spends nothing", async () => {
    await bed.reset({ members: 0 });
    const { conditions, dishonesty } = bed.world;
    conditions.listedImages.delete(productionImages[0].name);
    conditions.cvmCountMax = 1;
    dishonesty.add("offers-root-script");
    const { stderr } = await bed.expectRefusal([...creation, "--dry-run", "--fund", "999999"]);
    expect(stderr.match(/^error:.*/gm)).toEqual([
      expect.stringContaining("no machine offers the production image"),
      expect.stringContaining("a file that is not the release's"),
      expect.stringContaining("send it more ether"),
      expect.stringContaining("CVM"),
    ]);
  });
});

describe("an endpoint whose responses change during the run", () => {
  async function startProxy(change: (response: string, method: string) => string) {
    const proxy = await startRpcProxy(bed.chain.url);
    onTestFinished(proxy.stop);
    proxy.tamper(async ({ method }, forward) => change(await forward(), method));
    return proxy;
  }

  test("a plan is refused, whichever response has a foreign KMS root and CA key", async () => {
    await bed.reset({ members: 0 });
    const [rootKey, foreignKey] = [developmentRootKey(0).slice(2), developmentRootKey(7).slice(2)];
    let count = 0;
    let lieAt = 0;
    const { url } = await startProxy((response) => {
      if (!response.includes(rootKey)) return response;
      count += 1;
      if (count !== lieAt) return response;
      // One view returns both keys, and some reads use only the CA key.
      return response
        .replace(rootKey, foreignKey)
        .replace(/(?<=2a8648ce3d03010703420004)\w{8}/, "00000000");
    });
    const args = [...creation, "--rpc", url, "--dry-run"];
    expectExit(await bed.deploy(args), 0);
    const readCount = count;
    expect(readCount).toBeGreaterThan(0);
    for (lieAt = 1; lieAt <= readCount; lieAt += 1) {
      count = 0;
      const { code, stderr } = await bed.deploy(args);
      expect({ lieAt, code, stderr }).toEqual({
        lieAt,
        code: 1,
        stderr: expect.stringMatching(/KMS root|KMS's CA key/),
      });
    }
  });

  test("nothing is sent if gas costs more than the confirmed plan allows", async () => {
    await bed.reset({ members: 0 });
    const { url, calls } = await startProxy((response, method) => {
      const isConfirmed = existsSync(join(bed.dir, fileNames.rootPassword));
      if (!isConfirmed || method !== "eth_gasPrice") return response;
      return response.replace(/("result":"0x\w+)"/, (_, start) => `${start}0"`);
    });
    await bed.expectRefusal([...creation, "--rpc", url], "more expensive than the plan allows");
    expect(calls.map(({ method }) => method)).not.toContain("eth_sendTransaction");
  });
});

test.each([["--phala"], []])(
  "deploy %s does nothing if the operator says no",
  async (...provider) => {
    await bed.reset({ members: 1 });
    const confirm = vi.spyOn(prompt, "confirm").mockResolvedValue(false);
    onTestFinished(() => confirm.mockRestore());
    const before = copyFolder(bed.dir).get(fileNames.deployment);
    const options = ["--dir", bed.dir, "--record", bed.record, "--unlocked", bed.operator];
    const run = await bed.run(["deploy", ...provider, ...options, "BACKUP_KEEP=3"]);
    expect(expectExit(run, 1, "Nothing was").changeCount).toBe(0);
    expect(copyFolder(bed.dir).get(fileNames.deployment)).toEqual(before);
  },
);

describe("the end of a run", () => {
  const single = bed.listCreationArguments({ members: 1 });

  test("a cluster that fails verification gets neither root's password nor a success", async () => {
    await bed.reset({ members: 0 });
    intercept(auditCluster, async (audit, options, ...rest) =>
      audit({ ...options, composeHash: [] }, ...rest),
    );
    expectExit(await bed.deploy([...single, "--json"]), 1, "fails verification: do not use it");
    expect(bed.world.hasFirstKey).toBe(false);
    expectExit(await bed.deploy(["--release", "1.1.0"]), 1, "go back to the earlier release");
  });

  test("an unsafe cluster gets neither root's password nor a success, but can be changed", async () => {
    await bed.reset({ members: 0 });
    const warnings = [{ topic: "values", found: "a", remedy: "b", isFatal: true }] as const;
    intercept(auditCluster, async (audit, ...args) => ({
      ...(await audit(...args)),
      audit: { facts: null, summary: [], warnings },
    }));
    expectExit(await bed.deploy(single), 1, "the cluster is unsafe");
    expect(bed.world.hasFirstKey).toBe(false);
    const before = bed.getCvm("node1").appCompose;
    expectExit(await bed.deploy(["--release", "1.1.0"]), 1, "changes are made");
    expect(bed.getCvm("node1").appCompose).not.toBe(before);
  });

  test("a cluster that is meant for a restore stays empty", async () => {
    await bed.reset({ members: 0 });
    await bed.deployFully([...single, "ALLOW_RESTORE=on"]);
    expect(bed.world.hasFirstKey).toBe(false);
  });
});

describe("settings", () => {
  test.each([
    { setting: "ROOT_PASSWORD=off", reason: "--phala refuses ROOT_PASSWORD=off" },
    { setting: "--any-device", reason: "leave out --any-device" },
  ])("$setting is refused with a provider", async ({ setting, reason }) => {
    await bed.reset({ members: 1 });
    await bed.expectRefusal([setting], reason);
  });

  test("a gas price at which no node could register is refused", async () => {
    await bed.reset({ members: 0 });
    interceptCalls(async (call, method, ...rest) =>
      method === "eth_gasPrice" ? `0x${(10n ** 13n).toString(16)}` : await call(method, ...rest),
    );
    await bed.expectRefusal([...creation, "--dry-run"], "within its TRANSACTION_GWEI_MAX");
  });

  test("by hand, a variable that no node would get from a member's file is refused", async () => {
    await bed.reset({ members: 1 });
    writeFileSync(join(bed.dir, "node1.env"), "BACKUP_KEEP=3\n");
    const run = await bed.run(["deploy", "--dir", bed.dir, "--record", bed.record, "--dry-run"]);
    expectExit(run, 1, "BACKUP_KEEP: no node gets it from this file");
  });

  test("--owner is refused if the contract has another one", async () => {
    await bed.reset({ members: 1 });
    await bed.expectRefusal(["--owner", bed.multisig], `its owner is ${bed.operator}`);
  });

  test("a new PCCS_URL must respond, unless the operator says that only the CVMs reach it", async () => {
    await bed.reset({ members: 1 });
    const setting = `PCCS_URL=${await serveHttp((_, response) => response.writeHead(404).end())}`;
    await bed.expectRefusal([setting], /^error: PCCS_URL: .*--despite-silence/m);
    await bed.deployFully([setting, "--despite-silence"]);
    expectExit(await bed.deploy(["--dry-run"]), 0);
  });

  function checkOut(): void {
    for (const name of readdirSync(bed.dir)) if (name.endsWith(".env")) rmSync(join(bed.dir, name));
  }

  test("all harmful or ineffective settings are refused in one run, and a checkout restarts nobody", async () => {
    await bed.reset({ members: 0 });
    const secret = "made-up-secret-of-some-length";
    vi.stubEnv("BACKUP_S3_CREDENTIALS", `id:${secret}`);
    const bucket = ["BACKUP_S3_URL=s3://backups/a", `BACKUP_S3_ENDPOINT=${bed.chain.url}`];
    await bed.deployFully([...bed.listCreationArguments({ members: 1 }), ...bucket]);
    checkOut();
    expect(readFileSync(join(bed.dir, "node1.booted.json"), "utf8")).not.toContain(secret);
    expect(await bed.deploy()).toMatchObject({ code: 0, changeCount: 0 });

    checkOut();
    vi.stubEnv("BACKUP_S3_CREDENTIALS", "");
    writeFileSync(join(bed.dir, "node1.env"), "BACKUP_KEEP=3\n");
    await bed.expectRefusal(
      ["NODE_MEMORY_LIMIT=8g", "STORE_MEMORY_QUOTA=1500MiB"],
      "node1 has BACKUP_S3_CREDENTIALS",
      "BACKUP_KEEP: no node gets it from this file",
      "STORE_MEMORY_QUOTA: expected at most",
      "NODE_MEMORY_LIMIT needs 9 GB of memory",
    );

    checkOut();
    const unset = ["--unset", "BACKUP_S3_CREDENTIALS"];
    expect(expectExit(await bed.deploy(unset), 0).stdout).toContain("node1 restarts");
    const oldCopy = copyFolder(bed.dir);
    await bed.deployFully(["BACKUP_KEEP=9", ...unset]);
    restoreFolder(bed.dir, oldCopy);
    await bed.expectRefusal([], "this folder has never deployed");
  });

  test("an app epoch above 0 is refused by rotate-app-key, and by a plan that sends an environment", async () => {
    await bed.reset({ members: 1 });
    const args = ["--contract", await bed.readContract(), "--unlocked", bed.operator, "--yes"];
    const start = (dir: string) =>
      bed.run(["rotate-app-key", "start", "--epoch", "0", "--dir", dir, ...args]);
    expect(expectExit(await start(bed.dir), 1).stdout).toContain("app epoch above 0");
    expectExit(await start(join(bed.dir, "other")), 0);
    await bed.expectRefusal(["--dry-run", "SNAPSHOT_EVERY=30000"], "app epoch above 0");
  });
});
