import { expect, test, vi } from "vitest";
import { RefusedError } from "../../../../node/client/index.ts";
import { follow } from "../../../../scripts/optional/deployments/followLogs.ts";
import type { Cluster } from "../../../../scripts/optional/deployments/open.ts";

vi.mock("node:timers/promises", () => ({
  setTimeout: () => new Promise((resolve) => setImmediate(resolve)),
}));

test("a replica stopped by an update is not an error, and a lasting problem is reported once", async () => {
  const polls = [["old", "away"], ["new", "away"], ["away"], ["away"]];
  async function call() {
    const ids = polls.shift();
    if (ids !== undefined) return { replicas: ids.map((id) => ({ id, state: "healthy" })) };
    throw Object.assign(Object.create(RefusedError.prototype), { status: 404 });
  }
  async function text(path: string) {
    if (path.includes("replica=old")) throw new Error("replica.unknown");
    const isUnreachable = path.includes("replica=away");
    return JSON.stringify(isUnreachable ? { text: "", problem: "no answer" } : { text: "hello\n" });
  }
  const printed: string[] = [];
  const print = (line: string) => void printed.push(line);
  const options = { name: "web", tail: 10, print, warn: print };
  await follow({ call, text } as unknown as Cluster, options);
  expect(printed.toSorted()).toEqual(["away: no answer", "new | hello"]);
});
