import { expect, test } from "vitest";
import { retry } from "../../../../node/src/runtime/lib/retry.ts";

function failing(times: number) {
  let attempts = 0;
  return async () => {
    attempts += 1;
    if (attempts <= times) throw new Error(`attempt ${attempts}`);
    return attempts;
  };
}

test("a failing attempt is retried until it succeeds, and every failure is reported", async () => {
  const failures: string[] = [];
  const onFailure = (error: unknown) => failures.push(String(error));
  const result = await retry(failing(3), { onFailure, firstPauseMs: 1 });

  expect(result).toBe(4);
  expect(failures).toEqual(["Error: attempt 1", "Error: attempt 2", "Error: attempt 3"]);
});

test("onFailure can stop the retries by throwing", async () => {
  const onFailure = (error: unknown) => {
    throw error;
  };
  await expect(retry(failing(1), { onFailure })).rejects.toThrow("attempt 1");
});

test("an aborted wait ends with the signal's own reason, however long the pause", async () => {
  const stop = new AbortController();
  const onFailure = () => queueMicrotask(() => stop.abort(new Error("the node is stopping")));
  const waiting = retry(failing(9), { onFailure, firstPauseMs: 3_600_000, signal: stop.signal });
  await expect(waiting).rejects.toThrow("the node is stopping");
});

test("a hanging attempt is abandoned when the signal aborts", async () => {
  const stop = new AbortController();
  const onFailure = () => expect.unreachable();
  const attempt = () => new Promise<never>(() => stop.abort(new Error("the node is stopping")));
  const waiting = retry(attempt, { onFailure, signal: stop.signal });
  await expect(waiting).rejects.toThrow("the node is stopping");
  await expect(retry(attempt, { onFailure, signal: stop.signal })).rejects.toThrow("stopping");
});
