/** Faults that a real store does not show on demand. test/cluster/scheduledBackups.test.ts uses a real one. */
import { createHash, randomBytes } from "node:crypto";
import type { ServerResponse } from "node:http";
import { buffer } from "node:stream/consumers";
import { expect, test } from "vitest";
import { createS3Store } from "../../../../node/src/storage/s3/s3Store.ts";
import { choosePartBytes } from "../../../../node/src/storage/s3/upload.ts";
import { serveHttp } from "../../../support/servers.ts";

const mebibyte = 1_048_576;
const content = randomBytes(17 * mebibyte);
const { signal } = new AbortController();
const options = { expectedBytes: 0, signal };
const sha256 = (bytes: Uint8Array) => createHash("sha256").update(bytes).digest("hex");

/** @returns whether it has handled the request */
type Fault = (request: string, response: ServerResponse) => unknown;

async function createStore(fault: Fault = () => false, idleMsMax = 60_000) {
  const requests: string[] = [];
  const bodies = new Map<string, Buffer>();
  const endpoint = await serveHttp(async (incoming, response) => {
    const request = `${incoming.method} ${incoming.url?.replace("/bucket/prefix/key", "")}`;
    requests.push(request);
    bodies.set(request, await buffer(incoming).catch(() => Buffer.alloc(0)));
    if (fault(request, response)) return;
    response.setHeader("etag", `"${requests.length}"`);
    if (request === "POST ?uploads=") response.write("<UploadId>a&amp;b</UploadId>");
    response.end("<CompleteMultipartUploadResult/>");
  });
  const store = createS3Store({
    endpoint,
    bucket: "bucket",
    prefix: "prefix/",
    region: "test",
    style: "path",
    credentials: { accessKeyId: "my-id", secretAccessKey: "my-secret" },
    nowMs: () => 0,
    idleMsMax,
    retryPausesMs: [0, 0],
  });
  return { store, requests, bodies };
}

async function* inChunks(bytes: Uint8Array) {
  for (let offset = 0; offset < bytes.length; offset += 100_000)
    yield bytes.subarray(offset, offset + 100_000);
}

const putPart = (number: number) => `PUT ?partNumber=${number}&uploadId=a%26b`;
const [complete, abort] = ["POST ?uploadId=a%26b", "DELETE ?uploadId=a%26b"];
const errorXml = (code: string) => `<Error><Code>${code}</Code><Message>my-id</Message></Error>`;

test("a part is sent again with the same bytes after a reset and after a server error", async () => {
  const faults = [
    (response: ServerResponse) => response.destroy(),
    (response: ServerResponse) => response.writeHead(503).end(errorXml("SlowDown")),
  ];
  const { store, requests, bodies } = await createStore(
    (request, response) => request === putPart(1) && faults.shift()?.(response),
  );
  await store.upload("key", inChunks(content), options);
  expect(requests).toEqual(["POST ?uploads=", ...[1, 1, 1, 2, 3].map(putPart), complete]);
  const parts = [1, 2, 3].flatMap((number) => bodies.get(putPart(number)) ?? []);
  expect(sha256(Buffer.concat(parts))).toBe(sha256(content));
  expect(String(bodies.get(complete))).toContain('<PartNumber>1</PartNumber><ETag>"4"</ETag>');
});

test("a stream that fills exactly one part takes one request", async () => {
  const { store, requests } = await createStore();
  await store.upload("key", inChunks(content.subarray(0, 8 * mebibyte)), options);
  expect(requests).toEqual(["PUT "]);
});

test("an upload is aborted if its stream fails", async () => {
  const { store, requests } = await createStore();
  async function* failing() {
    yield* inChunks(content);
    throw new Error("a value is damaged");
  }
  await expect(store.upload("key", failing(), options)).rejects.toThrow("a value is damaged");
  expect(requests).toContain(abort);
  expect(requests).not.toContain(complete);
});

test("an upload fails and is aborted if its completion has status 200 but an error", async () => {
  const { store, requests } = await createStore(
    (request, response) => request === complete && response.end(errorXml("InternalError")),
  );
  await expect(store.upload("key", inChunks(content), options)).rejects.toThrow("InternalError");
  expect(requests.at(-1)).toBe(abort);
});

test("an upload succeeds if only the response to its completion is lost", async () => {
  const faults = [
    (response: ServerResponse) => response.destroy(),
    (response: ServerResponse) => response.writeHead(404).end(errorXml("NoSuchUpload")),
    (response: ServerResponse) =>
      response.end("<ListBucketResult><Contents><Key>prefix/key</Key></Contents>"),
  ];
  const { store, requests } = await createStore(
    (request, response) =>
      (request === complete || request.startsWith("GET")) && faults.shift()?.(response),
  );
  await store.upload("key", inChunks(content), options);
  expect(requests.at(-1)).toBe("GET /bucket?list-type=2&prefix=prefix%2Fkey");
});

test.each<readonly [string, Fault, RegExp]>([
  ["is silent", () => true, /^PutObject failed: the store was silent for 0.05 s$/],
  ["is not S3", (_, response) => response.end("Welcome"), /no ETag; check BACKUP_S3_ENDPOINT$/],
  [
    "redirects",
    (_, response) => response.writeHead(307, { location: "/elsewhere" }).end(),
    /^PutObject failed: status 307$/,
  ],
  [
    "repeats the access key in its refusal",
    (_, response) => response.writeHead(403).end(errorXml("InvalidAccessKeyId")),
    /^PutObject failed: status 403 \(InvalidAccessKeyId\); check BACKUP_S3_CREDENTIALS$/,
  ],
])("an upload fails with a public reason if the server %s", async (name, fault, reason) => {
  const { store } = await createStore(fault, name === "is silent" ? 50 : undefined);
  await expect(store.upload("key", inChunks(Buffer.from("x")), options)).rejects.toThrow(reason);
});

test("a listing follows its pages", async () => {
  const { store } = await createStore((request, response) => {
    const isLast = request.endsWith("continuation-token=a%2B%22");
    return response.end(
      `<ListBucketResult><Contents><Key>prefix/f/${isLast ? 2 : 1}</Key></Contents>` +
        `<IsTruncated>${!isLast}</IsTruncated><NextContinuationToken>a+&#34;</NextContinuationToken>`,
    );
  });
  expect(await store.list("f/", signal)).toEqual(["f/1", "f/2"]);
});

test.each([0, 50e9, 900e9])("10,000 parts have room for much more than %d bytes", (expected) => {
  const sizes = Array.from({ length: 10_000 }, (_, index) => choosePartBytes(index + 1, expected));
  const sum = (count: number) => sizes.slice(0, count).reduce((total, bytes) => total + bytes);
  expect(sum(10_000)).toBeGreaterThan(Math.max(7 * expected, 280 * 2 ** 30));
  expect(sum(sizes.lastIndexOf(sizes[0] ?? 0) + 1)).toBeGreaterThan(expected);
});
