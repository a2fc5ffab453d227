import { expect, test } from "vitest";
import {
  type Engine,
  EngineError,
} from "../../../../../node/src/services/deployments/member/engine.ts";
import { ensureImage } from "../../../../../node/src/services/deployments/member/image.ts";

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
