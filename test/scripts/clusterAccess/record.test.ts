import { cpSync, mkdirSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import {
  createLayout,
  makeSocketDir,
  removeTemporarySockets,
} from "../../../scripts/clusterAccess/layout.ts";
import { readRecord } from "../../../scripts/clusterAccess/record.ts";
import { temporaryFolder } from "../../support/folders.ts";

/** As commit d805584 wrote it, except for the folder. */
const first = `{
  "format": 2,
  "nodes": [
    {
      "number": 1,
      "wallet": "0x1ad5f76f40ad874ad0fe91df2100892ef6874b26",
      "leaving": false
    }
  ],
  "lastNumber": 1,
  "basePort": 28200,
  "blockTimeSeconds": null,
  "deployment": {
    "chainId": 31337,
    "contract": "0x5fbdb2315678afecb367f032d93f642f64180aa3",
    "appId": "170ed6f8aec2639dc6e1e08346ee249009872c64"
  },
  "supervisor": null,
  "processes": [],
  "socketDir": "/tmp/cluster/sockets"
}
`;

function writeRecordFile(text: string): string {
  const directory = temporaryFolder();
  const path = join(directory, "cluster.json");
  writeFileSync(path, text);
  return path;
}

test("the first release's cluster.json is read", () => {
  expect(readRecord(writeRecordFile(first))).toEqual({ ...JSON.parse(first), tls: false });
});

test("a cluster.json in another format version is rejected with advice", () => {
  const path = writeRecordFile(first.replace('"format": 2', '"format": 3'));
  expect(() => readRecord(path)).toThrow(`${path} has format 3`);
});

test("a cluster.json may have a block time of less than a second", () => {
  const text = first.replace('"blockTimeSeconds": null', '"blockTimeSeconds": 0.2');
  expect(readRecord(writeRecordFile(text))?.blockTimeSeconds).toBe(0.2);
});

test.each([
  ["short", "original"],
  ["too long for sockets", "deep".repeat(30)],
])("a copy of a running cluster whose path is %s counts as stopped", async (_, name) => {
  const parent = temporaryFolder();
  const locate = (folder: string) => createLayout(join(parent, folder));
  const [original, copy, link, moved] = [
    locate(name),
    locate("copy"),
    locate("link"),
    locate("moved"),
  ];
  mkdirSync(original.dataDir);
  const socketDir = await makeSocketDir(original);
  onTestFinished(() => removeTemporarySockets(socketDir));
  const supervisor = { name: "starter", pid: 7, bornAt: "1" };
  const running = { supervisor, processes: [supervisor], socketDir, dockerSocket: "/engine.sock" };
  writeFileSync(original.record, JSON.stringify({ ...JSON.parse(first), ...running }));
  cpSync(original.dataDir, copy.dataDir, { recursive: true });
  symlinkSync(original.dataDir, link.dataDir);

  expect(readRecord(copy.record)).toEqual({
    ...JSON.parse(first),
    tls: false,
    socketDir: join(copy.dataDir, "sockets"),
  });
  expect(readRecord(original.record)).toMatchObject(running);
  expect(readRecord(link.record)).toMatchObject(running);
  renameSync(original.dataDir, moved.dataDir);
  expect(readRecord(moved.record)).toMatchObject(running);
});
