import { expect, test } from "vitest";
import {
  all,
  chain,
  contract,
  expectClusterOptions,
  local,
  members,
  run,
  startMember,
  unreachable,
} from "./selectCluster.ts";

/** Every command that talks to a running cluster. `move` has two clusters, and `join` and `leave` only processes. */
const expected: Readonly<Record<string, readonly string[]>> = {
  status: local,
  fault: local,
  verify: all,
  connect: all,
  admission: [...members, "--contract", ...local],
  login: all,
  receipt: [...chain, ...local],
  store: [...members, ...local],
  doctor: local,
  workload: [...chain, ...local],
};

test.each(Object.entries(expected))(
  "%s accepts the options that select a cluster",
  expectClusterOptions,
);

test.each([
  ["login", "/login", ["--unlocked", contract, "--rpc", unreachable]],
  ["admission", "/admission", []],
])("%s calls the healthy member of --cluster, --url or its argument", async (name, path, args) => {
  const { url, paths } = await startMember();
  for (const naming of [["--cluster", `${unreachable},${url}`], ["--url", url], [url]]) {
    await expect(run(name, ...naming, ...args)).rejects.toThrow(`${url} responded with status 400`);
  }
  expect(paths.filter((each) => each === path)).toHaveLength(3);
});

test.each(["login", "admission", "verify", "connect"])(
  "%s refuses a URL argument together with --url",
  async (name) => {
    await expect(run(name, unreachable, "--url", unreachable)).rejects.toThrow(
      "already names the cluster",
    );
  },
);

test("verify takes its target from --url, --cluster or --contract", async () => {
  const { url } = await startMember();
  const missingRpcMessage = (target: string) => `expected --rpc URL, the chain of ${target}:`;
  await expect(run("verify", "--url", url)).rejects.toThrow(missingRpcMessage(url));
  await expect(run("verify", "--cluster", `${unreachable},${url}`)).rejects.toThrow(
    missingRpcMessage(url),
  );
  await expect(run("verify", "--contract", contract)).rejects.toThrow(missingRpcMessage(contract));
});

test.each([
  ["store", ["save", "-", "--token", "secret"]],
  ["login", ["--unlocked", contract]],
])("%s refuses --pin with a plain HTTP URL before it sends credentials", async (name, args) => {
  const { url, paths } = await startMember();
  const pin = `sha256//${Buffer.alloc(32).toString("base64")}`;
  await expect(run(name, ...args, "--url", url, "--pin", pin)).rejects.toThrow("does not use TLS");
  expect(paths.filter((path) => path !== "/health")).toEqual([]);
});
