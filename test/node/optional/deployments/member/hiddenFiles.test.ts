import { expect, test } from "vitest";
import {
  type Engine,
  EngineError,
} from "../../../../../node/src/optional/deployments/member/engine.ts";
import { describeHiddenFiles } from "../../../../../node/src/optional/deployments/member/hiddenFiles.ts";

/** A tar archive of folders, whose names end with a slash, and of files with one byte. */
function toArchive(names: readonly string[]): Buffer {
  const entries = names.map((name) => {
    const isFolder = name.endsWith("/");
    const entry = Buffer.alloc(isFolder ? 512 : 1_024);
    entry.write(name);
    entry.write(isFolder ? "0" : "1", 124);
    entry.write(isFolder ? "5" : "0", 156);
    return entry;
  });
  return Buffer.concat([...entries, Buffer.alloc(1_024)]);
}

/** @param archives by folder in memory; null if the engine does not find the folder */
function describe(archives: Record<string, readonly string[] | null>, mountPaths: string[] = []) {
  const engine = {
    async bytes(_method: string, _path: string, { query }: { query: { path: string } }) {
      const names = archives[query.path];
      if (!names) throw new EngineError(404, "no such file");
      return toArchive(names);
    },
  } as unknown as Engine;
  return describeHiddenFiles(engine, { id: "1", tmpfsPaths: Object.keys(archives), mountPaths });
}

test("the note names only the folders in memory in which the image has files", async () => {
  const archives = { "/tmp": ["tmp/"], "/var/app": ["app/", "app/settings"], "/new": null };
  expect(await describe(archives)).toContain("hides the image's files in /var/app;");
});

test("mount points do not count as the image's files", async () => {
  const archives = { "/run": ["run/", "run/secrets/", "run/secrets/password"] };
  expect(await describe(archives, ["/run/secrets/password"])).toBeNull();
});
