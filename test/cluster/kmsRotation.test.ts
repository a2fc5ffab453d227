/** A cluster moves to a new KMS root by the steps of docs/operate/rotate-keys.md. The tests run in order, on one cluster. */
import { expect, test } from "vitest";
import { get } from "../../scripts/clusterAccess/request.ts";
import { patienceMs } from "../support/patience.ts";
import {
  deploy,
  expectAtAll,
  expectNewSecrets,
  fillCluster,
  names,
  patience,
  readAll,
  readPassword,
  replace,
  run,
  state,
  useRotatedCluster,
  variables,
  waitUntilAllServe,
} from "./deployment/rotation.ts";

useRotatedCluster("--root-epoch");

test("a power cut after a rotation loses nothing, although the operator has done nothing yet", async () => {
  await fillCluster();
  const { kms, machines, before } = state();
  await kms.announceRoot(1);
  await kms.activateRoot(1, [kms.osImageHash]);
  await Promise.all(names.map((name) => machines.restart(name, 1)));
  await waitUntilAllServe();
  expect(await readAll("/keeper/env")).toEqual([variables, variables, variables]);
  expect(await readPassword("node1")).toBe(before.password);
  // No member can derive it any more, and none may substitute a secret of the new root.
  const unknown = await get(`${machines.urls[0]}/keeper/secrets/unknown`, patienceMs);
  expect(unknown.status).toBeGreaterThanOrEqual(500);
});

test("members under two roots serve together, with the same secrets", async () => {
  const { anvil, machines, contract, before } = state();
  const output = await replace("node1");
  expect(output).toMatch(/also accept keys of the KMS root/);
  expect(output).toMatch(/node2 has keys of an old root/);
  await expectAtAll("/keeper/secrets/env", { secret: before.secret, former: [] });
  expect(await readAll("/keeper/env")).toEqual([variables, variables, variables]);
  expect(await readPassword("node1")).toBe(before.password);
  const trust = ["--rpc", anvil.url, "--root", machines.attestationRoot];
  expect(await run("verify", contract, ...trust)).toMatchObject({ code: 0, stderr: "" });
});

test("removing the old root replaces the shared secrets and wallets, and keeps data and coins", async () => {
  await replace("node2");
  await replace("node3");
  await expect.poll(() => deploy("--prune"), patience).toMatch(/no longer accept keys of the KMS/);
  await expectNewSecrets();
});
