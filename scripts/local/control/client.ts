/** The client side of the control channel: sends one request to the process that runs a cluster. */
import { connect, type Socket } from "node:net";
import { createInterface } from "node:readline";
import { ChangeError } from "../../lib/failure.ts";
import { controlSocket, type Layout } from "../../target/layout.ts";
import { recordOfRunning } from "../../target/runningCluster.ts";
import { type ChangeAnswer, type ChangeRequest, type Note, readAnswer } from "./words.ts";

/**
 * Resolves once the change is done.
 *
 * @param tell told each step
 * @returns the number of the node that has joined or left; `null` after a fault
 * @throws ChangeError if it is refused, fails, or nothing runs on the data directory
 * @throws StartError if the data directory's record is damaged
 */
export async function requestChange(
  layout: Layout,
  request: ChangeRequest,
  tell: (line: string) => void,
): Promise<number | null> {
  let changed: number | null = null;
  for await (const answer of answersTo(request, layout)) {
    if (answer.kind === "progress") tell(answer.text);
    if (answer.kind === "changed") changed = answer.number;
  }
  return changed;
}

/** The faults on single nodes that the starter knows of. @throws ChangeError */
export async function requestNotes(layout: Layout): Promise<readonly Note[]> {
  const notes: Note[] = [];
  for await (const answer of answersTo({ kind: "notes" }, layout)) {
    if (answer.kind !== "note") continue;
    const { number, text, hampers } = answer;
    notes.push({ number, text, hampers });
  }
  return notes;
}

/** Progress until the request is done. @throws ChangeError */
async function* answersTo(request: ChangeRequest, layout: Layout): AsyncGenerator<ChangeAnswer> {
  const { socketDir } = recordOfRunning(layout);
  const socket = await connectTo(controlSocket(socketDir), layout);
  try {
    socket.write(`${JSON.stringify(request)}\n`);
    for await (const answer of answersOn(socket)) {
      if (answer.kind === "done") return;
      if (answer.kind === "failed") throw new ChangeError(answer.reason);
      yield answer;
    }
    throw new ChangeError("the starter ended before it answered");
  } finally {
    socket.destroy();
  }
}

/** A broken connection ends the answers, as an orderly end does. */
async function* answersOn(socket: Socket): AsyncGenerator<ChangeAnswer> {
  try {
    for await (const line of createInterface({ input: socket })) {
      const answer = readAnswer(line);
      if (answer !== null) yield answer;
    }
  } catch (error) {
    if (socket.errored === null) throw error;
  }
}

function connectTo(path: string, layout: Layout): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(path);
    socket.once("connect", () => resolve(socket));
    // Later errors simply end the answers.
    socket.on("error", (error) => {
      const reason = `the cluster on ${layout.dataDir} takes no requests now (${error.message})`;
      reject(
        new ChangeError(
          `${reason}: it is starting or stopping; try again once it serves, or see what it waits for with \`status\``,
        ),
      );
    });
  });
}
