import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { inspect } from "node:util";
import { hashMessage, hexToBytes, recoverAddress, recoverMessageAddress } from "viem/utils";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { createGuestAgent } from "../../../../node/src/tee/own/agent.ts";
import { type Enclave, openEnclave } from "../../../../node/src/tee/own/enclave.ts";
import { personalHash } from "../../../../node/src/tee/own/wallet.ts";
import { parseQuote } from "../../../../node/src/tee/quote/quote.ts";
import { call, field } from "../../../simulator/support.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { recordingLog } from "../../../support/recorders.ts";
import { listenLocally } from "../../../support/servers.ts";
import { type Simulator, startSimulator } from "../../../support/simulator.ts";

let simulator: Simulator;

beforeAll(async () => {
  simulator = await startSimulator({ instances: 2 });
});
afterAll(() => simulator.stop());

function open(instance: number): Promise<Enclave> {
  return openEnclave({ endpoint: simulator.sockets[instance], log: recordingLog().log });
}

test("a node takes its identity from its guest agent", async () => {
  const enclave = await open(0);

  expect(enclave.instanceId).toBe(simulator.instanceIds[0]);
  expect(enclave.appId).toBe(simulator.appId);
  expect(enclave.composeHash).toBe(simulator.composeHash);
  expect(enclave.kmsRoot).toBe(simulator.kmsRoot.toLowerCase());
});

test("a node reads its identity when the measured file contains non-ASCII text", async () => {
  const file = join(temporaryFolder(), "app-compose.json");
  // Long enough that characters are split between the chunks of the response.
  const text = "Zürich 🚀".repeat(20_000);
  writeFileSync(file, JSON.stringify({ docker_compose_file: text, allowed_envs: [text] }));
  const own = await startSimulator({ instances: 1, args: ["--app-compose", file] });
  onTestFinished(own.stop);

  const info = await createGuestAgent(own.sockets[0]).info();
  expect(info).toMatchObject({ composeHash: own.composeHash, allowedEnvs: [text] });
});

test.each([
  ['{ "runner":"Zürich" }\n', true],
  ['{"public_tcbinfo": true}', true],
  ['{"public_tcbinfo": false}', false],
])("the measured file %j is public: %s", async (text, isPublic) => {
  const file = join(temporaryFolder(), "app-compose.json");
  writeFileSync(file, text);
  const own = await startSimulator({ instances: 1, args: ["--app-compose", file] });
  onTestFinished(own.stop);

  const { publicAppCompose } = await createGuestAgent(own.sockets[0]).info();
  expect(publicAppCompose).toBe(isPublic ? text : null);
});

test("a secret can have a non-ASCII name", async () => {
  const path = "service/Zürich";
  const response = await call(simulator.sockets[0] ?? "", "/GetKey", { path, purpose: "service" });
  expect(await (await open(0)).secret(path)).toBe(field(response, "key"));
});

test("the wallet lasts as long as the instance, and differs between instances of one app", async () => {
  const [first, again, other] = await Promise.all([open(0), open(0), open(1)]);

  expect(again.wallet.address).toBe(first.wallet.address);
  expect(other.wallet.address).not.toBe(first.wallet.address);
  expect(other.keyProof.appPublicKey).toBe(first.keyProof.appPublicKey);
});

test("the wallet's address can be recovered from its signatures", async () => {
  const { wallet } = await open(0);
  const hash = new Uint8Array(32).fill(7);
  const signature = wallet.sign(hash);

  expect(signature).toHaveLength(65);
  const hex = Buffer.from(signature).toString("hex");
  const rsv = `0x${hex.slice(0, 128)}${hex.endsWith("00") ? "1b" : "1c"}` as const;
  const recovered = await recoverAddress({ hash, signature: rsv });
  expect(recovered.toLowerCase()).toBe(wallet.address);
});

test("a personal message is signed in the same way as by other wallets", async () => {
  const { wallet } = await open(0);
  const message = new Uint8Array(32).fill(9);
  expect(personalHash(message)).toEqual(hexToBytes(hashMessage({ raw: message })));

  const hex = Buffer.from(wallet.sign(personalHash(message))).toString("hex");
  const signature = `0x${hex.slice(0, 128)}${hex.endsWith("00") ? "1b" : "1c"}` as const;
  const recovered = await recoverMessageAddress({ message: { raw: message }, signature });
  expect(recovered.toLowerCase()).toBe(wallet.address);
});

test("a quote contains the requested report data", async () => {
  const enclave = await open(0);
  const { quote, eventLog } = await enclave.quote(new Uint8Array(64).fill(5));

  const parsed = parseQuote(Buffer.from(quote, "hex"));
  expect(parsed.reportData).toBe("05".repeat(64));
  expect(JSON.parse(eventLog)).toBeInstanceOf(Array);
});

test("a node waits for an unreachable guest agent, and reports that it is waiting", async () => {
  const folder = temporaryFolder();
  const { log, lines } = recordingLog();
  const waited: string[] = [];
  const opening = openEnclave({
    endpoint: join(folder, "node1", "dstack.sock"),
    log,
    onWaiting: (reason) => waited.push(reason),
  });
  const late = await startSimulator({ instances: 1, socketDir: folder });
  const enclave = await opening;
  await late.stop();

  expect(enclave.instanceId).toBe(late.instanceIds[0]);
  expect(waited[0]).toMatch(
    /the guest agent did not respond to Info: .*dstack.sock does not exist/,
  );
  expect(lines.filter(({ level }) => level === "warn")).toHaveLength(1);
});

/** The reason for waiting that a node reports while its guest agent returns this response. */
async function readWaitReason(status: number, body: string): Promise<string> {
  const server = createServer((_, response) => response.writeHead(status).end(body));
  const port = await listenLocally(server);
  const stop = new AbortController();
  const waited: string[] = [];
  const opening = openEnclave({
    endpoint: `http://127.0.0.1:${port}`,
    log: recordingLog().log,
    signal: stop.signal,
    onWaiting(reason) {
      waited.push(reason);
      stop.abort(new Error("seen enough"));
    },
  });
  await expect(opening).rejects.toThrow("seen enough");
  return waited[0] ?? "";
}

test("a malformed response from the guest agent is refused", async () => {
  const odd = JSON.stringify({ tcb_info: "{}", instance_id: "ab", app_id: 7 });
  const waited = await readWaitReason(200, odd);
  expect(waited).toContain("instance_id: expected 20 bytes of lower-case hex");
  expect(waited).toContain("app_id: Invalid input: expected string, received number");
});

test.each([
  [
    "from a JSON error",
    400,
    '{\n  "error": "no key: KMS is away"\n}',
    "HTTP 400: no key: KMS is away",
  ],
  ["from a plain text body", 500, "out of \u001b[1mmemory\n", "HTTP 500: out of \\u001b[1mmemory"],
  ["or the status if the body is empty", 502, "", "HTTP 502: (empty response body)"],
])("the guest agent's own error message is passed on, %s", async (_, status, body, expected) => {
  expect(await readWaitReason(status, body)).toBe(
    `the guest agent did not respond to Info: ${expected}`,
  );
});

test("the error for a truncated response does not quote the key in it", async () => {
  const key = "ab".repeat(32);
  const server = createServer((_, response) => response.end(`{"key":"${key}","signat`));
  const agent = createGuestAgent(`http://127.0.0.1:${await listenLocally(server)}`);

  const error = await agent.key("wallet", "test").catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ fault: { code: "enclave.malformed" } });
  expect(inspect(error)).not.toContain(key);
});

test("the private key appears in nothing that the adapter returns or logs", async () => {
  const { log, lines } = recordingLog();
  const enclave = await openEnclave({ endpoint: simulator.sockets[0], log });

  const { wallet, keyProof } = enclave;
  const serialized = JSON.stringify([enclave, wallet, keyProof, lines]);
  expect(Object.keys(wallet).sort()).toEqual(["address", "sign"]);
  const { DstackClientV0 } = await import("@phala/dstack-sdk");
  const id = enclave.instanceId;
  const { key } = await new DstackClientV0(simulator.sockets[0]).getKey(
    `cluster-node/${id}`,
    `cluster-node:${id}`,
  );
  expect(serialized).not.toContain(Buffer.from(key).toString("hex"));
});
