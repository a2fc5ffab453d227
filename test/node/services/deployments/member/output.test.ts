import { expect, test } from "vitest";
import {
  type Engine,
  EngineError,
} from "../../../../../node/src/services/deployments/member/engine.ts";
import { fetchOutput } from "../../../../../node/src/services/deployments/member/output.ts";

const timeOf = (nth: number) => `2026-01-01T00:00:00.00000000${nth}Z`;

function frameOf(text: string, nth: number): Buffer {
  const content = Buffer.from(`${timeOf(nth)} ${text}`);
  return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, content.length]), content]);
}

test("a follower gets each line once, although the engine repeats the last second", async () => {
  const log = Buffer.concat(["one\n", "t w", "o\n"].map(frameOf));
  const host = { engine: { bytes: async () => log } as unknown as Engine };
  const after = (time: string | null) =>
    fetchOutput(host, { id: "id" }, { tail: 100, after: time });
  expect(await after(null)).toEqual({ text: "one\nt wo\n", until: timeOf(2) });
  expect(await after(timeOf(0))).toEqual({ text: "t wo\n", until: timeOf(2) });
  expect(await after(timeOf(2))).toEqual({ text: "", until: timeOf(2) });
});

test("a container that is missing or being removed has no output, but engine failures are reported", async () => {
  const wanted = { tail: 100, after: timeOf(1) };
  const refusing = (status: number) => ({
    engine: { bytes: () => Promise.reject(new EngineError(status, "no")) } as unknown as Engine,
  });
  const nothing = { text: "", until: timeOf(1) };
  expect(await fetchOutput(refusing(500), null, wanted)).toEqual(nothing);
  expect(await fetchOutput(refusing(409), { id: "id" }, wanted)).toEqual(nothing);
  await expect(fetchOutput(refusing(500), { id: "id" }, wanted)).rejects.toThrow(EngineError);
});
