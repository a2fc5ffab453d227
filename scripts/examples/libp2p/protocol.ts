/**
 * Canteen's protocol for deployments. A stream carries one request and one response. Each is JSON, after its length in
 * four bytes. The client fails on a field that it does not know, so the responses have none of ours.
 */
import { hash } from "node:crypto";
import { z } from "zod";
import { deriveDeploymentName } from "../../../node/src/optional/deployments/views.ts";
import { describeError } from "../../lib/failure.ts";
import { readJson } from "../../lib/readJson.ts";
import type { Cluster } from "../../optional/deployments/open.ts";

export const protocolId = "/canteen/deployment/1.0.0";

type Members = Pick<Cluster, "call" | "text">;
type Chunks = AsyncIterable<{ subarray(): Uint8Array }>;

const lengthBytes = 4;
const requestBytesMax = 8_192;
/** The client reads at most 8,192 bytes, and JSON needs up to six bytes for a character. */
const errorLengthMax = 1_000;

const requestSchema = z.discriminatedUnion("action", [
  z.object({ action: z.literal("status") }),
  z.object({ action: z.literal("deploy"), image: z.string(), replicas: z.int().default(1) }),
  z.object({ action: z.literal("undeploy"), image: z.string() }),
]);
type Request = z.output<typeof requestSchema>;

/** @returns the response, which has `success: false` and the cause if anything fails */
export async function handleRequest(cluster: Members, stream: Chunks): Promise<Uint8Array> {
  let request: Request | undefined;
  try {
    request = await readRequest(stream);
    return encode({ success: true, ...(await execute(cluster, request)) });
  } catch (cause) {
    const requiredFields =
      request?.action === "status"
        ? { total_members: 0, connected_count: 0, members: [] }
        : { message: "The request failed" };
    const error = describeError(cause).slice(0, errorLengthMax);
    return encode({ success: false, ...requiredFields, error });
  }
}

async function execute({ call, text }: Members, request: Request): Promise<object> {
  if (request.action === "status") {
    const members: readonly { readonly wallet: string }[] = JSON.parse(await text("/members"));
    const peers: { readonly connected: number } = JSON.parse(await text("/peers/stats"));
    return {
      total_members: members.length,
      connected_count: peers.connected,
      members: members.map(({ wallet }) => wallet),
    };
  }
  const { image } = request;
  // Canteen runs two tags of an image side by side, so the name must depend on the whole text.
  const name = `${deriveDeploymentName(image).slice(0, 30)}-${hash("sha256", image).slice(0, 8)}`;
  if (request.action === "undeploy") {
    await call("POST /undeploy", { body: { name } });
    return { message: `Removed the deployment ${name}`, image };
  }
  const { replicas } = request;
  await call("POST /deploy", { body: { name, image, replicas } });
  return { message: `The cluster accepted the deployment ${name}`, image, replicas };
}

/** The client keeps its side of the stream open, so only the length shows where the request ends. */
async function readRequest(stream: Chunks): Promise<Request> {
  let received = Buffer.alloc(0);
  for await (const chunk of stream) {
    received = Buffer.concat([received, chunk.subarray()]);
    if (received.length < lengthBytes) continue;
    const length = received.readUInt32BE();
    if (length > requestBytesMax)
      throw new Error(`expected a request of at most ${requestBytesMax} bytes, got ${length}`);
    if (received.length < lengthBytes + length) continue;
    const parsed = readJson(
      received.toString("utf8", lengthBytes, lengthBytes + length),
      requestSchema,
    );
    if (!parsed.ok) throw new Error(`the request is invalid: ${parsed.problem}`);
    return parsed.value;
  }
  throw new Error("the stream ended before the request did");
}

function encode(response: object): Uint8Array {
  const json = Buffer.from(JSON.stringify(response));
  const length = Buffer.alloc(lengthBytes);
  length.writeUInt32BE(json.length);
  return Buffer.concat([length, json]);
}
