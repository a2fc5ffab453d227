import { expect, test } from "vitest";
import {
  type Engine,
  EngineError,
} from "../../../../../node/src/optional/deployments/member/engine.ts";
import { fetchOutput } from "../../../../../node/src/optional/deployments/member/output.ts";

const timestampAt = (nth: number) => `2026-01-01T00:00:00.00000000${nth}Z`;

function encodeFrame(text: string, nth: number): Buffer {
  const content = Buffer.from(`${timestampAt(nth)} ${text}`);
  return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, content.length]), content]);
}

test("a client that follows logs gets each line once, although Docker repeats the last second", async () => {
  const log = Buffer.concat(["one\n", "t w", "o\n"].map(encodeFrame));
  const host = { engine: { bytes: async () => log } as unknown as Engine };
  const after = (time: string | null) =>
    fetchOutput(host, { id: "id" }, { tail: 100, after: time });
  expect(await after(null)).toEqual({ text: "one\nt wo\n", until: timestampAt(2) });
  expect(await after(timestampAt(0))).toEqual({ text: "t wo\n", until: timestampAt(2) });
  expect(await after(timestampAt(2))).toEqual({ text: "", until: timestampAt(2) });
});

test("a container that is missing or being removed has no output, but engine failures are reported", async () => {
  const wanted = { tail: 100, after: timestampAt(1) };
  const createFailingHost = (status: number) => ({
    engine: { bytes: () => Promise.reject(new EngineError(status, "no")) } as unknown as Engine,
  });
  const nothing = { text: "", until: timestampAt(1) };
  expect(await fetchOutput(createFailingHost(500), null, wanted)).toEqual(nothing);
  expect(await fetchOutput(createFailingHost(409), { id: "id" }, wanted)).toEqual(nothing);
  await expect(fetchOutput(createFailingHost(500), { id: "id" }, wanted)).rejects.toThrow(
    EngineError,
  );
});
