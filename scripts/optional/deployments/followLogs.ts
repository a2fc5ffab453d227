/** `deployment logs --follow`: polls each replica for new output, including replicas that start later. */
import { setTimeout as pause } from "node:timers/promises";
import { RefusedError } from "../../../node/client/index.ts";
import type { Output } from "../../../node/src/optional/deployments/member/output.ts";
import { describeError } from "../../lib/failure.ts";
import { toPlainText } from "../../lib/programOutput.ts";
import type { Cluster } from "./open.ts";
import { fetchDeployment } from "./wait.ts";

type FollowLogsOptions = {
  readonly name: string;
  readonly tail: number;
  readonly replica?: string;
  readonly print: (line: string) => void;
  /** Reports why a replica's output is unavailable. Each lasting reason is reported once. */
  readonly warn: (line: string) => void;
};

/** Shorter than the pause before a restart, which removes the old container's output. */
const pollIntervalMs = 500;
/** The maximum number of lines that a member returns in one response. */
const linesMax = 10_000;

/**
 * Resolves once the deployment, or the selected replica, no longer exists. It continues while members are temporarily
 * unreachable.
 */
export async function follow(cluster: Pick<Cluster, "call" | "text">, options: FollowLogsOptions) {
  const { name, replica, warn } = options;
  const readers = new Map<string, ReturnType<typeof createLogReader>>();
  for (let tail = options.tail; ; tail = linesMax) {
    const deployment = await fetchDeployment(cluster, name).catch((error: unknown) => {
      if (error instanceof RefusedError && error.status === 404) return null;
      if (error instanceof RefusedError && error.status < 429) throw error;
      warn(describeError(error));
      return undefined;
    });
    if (deployment === null) return;
    const ids = deployment?.replicas.filter(({ state }) => state !== "lost").map(({ id }) => id);
    if (replica !== undefined && ids?.includes(replica) === false) return;
    for (const id of ids?.filter((each) => each === (replica ?? each)) ?? []) {
      const read = readers.get(id) ?? createLogReader(cluster, options, id, tail);
      readers.set(id, read);
      void read();
    }
    await pause(pollIntervalMs);
  }
}

/** @param logs the response of `GET …/logs`, in which only a replica's header begins with `==>` */
export function formatLogs(logs: string): string {
  const format = (line: string) =>
    // Once its colours are dropped, a line of output could look like another replica's header.
    line.startsWith("==>") ? line : toPlainText(line).replaceAll(/^==>/gm, " ==>");
  return logs.split("\n").map(format).join("\n").trimEnd();
}

/** @returns a function that prints the replica's new lines. A slow member holds up only its own replicas */
function createLogReader(
  { text }: Pick<Cluster, "text">,
  options: FollowLogsOptions,
  id: string,
  initialTail: number,
) {
  const { name, print, warn } = options;
  let [tail, isBusy] = [initialTail, false];
  let after: string | null = null;
  let problem: string | undefined;
  let repeats = 0;
  return async (): Promise<void> => {
    if (isBusy) return;
    isBusy = true;
    const query = new URLSearchParams({ replica: id, tail: `${tail}`, ...(after && { after }) });
    const output: Output & { readonly problem?: string } = await text(
      `/api/v1/deployments/${name}/output?${query}`,
    )
      .then(JSON.parse)
      .catch((error: unknown) => ({ text: "", until: after, problem: describeError(error) }));
    repeats = output.problem === problem ? repeats + 1 : 0;
    if (output.problem === undefined) tail = linesMax;
    // Report a problem only when it repeats: a replica that has ended since it was listed fails once, and is not polled
    // again.
    else if (repeats === 1) warn(`${id}: ${output.problem}`);
    const lines = output.text === "" ? [] : toPlainText(output.text).replace(/\n$/, "").split("\n");
    for (const line of lines) print(`${id} | ${line}`);
    [after, problem, isBusy] = [output.until, output.problem, false];
  };
}
