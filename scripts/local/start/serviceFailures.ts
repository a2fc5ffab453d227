/** Prints the exceptions of services under `start --watch`, because a response may lack their messages. */
import { describeEntry } from "../../lib/logLines.ts";
import type { Cluster } from "../clusterType.ts";
import { followLog } from "./nodeEvents.ts";

const pollMs = 200;

/** Reports what the nodes log from now on, until the result is disposed. */
export function reportServiceFailures(
  { nodes }: Cluster,
  report: (line: string) => void,
): Disposable {
  const sinceMs = Date.now();
  const readers = nodes.map(({ name, logFile }) => followLog(name, logFile));
  return setInterval(() => {
    for (const event of readers.flatMap((read) => read())) {
      if (event.kind !== "log" || event.timeMs < sinceMs) continue;
      const { level, service, requestId } = event.entry;
      if (level === "error" && (service ?? requestId) !== undefined)
        report(`error: ${event.node}: ${describeEntry(event.entry)}`);
    }
  }, pollMs);
}
