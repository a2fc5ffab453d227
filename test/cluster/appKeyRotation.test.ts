/** A cluster moves to a new app key by the steps of docs/operate/rotate-keys.md. The tests run in order, on one cluster. */
import { expect, test } from "vitest";
import { readSavedKeys } from "../../node/src/tee/own/savedKeys.ts";
import {
  expectAtAll,
  expectNewSecrets,
  expectRecovery,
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

useRotatedCluster("--app-epoch");

function rotate(...args: readonly string[]) {
  const { contract, operator } = state();
  return run("rotate-app-key", ...args, "--contract", contract, "--unlocked", operator, "--yes");
}

const refusal = (text: string) => ({ code: 1, stdout: expect.stringContaining(text) });

test("a rotation can be cancelled until a member has new keys", async () => {
  await fillCluster();
  expect(await rotate("start")).toMatchObject({ code: 0 });
  expect(await rotate("cancel")).toMatchObject({ code: 0 });
  expect((await rotate()).stdout).toContain("The app has epoch 0. No rotation is in progress.");
});

test("a power cut after the start of a rotation loses nothing", async () => {
  const { machines, before } = state();
  expect(await rotate("start")).toMatchObject({ code: 0 });
  await Promise.all(names.map((name) => machines.restart(name, 1)));
  await waitUntilAllServe();
  expect(await readAll("/keeper/env")).toEqual([variables, variables, variables]);
  expect(await readPassword("node1")).toBe(before.password);
});

test("members of two epochs serve together with the old secrets, and old disks get no new ones", async () => {
  const { anvil, machines, contract, before } = state();
  await replace("node1");
  await expectAtAll("/keeper/secrets/env", { secret: before.secret, former: [] });
  expect(await readPassword("node1")).toBe(before.password);
  const trust = ["--rpc", anvil.url, "--root", machines.attestationRoot];
  expect(await run("verify", contract, ...trust)).toMatchObject({ code: 0, stderr: "" });
  const countSavedEpochs = (name: string) =>
    Object.keys(readSavedKeys(machines.savedKeys(name))?.secrets ?? {}).length;
  expect(names.map(countSavedEpochs)).toEqual([2, 1, 1]);

  expect(await rotate("finish")).toMatchObject(refusal("node2 has keys of app epoch 0"));
  expect(await rotate("cancel")).toMatchObject(refusal("node1 has keys of app epoch 1"));
});

test("finishing the rotation replaces the shared secrets and wallets, and keeps data and coins", async () => {
  await replace("node2");
  await replace("node3");
  await expect.poll(() => rotate("finish"), patience).toMatchObject({ code: 0 });
  await expectNewSecrets();
});

test("a member of the new epoch restarts with its keys", async () => {
  await state().machines.restart("node1");
  await waitUntilAllServe();
  await expectAtAll("/status", { node: { appEpoch: 1 } });
});

test("the cluster recovers only from a backup from after the rotation", expectRecovery);
