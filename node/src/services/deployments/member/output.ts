/** Reads a container's output piece by piece, for clients that follow it. */
import type { Container, WorkloadHost } from "./containers.ts";
import { splitFrames } from "./engine.ts";
import { ignoreStatus } from "./networks.ts";

export type Output = {
  readonly text: string;
  /** The time of its last line, by the engine's clock: `after` for the next piece. null if there was no line yet. */
  readonly until: string | null;
};

/** An engine's times have nine decimals, so they can be compared as texts. */
export const timestampPattern = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{9}Z$/;

/**
 * A container that is not made yet, or is being removed, has no new lines. That is not a fault: each update has both.
 *
 * @param tail at most so many lines, the last ones @param after only lines that were printed later
 */
export async function fetchOutput(
  { engine }: Pick<WorkloadHost, "engine">,
  container: Pick<Container, "id"> | null,
  { tail, after }: { readonly tail: number; readonly after: string | null },
): Promise<Output> {
  const since = after === null ? "0" : `${Math.floor(Date.parse(after) / 1_000)}`;
  const query = { stdout: "1", stderr: "1", timestamps: "1", tail: String(tail), since };
  const logs = (id: string) => engine.bytes("GET", `/containers/${id}/logs`, { query });
  const bytes = container && (await logs(container.id).catch(ignoreStatus(404, 409)));
  const frames = bytes === null ? [] : splitFrames(bytes);
  const texts: Buffer[] = [];
  let until = after;
  for (const frame of frames) {
    const blank = frame.indexOf(" ");
    const time = frame.toString("latin1", 0, blank);
    if (after !== null && time <= after) continue;
    texts.push(frame.subarray(blank + 1));
    if (until === null || time > until) until = time;
  }
  return { text: Buffer.concat(texts).toString("utf8"), until };
}
