import { join } from "node:path";
import { expect, test } from "vitest";
import { commands } from "../../../scripts/commands/table.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { serveHttp } from "../../support/servers.ts";

const members = ["--url", "--cluster"];
const chain = ["--rpc", "--contract"];
const local = ["--data-dir", "--compose"];
const all = [...members, ...chain, ...local];

/** Every command that talks to a running cluster. `move` has two clusters, and `join` and `leave` only processes. */
const expected: Readonly<Record<string, readonly string[]>> = {
  status: local,
  fault: local,
  verify: all,
  connect: all,
  admission: [...members, "--contract", ...local],
  login: all,
  receipt: [...chain, ...local],
  job: all,
  run: all,
  deployment: all,
  governance: all,
  work: all,
  adapter: all,
  store: [...members, ...local],
  doctor: local,
  workload: [...chain, ...local],
};

const [contract, otherContract] = [`0x${"11".repeat(20)}`, `0x${"22".repeat(20)}`];
const unreachable = "http://127.0.0.1:1";

async function run(name: string, ...args: readonly string[]) {
  const program = await commands.get(name)?.program();
  return program?.main([...args, "--data-dir", temporaryFolder()], commands);
}

/** A healthy member of `contract` that refuses everything else. */
async function startMember() {
  const paths: string[] = [];
  const url = await serveHttp(({ url = "" }, response) => {
    paths.push(url);
    const isServed = url === "/health" || url === "/status";
    response
      .writeHead(isServed ? 200 : 400)
      .end(JSON.stringify({ ok: true, chain: { id: 1, contract } }));
  });
  return { url, paths };
}

test.each(Object.entries(expected))(
  "%s accepts the options that select a cluster",
  async (name, flags) => {
    const command = (await commands.get(name)?.options())?.command();
    const options = command?.options.map(({ long = "" }) => long);
    expect(options?.filter((flag) => all.includes(flag))).toEqual(flags);
  },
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

test("job and deployment refuse a member of another contract", async () => {
  const { url } = await startMember();
  const options = ["--url", url, "--rpc", unreachable, "--contract", otherContract];
  const refusal = `${contract}, expected ${otherContract}`;
  await expect(run("deployment", "list", ...options)).rejects.toThrow(refusal);
  const key = join(temporaryFolder(), "creator.key");
  await expect(run("job", "show", "j1", "--key", key, ...options)).rejects.toThrow(refusal);
});

test("governance requires --rpc and --contract for a member that is not local", async () => {
  await expect(run("governance", "list", "--url", unreachable)).rejects.toThrow(
    /does not belong to a local cluster .*: expected --rpc and --contract$/,
  );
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
