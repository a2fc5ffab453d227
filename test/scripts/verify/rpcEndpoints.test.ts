/** `verify`, `connect` and `logs` never rely on one remote endpoint. */
import { expect, test, vi } from "vitest";
import { main as connect } from "../../../scripts/connect/main.ts";
import { type Deployment, readDeployment } from "../../../scripts/deploymentState/deployment.ts";
import { readEnvironment } from "../../../scripts/deploymentState/files.ts";
import { main as logs } from "../../../scripts/logs/main.ts";
import { parseVerifyOptions } from "../../../scripts/verify/cli.ts";
import { main as verify } from "../../../scripts/verify/main.ts";
import { withRpcEndpoints } from "../../../scripts/verify/rpcEndpoints.ts";

vi.mock("../../../scripts/deploymentState/deployment.ts", { spy: true });
vi.mock("../../../scripts/deploymentState/files.ts", { spy: true });

const contract = `0x${"5f".repeat(20)}`;

function choose(line: string) {
  return withRpcEndpoints(parseVerifyOptions(line.split(" ")).options);
}

test.for([
  ["https://a.invalid", "a single provider"],
  ["https://a.invalid/1,https://a.invalid/2", "entry 2 has the same host as entry 1"],
  ["https://a.invalid,http://b.invalid", "entry 2 is plain http"],
] as const)("each command refuses --rpc %s", async ([urls, problem]) => {
  await expect(verify([contract, "--rpc", urls])).rejects.toThrow(problem);
  await expect(connect([contract, "--rpc", urls])).rejects.toThrow(problem);
  await expect(logs(["node1", "--rpc", urls])).rejects.toThrow(problem);
});

test.for([
  "http://127.0.0.1:1",
  "https://a.invalid,https://b.invalid",
  "http://a.invalid,http://b.invalid --rpc-plaintext",
])("--rpc %s is accepted", async (line) => {
  expect((await choose(`${contract} --rpc ${line}`)).rpc).toEqual(line.split(" ")[0]?.split(","));
});

test("without --rpc, only the deployment's own contract gets its endpoints and keys, under the same rules", async () => {
  const rpc = ["https://a.invalid/{key}", "https://b.invalid"];
  const deployment = { contract, members: { node1: null }, values: { RPC_URLS: rpc.join() } };
  vi.mocked(readDeployment).mockResolvedValue(deployment as unknown as Deployment);
  vi.mocked(readEnvironment).mockResolvedValue({ RPC_KEYS: "one" });
  expect(await choose(contract)).toMatchObject({ rpc, rpcKeys: ["one"] });
  expect((await choose(`0x${"60".repeat(20)}`)).rpc).toEqual([]);
  vi.mocked(readEnvironment).mockResolvedValue({});
  await expect(choose(contract)).rejects.toThrow("RPC_KEYS is not set");
  deployment.values.RPC_URLS = "https://b.invalid";
  await expect(choose(contract)).rejects.toThrow("a single provider");
});
