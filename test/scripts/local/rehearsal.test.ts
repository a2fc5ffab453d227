import { expect, test } from "vitest";
import { parseDeployOptions } from "../../../scripts/deploy/cli.ts";
import { createNodeContainer } from "../../../scripts/local/rehearsal/container.ts";
import { findOptionWithoutMachines } from "../../../scripts/local/rehearsal/options.ts";

test("a simulated container gets the file's values, and only the host's variables that the file allows", () => {
  const environment = {
    ENDPOINT: `\${ENDPOINT:-https://{instanceId}}`,
    LOG_LEVEL: `\${LOG_LEVEL:-info}`,
    TOKEN_ID: `\${TOKEN_ID:-}`,
    COLD_START: "all",
    PCCS_URL: "a$$b",
  };
  const appCompose = JSON.stringify({
    docker_compose_file: JSON.stringify({
      services: { "a-1f": {}, "node-1f": { image: "a/b", environment } },
    }),
    allowed_envs: ["ENDPOINT", "LOG_LEVEL"],
  });
  const host = { ENDPOINT: "", LOG_LEVEL: "debug", TOKEN_ID: "7", COLD_START: "majority" };
  expect(createNodeContainer(appCompose, host)).toEqual({
    service: "node-1f",
    image: "a/b",
    environment: {
      ENDPOINT: "https://{instanceId}",
      LOG_LEVEL: "debug",
      TOKEN_ID: "",
      COLD_START: "all",
      PCCS_URL: "a$b",
    },
  });
});

test.each<readonly [args: readonly string[], option: string | null]>([
  [["--members", "5", "--job-book"], null],
  [["--no-machines"], "--no-machines"],
  [["--dry-run"], "--dry-run"],
  [["--owner", `0x${"5f".repeat(20)}`], "--owner"],
  [["--member", `node1=0x${"5f".repeat(20)}`], "--member"],
  [["--members", "64"], "--members above 21"],
])("a rehearsal with %j is kept from starting machines by %s", (args, option) => {
  expect(findOptionWithoutMachines(parseDeployOptions(["--rehearse", ...args]))).toBe(option);
});
