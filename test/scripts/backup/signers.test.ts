/** `backup --check` and the plan of a recovery against the real contract, while members leave and keys change. */

import * as AbiFunction from "ox/AbiFunction";
import { expect, test } from "vitest";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { BackupHeader } from "../../../node/src/runtime/backup/format.ts";
import { toKeyringRoot } from "../../../node/src/startup/keyIssuers.ts";
import { newestVersion } from "../../../node/src/stateMachine/clusterVersion.ts";
import { requireBackup } from "../../../scripts/backup/backupFile.ts";
import { withSource } from "../../../scripts/backup/openSource.ts";
import {
  planRecovery,
  RecoveryRefusal,
  RecoveryUnsupported,
  toRecoveryRequest,
} from "../../../scripts/backup/planRecovery.ts";
import { checkSignersOnChain, requireConfirmed } from "../../../scripts/backup/signers.ts";
import { expectExit } from "../../support/expectExit.ts";
import { openSeal } from "../deploy/bed/backup.ts";
import { useDeployBed } from "../deploy/bed/deployBed.ts";

const bed = await useDeployBed();

const otherWord = `0x${"ab".repeat(32)}` as const;
const otherRoot = `0x${"ab".repeat(20)}` as const;

async function takeBackup() {
  await bed.reset();
  const file = await bed.backUp();
  const contract = await bed.readContract();
  const source = await withSource({ file }, async (opened) => requireBackup(opened));
  return {
    contract,
    source,
    header: source.header,
    check: () =>
      bed.run(["backup", "--check", file, "--rpc", bed.chain.url, "--contract", contract]),
    plan: (change: Partial<BackupHeader> = {}, rpc = bed.chain.rpc) =>
      planRecovery(rpc, contract, { ...source, header: { ...source.header, ...change } }),
    sendAsOwner: (data: `0x${string}`) =>
      bed.chain.send({ from: bed.operator, to: contract, data }),
  };
}

async function expectRefusal(planning: Promise<unknown>, reason: string): Promise<void> {
  await expect(planning).rejects.toThrow(reason);
  await expect(planning).rejects.toBeInstanceOf(RecoveryRefusal);
}

test("a former member's signature counts until its token is revoked, but a recovery only warns of that", async () => {
  const { contract, header, check, plan, sendAsOwner } = await takeBackup();
  const revoke = (tokenId: bigint) =>
    sendAsOwner(AbiFunction.encodeData(membershipAbi, "revoke", [tokenId]));
  const confirm = async (block: number) =>
    requireConfirmed(await checkSignersOnChain({ ...header, block }, bed.chain.rpc, contract));
  for (const name of ["node1", "node2"])
    await bed.deployFully(["--remove", name, "--members", "3"]);
  await confirm(header.block);
  await expect(confirm(1_000_000)).rejects.toThrow(/not confirmed: quorum.*an archive node/);
  await revoke(1n);
  expectExit(await check(), 0, "2 of 3");
  expect((await plan()).losses.join()).not.toContain("WARNING");
  await revoke(2n);
  expectExit(await check(), 1, "1 of 3");
  expect((await plan()).losses.join()).toContain("WARNING: the chain does not confirm");
});

test("a recovery refuses a backup that its new members would refuse", async () => {
  const { contract, source, header, plan } = await takeBackup();
  const { certified } = header;
  const { checkpoint } = certified;
  const later = { ...header, clusterVersion: newestVersion + 1 };
  const cases: readonly (readonly [Partial<BackupHeader>, string])[] = [
    [{ certified: { ...certified, chainId: 1 } }, "belongs to another cluster"],
    [
      { certified: { ...certified, checkpoint: { ...checkpoint, beginning: otherWord } } },
      "belongs to another cluster",
    ],
    [
      {
        certified: {
          ...certified,
          signatures: certified.signatures.map((each) => ({ ...each, signature: "0x00" })),
        },
      },
      "damaged or forged",
    ],
    [{ endorsement: undefined }, "no member has endorsed"],
    [{ revision: header.revision + 1 }, "its endorsement is wrong"],
    [
      { ...later, endorsement: await openSeal(bed.getCvm("node1")).endorse(later, 0) },
      "expected that release or a later one",
    ],
  ];
  for (const [change, reason] of cases) await expectRefusal(plan(change), reason);
  const { header: _, ...snapshot } = source;
  await expectRefusal(planRecovery(bed.chain.rpc, contract, snapshot), "has no signatures");
  const checkStateHash = () => Promise.reject(new Error("other keys"));
  await expect(
    planRecovery(bed.chain.rpc, contract, { ...source, checkStateHash }),
  ).rejects.toThrow("other keys");
});

test("a recovery refuses a contract that cannot declare one", async () => {
  const { plan } = await takeBackup();
  const selector = AbiFunction.getSelector(AbiFunction.fromAbi(membershipAbi, "REVISION"));
  const call: Endpoint["call"] = async (method, params) =>
    Object(params[0]).data === selector
      ? `0x${"00".repeat(32)}`
      : bed.chain.rpc.call(method, params);
  await expectRefusal(plan({}, { name: "old", call }), "cannot declare a recovery");
  await expect(plan({}, { name: "old", call })).rejects.toBeInstanceOf(RecoveryUnsupported);
});

test.for(["KMS root", "app's key"])(
  "a recovery refuses a backup during and after a rotation of the %s, and `backup --check` reports that",
  async (rotated) => {
    const { header, check, plan, sendAsOwner } = await takeBackup();
    const cvm = bed.getCvm("node1");
    const oldRoot = cvm.identity.kmsRoot as `0x${string}`;
    const { begin, end, keySource } =
      rotated === "KMS root"
        ? {
            begin: AbiFunction.encodeData(membershipAbi, "addKmsRoot", [otherRoot]),
            end: AbiFunction.encodeData(membershipAbi, "removeKmsRoot", [oldRoot]),
            keySource: otherRoot,
          }
        : {
            begin: AbiFunction.encodeData(membershipAbi, "setAppEpochs", [0, 1]),
            end: AbiFunction.encodeData(membershipAbi, "setAppEpochs", [1, 1]),
            keySource: toKeyringRoot({ kmsRoot: oldRoot, appEpoch: 1 }),
          };
    expect((await plan()).losses.join()).not.toContain("last rotation");
    await sendAsOwner(begin);
    await expectRefusal(plan(), "is unfinished");
    await sendAsOwner(end);
    await expectRefusal(plan(), "was rotated after this backup");
    const seal = openSeal({
      ...cvm,
      identity: { ...cvm.identity, kmsRoot: keySource as typeof oldRoot },
    });
    const { losses } = await plan({ endorsement: await seal.endorse(header, 0) });
    expect(losses.join()).toContain("The secrets from before the last rotation of keys are lost");
    expect((await check()).stdout).toMatch(/^recovery +failed +the KMS root or/m);
  },
);

test.for([
  { change: {}, isNamed: true },
  { change: { ticketHash: otherWord }, isNamed: false },
  { change: { lostKeys: 1n }, isNamed: false },
  { change: { revision: 2n }, isNamed: false },
])(
  "a declaration with $change counts as that of the backup: $isNamed",
  async ({ change, isNamed }) => {
    const { plan, sendAsOwner } = await takeBackup();
    const expiry = Math.floor((await bed.chain.readTimeMs()) / 1_000) + 3_600;
    const request = { ...toRecoveryRequest(await plan(), { genesisSize: 3, expiry }), ...change };
    await sendAsOwner(AbiFunction.encodeData(membershipAbi, "declareRecovery", [request]));
    const { declared, losses } = await plan();
    expect(declared !== null).toBe(isNamed);
    expect(losses.join()).toContain("everything that was written since recovery 1");
  },
);
