import { connect, createServer } from "node:net";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, test } from "vitest";
import { forward, openFront } from "../../../../scripts/optional/deployments/forward.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";
import { listenLocally, portOf } from "../../../support/servers.ts";

const host = "127.0.0.1";
const unreachableUrl = `http://${host}:1`;

/** Answers once the client has sent everything. @returns the replica's URL */
async function startReplica(name: string): Promise<string> {
  const server = createServer({ allowHalfOpen: true }, (client) => {
    // Iterating over the socket would destroy it at the end.
    let heard = "";
    client.on("data", (piece) => {
      heard += piece;
    });
    client.on("end", () => client.end(`${name} heard ${heard}`));
  });
  return `http://${host}:${await listenLocally(server)}`;
}

/** @returns a function that sends a text through the front and returns the response; "" if there is none */
async function open(listReplicas: () => Promise<readonly string[]>) {
  const front = await openFront(0, listReplicas);
  onTestFinished(() => void front.close());
  return (payload: string): Promise<string> => {
    const client = connect(portOf(front), host);
    client.end(payload);
    return text(client).catch(() => "");
  };
}

test("connections go to replicas round-robin, and skip those that refuse", async () => {
  const urls = [await startReplica("a"), unreachableUrl, await startReplica("b")];
  const send = await open(async () => urls);
  const responses = [await send("1"), await send("1"), await send("1"), await send("1")];
  expect(new Set(responses)).toEqual(new Set(["a heard 1", "b heard 1"]));
});

test("forwarding follows replicas that move, and keeps the known ones while the cluster is unreachable", async () => {
  const [a, b] = [await startReplica("a"), await startReplica("b")];
  let listReplicas = async (): Promise<readonly string[]> => [a];
  const send = await open(() => listReplicas());
  let polls = 0;
  listReplicas = async () => {
    polls += 1;
    throw new Error("no member answers");
  };
  await expect.poll(() => polls).toBeGreaterThan(0);
  expect(await send("1")).toBe("a heard 1");
  listReplicas = async () => [b];
  await expect.poll(() => send("2")).toBe("b heard 2");
  listReplicas = async () => [];
  await expect.poll(() => send("3")).toBe("");
});

test.each([
  [{ port: 80, published: null }, "it has 8000, 9000"],
  [{ port: 8080, published: 8000 }, "it has 8000, 9000"],
])("a port that the deployment does not have is refused: %j", async (port, why) => {
  const spec = { ports: [{ port: 8000 }, { port: 9000 }] };
  const cluster = { call: async () => ({ spec, replicas: [] }) } as unknown as Cluster;
  await expect(forward(cluster, { name: "web", port })).rejects.toThrow(why);
});
