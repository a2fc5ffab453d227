import { mkdir, readdir, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { copyInto } from "../../../scripts/lab/disks.ts";
import { temporaryFolder } from "../../support/folders.ts";

test("a disk is copied without locks and sockets", async () => {
  const folder = temporaryFolder();
  const socketServer = createServer();
  onTestFinished(() => void socketServer.close());
  const [from, to] = [join(folder, "from"), join(folder, "to")];
  await mkdir(join(from, "services"), { recursive: true });
  for (const name of ["lock", "log"]) await writeFile(join(from, name), name);
  await new Promise<void>((resolve) =>
    socketServer.listen(join(from, "services", "member.sock"), resolve),
  );
  await copyInto(from, to);
  expect((await readdir(to, { recursive: true })).sort()).toEqual(["log", "services"]);
});
