import { expect, test } from "vitest";
import { findUnmeasuredVariables } from "../../../node/src/config/measuredVariables.ts";

const own = { MEASURED_SERVICE: "node-1", COLD_START: "all", PCCS_URL: "a$b", HTTP_PORT: "8080" };
const environment = { ...own, PCCS_URL: "a$$b", RPC_QUORUM: "", TOKEN_ID: `\${TOKEN_ID:-}` };
const file = JSON.stringify({
  services: {
    "list-1": { environment: ["A=b"] },
    "other-1": { environment: { MEASURED_SERVICE: "node-0" } },
    "node-1": { environment },
  },
});

test.each<readonly [change: Readonly<Record<string, string>>, differing: readonly string[]]>([
  [{}, []],
  [{ TOKEN_ID: "7", PATH: "/bin" }, []],
  [{ MEASURED_SERVICE: "node-0" }, ["MEASURED_SERVICE"]],
  [{ MEASURED_SERVICE: "" }, ["MEASURED_SERVICE"]],
  [{ COLD_START: "majority", RPC_QUORUM: "1" }, ["COLD_START", "RPC_QUORUM"]],
  [{ DURABILITY: "none" }, ["DURABILITY"]],
  [{ HTTP_PORT: "1", ATTESTATION_ROOT: "a.pem" }, ["HTTP_PORT", "ATTESTATION_ROOT"]],
  [{ DSTACK_SIMULATOR_ENDPOINT: "a.sock", HTTP_PORT: "1", COLD_START: "" }, ["COLD_START"]],
])("an environment with %j differs from the measured file in %j", (change, differing) => {
  expect(findUnmeasuredVariables(file, { ...own, ...change })).toEqual(differing);
});

test.each(["", "services:\n  node: {}\n", "{}"])(
  "a file that names no measured service, %j, is refused only by a container of a file that did",
  (other) => {
    expect(findUnmeasuredVariables(other, own)).toEqual(["MEASURED_SERVICE"]);
    expect(findUnmeasuredVariables(other, { COLD_START: "all" })).toEqual([]);
  },
);
