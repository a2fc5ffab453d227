/** The guide's cluster on an ordinary account at the simulated Phala Cloud, with a timelock and an app's grant. */
import { expect, test } from "vitest";
import { newerImage } from "../../../scripts/local/rehearsal/simulatedImages.ts";
import { readDeployment, writeDeployment } from "../../../scripts/operations/deploy/deployment.ts";
import { listAllowedEntries } from "../../../scripts/operations/deploy/membership.ts";
import { productionImages } from "../../../scripts/operations/release/osImages.ts";
import { tryCli } from "../../support/commandLine.ts";
import { createOperator } from "./operator.ts";
import { createOwner, expectExit, timelockOptions } from "./owner.ts";

const [oldImage] = productionImages;
const app = `${"a1".repeat(20)}/${"c0".repeat(32)}`;

test("a cluster on two machines needs --share-machines once, and keeps its old image until that is removed", async () => {
  const operator = await createOperator(0, {}, 2);
  const { deploy, verify, cvms, dir, record, environment, readGreeting } = operator;
  expectExit(await deploy("--dry-run"), 2, "or --share-machines");
  const first = await deploy("--share-machines", "ANCHOR_EVERY_MS=3600000", ...timelockOptions);
  expectExit(first, 0, "node1, node3 share the machine", "Backups are the protection");
  const { contract, rpc, schedule, takeBackup } = await createOwner(operator);
  const listImages = async () => (await listAllowedEntries(rpc, contract))?.osImages.toSorted();
  const grant = ["workload", app, "--role", "private", "--contract", contract, "--yes"];
  expectExit(await tryCli([...grant, "--unlocked", operator.operator], environment), 0);
  await schedule(first);
  expectExit(await deploy(), 0);
  expectExit(await deploy("--members", "5", "--dry-run"), 0, "node1, node3, node5 share");
  expectExit(await deploy("BACKUP_KEEP=3", "--dry-run"), 0, app, "Their sidecars follow");

  await schedule(expectExit(await deploy("--move-to-os-image", newerImage.hash), 1, app));
  expectExit(await deploy(), 0, `--remove-os-image ${oldImage.hash}`);
  expectExit(await verify(contract, "--strict", "--os-image", newerImage.hash), 0);
  const doctor = await tryCli(["doctor", "--dir", dir, "--record", record], environment);
  expectExit(doctor, 0);
  for (const check of ["offered image", "room to recover", "rpc 1 .*: requests"])
    expect(doctor.stdout).toMatch(new RegExp(`^ok +${check} `, "m"));
  expectExit(await deploy("--remove", "node2", "--members", "3"), 0);
  expect(cvms.all.map(({ image }) => image.hash)).toEqual(Array(4).fill(newerImage.hash));

  // As 0.5.0 left its folders.
  const saved = (await readDeployment(dir)) ?? expect.fail();
  const { sharesMachines: _, ...hosting } = saved.hosting ?? expect.fail();
  await writeDeployment(dir, { ...saved, hosting });
  const file = await takeBackup();
  const fuller = cvms.all[0]?.machine;
  for (const cvm of cvms.all.filter(({ machine }) => machine === fuller)) await cvms.lose(cvm);
  await schedule(expectExit(await deploy("--recover", file), 1));
  expectExit(await deploy("--recover", file), 0);
  expect(await readGreeting(cvms.all.at(-1) ?? expect.fail())).toBe("hello");
  expect(await listImages()).toEqual([oldImage.hash, newerImage.hash]);

  await schedule(expectExit(await deploy("--remove-os-image", oldImage.hash), 0, "locks out", app));
  expectExit(await deploy("--remove-os-image", oldImage.hash), 0);
  expect(await listImages()).toEqual([newerImage.hash]);
}, 1_200_000);
