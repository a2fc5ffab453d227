import { expect, test } from "vitest";
import {
  type Engine,
  EngineError,
} from "../../../../../node/src/optional/deployments/member/engine.ts";
import {
  ensureImage,
  fetchImageCheck,
} from "../../../../../node/src/optional/deployments/member/image.ts";

const message = "failed to register layer: no space left on device";

test.for([
  ["errorDetail", { errorDetail: { message } }],
  ["error, which Engine API 1.48 deprecates", { error: message }],
] as const)("a failed pull is reported with the reason in %s", async ([, failure]) => {
  const lines = [{ status: "Pulling fs layer" }, failure].map((line) => JSON.stringify(line));
  const engine: Engine = {
    json: () => Promise.reject(new EngineError(404, "No such image")),
    bytes: async () => Buffer.from(`${lines.join("\r\n")}\r\n`),
  };
  await expect(ensureImage(engine, "web:1", async () => ({}))).rejects.toThrow(message);
});

const fetchCheck = (Config: object, declared: object = {}) => {
  const engine = { json: async () => ({ Config }) } as unknown as Engine;
  return fetchImageCheck(engine, "web:1", { kind: "image", ...declared });
};

test("an image's HEALTHCHECK without times gets Docker's defaults", async () => {
  expect(await fetchCheck({ Healthcheck: { Test: ["CMD-SHELL", "test -f ready"] } })).toEqual({
    kind: "exec",
    command: ["/bin/sh", "-c", "test -f ready"],
    everyMs: 30_000,
    timeoutMs: 30_000,
    failuresMax: 3,
    startMs: 30_000,
    startEveryMs: 5_000,
  });
});

test("the deployment's times replace those of the image's HEALTHCHECK one by one", async () => {
  const Healthcheck = { Test: ["CMD", "ping"], Interval: 2e9, Timeout: 1e9, StartPeriod: 9e9 };
  expect(await fetchCheck({ Healthcheck }, { timeoutMs: 700, failuresMax: 5 })).toMatchObject({
    command: ["ping"],
    everyMs: 2_000,
    timeoutMs: 700,
    failuresMax: 5,
    startMs: 9_000,
  });
});

test.each([{}, { Healthcheck: { Test: ["NONE"] } }])(
  "an image with %j has no check",
  async (config) => {
    expect(await fetchCheck(config)).toBeNull();
  },
);
