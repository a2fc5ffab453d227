/** `dstack-cluster backup` with a member that fails, and with files that must not pass `--check`. */

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { generateIdentity } from "age-encryption";
import { expect, test } from "vitest";
import { downloadFrameKinds, encodeFrame } from "../../../node/src/runtime/backup/format.ts";
import { readLastBackup } from "../../../node/src/stateMachine/backup/lastBackup.ts";
import { codes } from "../../../node/src/stateMachine/etcd/errors.ts";
import { main } from "../../../scripts/backup/main.ts";
import { catchToResult } from "../../../scripts/lib/command.ts";
import { formatPin } from "../../../scripts/verify/channel.ts";
import { toSavedRoster } from "../../../scripts/verify/receipts/roster.ts";
import { createBackupCluster, toFile } from "../../support/backupCluster.ts";
import { expectExit } from "../../support/expectExit.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { createLosableValues } from "../../support/losableValues.ts";
import { serveHttp } from "../../support/servers.ts";
import { addressForSlot, cluster, genesis } from "../../support/signedCheckpoints.ts";

const contract = `0x${"5f".repeat(20)}`;
const noChain = "http://127.0.0.1:1";

/** Replaces the response of a route, or changes the member's own. */
type Mishap = (own: Buffer) => Response;

async function run(...args: readonly string[]) {
  const result = await catchToResult(() => main([...args, "--data-dir", temporaryFolder()]));
  const { exitCode: code, document, text = "" } = result;
  return { code, document, stdout: text, stderr: "error" in document ? `${document.error}` : "" };
}

/** A member with the keys a and b. Each mishap happens once. */
async function startMember(mishaps: Record<string, Mishap> = {}) {
  const { values, lostKeys } = createLosableValues();
  const member = createBackupCluster({ values });
  for (const key of ["a", "b"]) await member.ask("kv/put", { key: btoa(key), value: btoa(key) });
  const url = await serveHttp(async (request, response) => {
    const { url: target = "", method = "" } = request;
    const headers = request.headers as Record<string, string>;
    const own = await member.app.request(target, { method, headers, body: await buffer(request) });
    const content = Buffer.from(await own.arrayBuffer());
    const [path = ""] = target.replace("/@cluster/", "").split("?");
    const reply = mishaps[path]?.(content) ?? new Response(content, own);
    delete mishaps[path];
    response.writeHead(reply.status).end(Buffer.from(await reply.arrayBuffer()));
  });
  const file = join(temporaryFolder(), "backup");
  return {
    member,
    lostKeys,
    file,
    backUp: (...args: readonly string[]) => run(file, "--url", url, ...args),
    check: async (slots = [0, 1, 2], ...args: readonly string[]) =>
      run("--check", file, "--url", url, "--roster", await saveRoster(slots), ...args),
  };
}

function saveRoster(slots: readonly number[]): Promise<string> {
  const members = slots.map((slot) => ({
    slot,
    wallet: addressForSlot(slot) as `0x${string}`,
    revoked: false,
  }));
  const block = { number: 9, hash: `0x${genesis}` };
  const roster = toSavedRoster({
    ...cluster,
    block,
    mandate: 2,
    beginnings: [`0x${genesis}`],
    members,
  });
  return toFile(JSON.stringify(roster));
}

const respond = (status: number, body: object) => () => Response.json(body, { status });

test.each([
  ["FILE --check --last-signed", "leave it out with --check"],
  [`FILE --check --rpc ${noChain}`, "--rpc needs --contract"],
  ["FILE --save-roster x", "--save-roster works only with --check"],
  [`FILE --contract ${contract}`, "--contract works only with --check"],
  ["-", "which a pipe cannot do"],
  [`FILE --last-signed --contract ${contract} --rpc ${noChain}`, "expected --url and --rpc"],
  [`FILE --last-signed --contract ${contract} --url ${noChain}`, "expected --url and --rpc"],
  [
    `FILE --last-signed --contract ${contract} --rpc ${noChain} --url ${noChain} --pin ${formatPin("00".repeat(32))}`,
    "and no --pin",
  ],
  ["--check FILE", "there is no such file"],
  ["--check test", "test is a folder"],
  ["--check AGE", "is encrypted: expected --identity"],
  ["--check AGE -i package.json", "expected a line that begins with AGE-SECRET-KEY-"],
  ["--check AGE -i DAMAGED", "a key is damaged"],
  ["--check AGE -i OTHER", "opens the backup: expected the private key"],
])("backup %s exits with 2", async (line, complaint) => {
  const files: Record<string, string> = {
    FILE: join(temporaryFolder(), "none"),
    AGE: "test/node/released/backup-1/backup.age",
    DAMAGED: await toFile("AGE-SECRET-KEY-1"),
    OTHER: await toFile(await generateIdentity()),
  };
  expectExit(await run(...line.split(" ").map((word) => files[word] ?? word)), 2, complaint);
});

test("a complete backup is recorded, passes its check, and is not overwritten", async () => {
  const { member, file, backUp, check } = await startMember();
  expectExit(await backUp(), 0, "2 keys");
  expect(member.read((_store, _moment, lookup) => readLastBackup(lookup))).not.toBeNull();
  const content = readFileSync(file);
  expectExit(await backUp(), 2);
  expect(readFileSync(file)).toEqual(content);
  const { document } = expectExit(await check(), 0, "and it is valid");
  expect(document).toMatchObject({
    seal: { result: "ok" },
    recovery: { result: "skipped", detail: expect.stringContaining("in place of --roster") },
  });
});

test("an incomplete backup is kept, and both its download and its check exit with 1", async () => {
  const { lostKeys, backUp, check } = await startMember({ "backup/last": respond(403, {}) });
  lostKeys.add("b");
  expect(expectExit(await backUp(), 1, "INCOMPLETE", '"b"').stdout).not.toContain("is complete");
  expectExit(await check(), 1, "INCOMPLETE", '"b"');
});

test("a backup that the cluster fails to record is still a success", async () => {
  const { backUp } = await startMember({ "backup/last": respond(403, {}) });
  expectExit(await backUp(), 0, "has not recorded it");
});

test.each<readonly [string, Mishap]>([
  ["changes on its way", (own) => new Response(own.with(20, own.readUInt8(20) ^ 1))],
  ["breaks off", (own) => new Response(own.subarray(0, -1))],
  [
    "ends with a failure",
    () =>
      new Response(Buffer.from(encodeFrame(downloadFrameKinds, "failure", "a disk has failed"))),
  ],
])("a download that %s starts again", async (_, mishap) => {
  const { backUp, check } = await startMember({ backup: mishap });
  expectExit(await backUp(), 0);
  expectExit(await check(), 0);
});

test.each([
  [503, codes.unavailable, true],
  [403, codes.permissionDenied, false],
])(
  "the status %i with the code %i leads to the advice to use --last-signed: %s",
  async (status, code, isAdvised) => {
    const { backUp } = await startMember({ backup: respond(status, { code, message: "refused" }) });
    expect(expectExit(await backUp(), 1).stderr.includes("--last-signed")).toBe(isAdvised);
  },
);

test("a backup that other members have signed fails its check, and their roster is not saved", async () => {
  const { file, backUp, check } = await startMember();
  await backUp();
  const result = await check([1, 3, 4], "--save-roster", `${file}.roster`);
  expect(expectExit(result, 1, "not confirmed: quorum.").document).toMatchObject({ holds: false });
  expect(existsSync(`${file}.roster`)).toBe(false);
});

test.each([
  [200, { problem: "wrongHashes" }, 1, "damaged or forged: use another one"],
  [200, { problem: "otherKeys" }, 0, "the member's key has not signed this backup"],
  [200, {}, 0, "the seal was not tried: the response is not that of a member"],
  [403, { code: "command.denied", detail: "refused" }, 0, "refused"],
])(
  "--check with the response %i %j on the seal exits with %i",
  async (status, body, code, text) => {
    const { backUp, check } = await startMember({ "backup/check": respond(status, body) });
    await backUp();
    expect(expectExit(await check(), code, text).document).toMatchObject({ holds: code === 0 });
  },
);

test("--check skips the seal of a backup that has none, and does not guess a member for a saved roster", async () => {
  const roster = ["--roster", await saveRoster([0, 1, 2])];
  const released = "test/node/released/backup-1";
  const old = await run(
    "--check",
    `${released}/backup.age`,
    "-i",
    `${released}/identity.txt`,
    ...roster,
  );
  expect(old.stdout).toContain("the backup has no private state and no endorsement");
  const file = await createBackupCluster().backUp();
  expectExit(await run("--check", file, ...roster), 0, "name a member or a sidecar with --url");
});
