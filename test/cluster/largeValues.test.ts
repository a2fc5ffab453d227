/**
 * Members free the buffers of large values early. Here every kind of late reader gets those values, after more was written than
 * the log keeps. Each test goes on from the state that the one before has left.
 */
import { hash } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type ClientHttp2Stream, connect } from "node:http2";
import { expect, onTestFinished, test } from "vitest";
import { frameMessage } from "../../node/src/http/etcd/messages.ts";
import { create, type Message } from "../../node/src/stateMachine/etcd/message.ts";
import * as schema from "../../node/src/stateMachine/etcd/schema.ts";
import { decode, encode } from "../../node/src/stateMachine/etcd/wire.ts";
import { toBytes } from "../../node/src/store/bytes.ts";
import { post } from "../../scripts/clusterAccess/request.ts";
import { leaderPosition, useCluster } from "../support/cluster.ts";
import { runCli } from "../support/commandLine.ts";
import { patienceMs } from "../support/patience.ts";
import { takeBackup } from "../support/recovery.ts";

// No write may fail, so a busy machine must not cause an election.
const cluster = useCluster({ production: true, nodeEnvironment: { SUSPECT_AFTER_MS: "10000" } });
const timeout = 300_000;
/** Some of these share a frame between members, and some need a frame of their own. A round has 44 MB. */
const sizes = [9_000, 100, 40_000, 100_000, 70_000, 300_000, 20_000, 1_200_000];
const putsInRound = 200;
const allKeys = { key: toBytes("large/"), range_end: toBytes("large0") };
/** The hash of each key's value. */
const written = new Map<string, string>();

async function connectTo(position: number) {
  const url = cluster.nodes[position]?.url ?? "";
  const login = { name: "root", password: cluster.rootPassword };
  const { token } = JSON.parse((await post(`${url}/v3/auth/authenticate`, login, patienceMs)).text);
  const session = connect(url, { rejectUnauthorized: false, maxSessionMemory: 100 });
  onTestFinished(() => session.destroy());
  return <Request>(method: string, message: Message<Request>, fields: Partial<Request>) => {
    const stream = session.request({
      ":method": "POST",
      ":path": `/etcdserverpb.${method}`,
      "content-type": "application/grpc",
      "grpc-timeout": "5M",
      token,
    });
    stream.write(frameMessage(encode(message, create(message, fields))));
    return stream;
  };
}

async function* readResponses<Response>(stream: ClientHttp2Stream, message: Message<Response>) {
  let chunks: Buffer[] = [];
  let [length, neededBytes] = [0, 5];
  for await (const chunk of stream) {
    chunks.push(chunk);
    length += chunk.length;
    while (length >= neededBytes) {
      const bytes = Buffer.concat(chunks);
      neededBytes = 5 + bytes.readUInt32BE(1);
      if (length < neededBytes) break;
      yield decode(message, bytes.subarray(5, neededBytes));
      chunks = [bytes.subarray(neededBytes)];
      [length, neededBytes] = [length - neededBytes, 5];
    }
  }
}

async function readResponse<Response>(stream: ClientHttp2Stream, message: Message<Response>) {
  const responses: Response[] = [];
  for await (const response of readResponses(stream, message)) responses.push(response);
  return responses[0] ?? expect.unreachable("the call was refused");
}

/** Sends puts and transactions in turn, eight at a time. */
async function writeRounds(position: number, roundCount: number): Promise<void> {
  const call = await connectTo(position);
  const end = written.size + roundCount * putsInRound;
  async function writeUntilEnd(): Promise<void> {
    for (let number = written.size; number < end; number = written.size) {
      const key = toBytes(`large/${number}`);
      const value = toBytes("".padEnd(sizes[number % sizes.length] ?? 0, key));
      written.set(key, hash("sha256", value));
      const put = create(schema.putRequest, { key, value });
      const success = [create(schema.requestOp, { request_put: put })];
      const stream =
        number % 3 === 0
          ? call("KV/Txn", schema.txnRequest, { success })
          : call("KV/Put", schema.putRequest, put);
      await readResponse(stream.end(), schema.headerResponse);
    }
  }
  await Promise.all(sizes.map(writeUntilEnd));
}

async function readHashes(position: number): Promise<Map<string, string>> {
  const stream = (await connectTo(position))("KV/Range", schema.rangeRequest, allKeys).end();
  const { kvs } = await readResponse(stream, schema.rangeResponse);
  return new Map(kvs.map(({ key, value }) => [key, hash("sha256", value)]));
}

test("a watcher that reads nothing for a while, and a follower that was frozen, get every value", {
  timeout,
}, async () => {
  const leader = await leaderPosition(cluster);
  const [watched, frozen] = [(leader + 1) % 3, (leader + 2) % 3];
  const create_request = create(schema.watchCreateRequest, { ...allKeys, start_revision: 1 });
  const watch = (await connectTo(watched))("Watch/Watch", schema.watchRequest, { create_request });
  await once(watch, "response");
  await writeRounds(watched, 2);
  await cluster.kill(frozen, "SIGSTOP");
  await writeRounds(leader, 1);
  await cluster.kill(frozen, "SIGCONT");

  const seen = new Map<string, string>();
  for await (const { events } of readResponses(watch, schema.watchResponse)) {
    for (const { kv } of events) seen.set(kv?.key ?? "", hash("sha256", kv?.value ?? ""));
    if (seen.size === written.size) break;
  }
  expect(seen).toEqual(written);
  await cluster.waitUntilServing(timeout);
  expect(await readHashes(frozen)).toEqual(written);
});

test("a backup and a snapshot for a returning member are intact, although writes go on", {
  timeout,
}, async () => {
  const leader = await leaderPosition(cluster);
  const absent = (leader + 1) % 3;
  await cluster.kill(absent, "SIGKILL");
  const [file] = await Promise.all([takeBackup(cluster), writeRounds(leader, 3)]);
  await cluster.restart(absent);
  await Promise.all([cluster.waitUntilServing(timeout), writeRounds(leader, 1)]);

  expect(await readHashes(absent)).toEqual(written);
  const logs = cluster.nodes.map(({ logFile }) => readFileSync(logFile, "utf8"));
  expect(logs[absent]).toContain("fetched the files of the leader's snapshot");
  expect(logs.join()).not.toMatch(/detached|was freed|damaged/);
  const check = ["backup", "--check", file, "--json", "--data-dir", cluster.layout.dataDir];
  expect(JSON.parse((await runCli(check)).stdout)).toMatchObject({ holds: true });
});
