import { expect, test, vi } from "vitest";
import { claimSchema } from "../../../../node/src/runtime/backup/sealCheck.ts";
import {
  type BackupSource,
  requireBackup,
  type SealedFrame,
} from "../../../../scripts/backup/backupFile.ts";
import { withSource } from "../../../../scripts/backup/openSource.ts";
import { trySeal } from "../../../../scripts/backup/trySeal.ts";
import {
  app,
  createPrivateCluster,
  plantMarks,
  prefix,
  put,
} from "../../../support/privateState.ts";

async function backUp(): Promise<string> {
  const old = createPrivateCluster();
  await plantMarks(old);
  // These need several frames.
  for (let index = 0; index < 4; index += 1)
    await old.ask("kv/put", put(`${prefix}large/${index}`, "v".repeat(100_000)), app);
  return await old.backUp();
}

type Change = (source: BackupSource) => BackupSource;

async function findProblem(
  file: string,
  change: Change = (source) => source,
  appKeys = ["app key"],
) {
  const member = createPrivateCluster({ appKeys }).connect();
  return await withSource(
    { file },
    async (source) => (await trySeal(member, change(requireBackup(source)))).problem,
  );
}

function replaceLastFrame(
  choose: (frames: readonly SealedFrame[]) => Uint8Array | undefined,
): Change {
  return (source) => ({
    ...source,
    async *readSealedFrames() {
      const frames: SealedFrame[] = [];
      for await (const frame of source.readSealedFrames()) frames.push(frame);
      expect(frames).toHaveLength(3);
      yield* frames.map((frame, index) =>
        index === 2 ? { ...frame, content: choose(frames) ?? frame.content } : frame,
      );
    },
  });
}

test("an empty member of the same app confirms a backup, also one of 0.4.0 and one without private state", async () => {
  expect(await findProblem(await backUp())).toBeNull();
  expect(await findProblem("test/node/released/backup-2/private.backup")).toBeNull();
  expect(await findProblem(await createPrivateCluster().backUp())).toBeNull();
});

test("a member confirms no backup of another app, or from before a rotation", async () => {
  const file = await backUp();
  expect(await findProblem(file, undefined, ["other"])).toBe("otherKeys");
  expect(await findProblem(file, undefined, ["rotated", "app key"])).toBe("otherKeys");
});

test("a changed header, a damaged frame and an exchanged frame are told apart", async () => {
  const file = await backUp();
  const changeIndex: Change = (source) => ({ ...source, header: { ...source.header, index: 999 } });
  expect(await findProblem(file, changeIndex)).toBe("forged");
  expect(await findProblem("test/node/released/backup-2/private.backup", changeIndex)).toBe(
    "forged",
  );
  expect(
    await findProblem(
      file,
      replaceLastFrame((frames) => frames[2]?.content.subarray(0, -1)),
    ),
  ).toBe("unreadable");
  expect(
    await findProblem(
      file,
      replaceLastFrame((frames) => frames[1]?.content),
    ),
  ).toBe("wrongHashes");
});

test("a member reads a frame only under a valid signature, and at most two at once", async () => {
  const { backups } = createPrivateCluster();
  const backup = await backups.open();
  backup.close();
  const claim = claimSchema.parse({ ...backup.header, digest: "0".repeat(64) });
  const frame = Promise.withResolvers<Uint8Array>();
  const read = vi.fn(() => frame.promise);
  expect(await backups.checkSeal({ ...claim, time: claim.time + 1 }, read)).toBe("forged");
  expect(await backups.checkSeal({ ...claim, endorsement: undefined }, read)).toBe("otherKeys");
  expect(read).not.toHaveBeenCalled();

  const checks = [backups.checkSeal(claim, read), backups.checkSeal(claim, read)];
  await expect.poll(() => read.mock.calls.length).toBe(2);
  await expect(backups.checkSeal(claim, read)).rejects.toThrow("too many backups");
  frame.resolve(new Uint8Array(1));
  await Promise.all(checks);
  expect(await backups.checkSeal(claim, read)).toBe("unreadable");
});

test("a request without a claim is refused", async () => {
  const request = createPrivateCluster().connect().call("/@cluster/backup/check", { body: {} });
  await expect(request).rejects.toThrow("400 backup-claim: expected");
});
