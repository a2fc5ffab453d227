/** The last member of a cluster with attested TLS and permissions, as in CVMs, gives up its data. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { generateIdentity, identityToRecipient } from "age-encryption";
import { expect, onTestFinished, test, vi } from "vitest";
import { hashPassword } from "../../node/src/http/etcd/passwords.ts";
import { parseBackupOptions } from "../../scripts/backup/cli.ts";
import { main as backup } from "../../scripts/backup/main.ts";
import { withStore } from "../../scripts/store/openStore.ts";
import { useCluster } from "../support/cluster.ts";
import { tryCli } from "../support/commandLine.ts";
import { temporaryFolder } from "../support/folders.ts";
import { readManifest } from "../support/manifests.ts";
import { patienceMs } from "../support/patience.ts";

const identity = await generateIdentity();
const cluster = useCluster(async () => ({
  nodeCount: 3,
  tls: true,
  nodeEnvironment: {
    BACKUP_RECIPIENTS: await identityToRecipient(identity),
    ROOT_PASSWORD: await hashPassword("sesame"),
    SNAPSHOT_EVERY: "100",
  },
}));

test("the last member exports all that it has to root, also after its own restart", async () => {
  const folder = temporaryFolder();
  const local = ["--data-dir", cluster.layout.dataDir];
  const asRoot = (file: string) => [join(folder, file), ...local, "--user", "root"];
  await writeFile(join(folder, "key"), identity);
  onTestFinished(() => void vi.unstubAllEnvs());
  vi.stubEnv("ETCDCTL_PASSWORD", "sesame");

  /** Waits until the member is up, and returns the options that `verify` prints for it. */
  const findSurvivor = () =>
    vi.waitFor(async () => {
      const { stdout } = await tryCli(["verify", "--root", "dev", "--timeout", "2", ...local]);
      const [, url = "", pin = ""] =
        /--url '(.+)' --pin '(.+)'/.exec(stdout) ?? expect.fail(stdout);
      return ["--last-signed", "--url", url, "--pin", pin];
    }, patienceMs);

  async function exportAndCheck(name: string, survivor: readonly string[]): Promise<void> {
    const file = join(folder, name);
    expect((await backup([file, "--user", "root", ...survivor])).text).toMatch(/\d s ago/);
    const { document } = await backup(["--check", file, "-i", join(folder, "key"), ...local]);
    expect(document).toMatchObject({ holds: true, isComplete: true, roles: 2 });
  }

  await withStore(parseBackupOptions(asRoot("unused")), async (etcd) => {
    await etcd.request("auth/user/add", { name: "ada", password: "sesame" });
    await etcd.request("auth/role/add", { name: "reader" });
    for (let count = 0; count < 100; count += 1)
      await etcd.request("kv/put", { key: btoa(`key${count}`), value: btoa("x".repeat(1_000)) });
  });
  await expect
    .poll(() => readManifest(cluster.nodes[0]?.dataDir ?? "")?.values.length)
    .toBeGreaterThan(0);
  await withStore(parseBackupOptions(asRoot("unused")), async (etcd) => {
    await etcd.request("auth/role/add", { name: "late" });
    await etcd.request("auth/role/get", { role: "late" });
  });
  await Promise.all([1, 2].map((position) => cluster.kill(position, "SIGKILL")));
  await exportAndCheck("running", await findSurvivor());

  await cluster.kill(0, "SIGTERM");
  await cluster.restart(0);
  const survivor = await findSurvivor();
  await exportAndCheck("restarted", survivor);
  // It may hold the last copies, so it checks its files although it cannot rejoin.
  const doctor = async () => (await tryCli(["doctor", "--timeout", "2", ...local])).stdout;
  await expect.poll(doctor).toMatch(/node1: files +all values are intact/);

  const refused = [join(folder, "refused"), ...survivor];
  await expect(backup(refused)).rejects.toThrow("permissions are on");
  await expect(backup([...refused, "--user", "ada"])).rejects.toThrow("permission denied");
  vi.stubEnv("ETCDCTL_PASSWORD", "wrong");
  await expect(backup([...refused, "--user", "root"])).rejects.toThrow("authentication failed");
});
