/** Reads a container's output piece by piece, for clients that follow it. */
import type { Container, WorkloadHost } from "./containers.ts";
import { splitFrames } from "./engine.ts";
import { ignoreStatus } from "./networks.ts";

export type Output = {
  readonly text: string;
  /**
   * The timestamp of the last line, on the engine's clock. Pass it as `after` to get the next chunk. null if there has
   * been no line yet.
   */
  readonly until: string | null;
};

/** An engine's timestamps always have nine decimals, so they can be compared as strings. */
export const timestampPattern = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$/;

/**
 * Returns no lines for a container that is not created yet, or is being removed. That is not an error, because both
 * happen during every update.
 *
 * @param tail the maximum number of lines, counted from the end
 * @param after return only lines that were printed after this timestamp
 */
export async function fetchOutput(
  { engine }: Pick<WorkloadHost, "engine">,
  container: Pick<Container, "id"> | null,
  { tail, after }: { readonly tail: number; readonly after: string | null },
): Promise<Output> {
  const since = after === null ? "0" : `${Math.floor(Date.parse(after) / 1_000)}`;
  const query = { stdout: "1", stderr: "1", timestamps: "1", tail: String(tail), since };
  const requestLogs = (id: string) => engine.bytes("GET", `/containers/${id}/logs`, { query });
  const bytes = container && (await requestLogs(container.id).catch(ignoreStatus(404, 409)));
  const frames = bytes === null ? [] : splitFrames(bytes);
  const lines: Buffer[] = [];
  let until = after;
  for (const frame of frames) {
    const spaceIndex = frame.indexOf(" ");
    const time = frame.toString("latin1", 0, spaceIndex);
    if (after !== null && time <= after) continue;
    lines.push(frame.subarray(spaceIndex + 1));
    if (until === null || time > until) until = time;
  }
  return { text: Buffer.concat(lines).toString("utf8"), until };
}
