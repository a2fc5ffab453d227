/** The client side of the control channel: sends one request to the process that runs a cluster. */
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { controlSocket, type Layout } from "../../clusterAccess/layout.ts";
import { requireRunningRecord } from "../../clusterAccess/runningCluster.ts";
import { ChangeError } from "../../lib/failure.ts";
import {
  type ChangeRequest,
  type ChangeResponse,
  type NodeFaultLabel,
  parseResponse,
} from "./messages.ts";

/**
 * Resolves once the change is done.
 *
 * @param onProgress called for each step
 * @returns the number of the node that has joined or left; `null` after a fault
 * @throws ChangeError if it is refused, fails, or no cluster is running on the data directory
 * @throws StartError if the data directory's record is damaged
 */
export async function requestChange(
  layout: Layout,
  request: ChangeRequest,
  onProgress: (line: string) => void,
): Promise<number | null> {
  let changedNode: number | null = null;
  for await (const response of sendRequest(request, layout)) {
    if (response.kind === "progress") onProgress(response.text);
    if (response.kind === "changed") changedNode = response.number;
  }
  return changedNode;
}

/**
 * Fetches the faults on individual nodes from the supervisor, the process that runs the cluster. @throws ChangeError
 */
export async function fetchFaultLabels(layout: Layout): Promise<readonly NodeFaultLabel[]> {
  const notes: NodeFaultLabel[] = [];
  for await (const response of sendRequest({ kind: "notes" }, layout)) {
    if (response.kind !== "note") continue;
    const { number, text, hampers } = response;
    notes.push({ number, text, hampers });
  }
  return notes;
}

/**
 * Sends a request, and yields its progress messages until it is done.
 * @throws ChangeError
 */
async function* sendRequest(
  request: ChangeRequest,
  layout: Layout,
): AsyncGenerator<ChangeResponse> {
  const { socketDir } = requireRunningRecord(layout);
  const socket = await connectTo(controlSocket(socketDir), layout);
  try {
    socket.write(`${JSON.stringify(request)}\n`);
    for await (const response of readResponses(socket)) {
      if (response.kind === "done") return;
      if (response.kind === "failed") throw new ChangeError(response.reason);
      yield response;
    }
    throw new ChangeError("the supervisor exited before it responded");
  } finally {
    socket.destroy();
  }
}

/** A broken connection ends the stream of responses in the same way as a clean close. */
async function* readResponses(socket: Socket): AsyncGenerator<ChangeResponse> {
  try {
    for await (const line of createInterface({ input: socket })) {
      const response = parseResponse(line);
      if (response !== null) yield response;
    }
  } catch (error) {
    if (socket.errored === null) throw error;
  }
}

function connectTo(path: string, layout: Layout): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    socket.once("connect", () => resolve(socket));
    // After the connection is established, an error just ends the stream of responses.
    socket.on("error", (error) => {
      const reason = `the cluster on ${layout.dataDir} is not accepting requests (${error.message})`;
      reject(
        new ChangeError(
          `${reason}: it is starting or stopping; try again once it is ready, or see what it is waiting for with \`status\``,
        ),
      );
    });
  });
}
