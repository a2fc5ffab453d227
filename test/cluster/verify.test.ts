/** A real cluster, checked from outside. The third member is reached through a proxy that can lie. */

import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test, vi } from "vitest";
import { attestationRoot, guestSocket } from "../../scripts/clusterAccess/layout.ts";
import { findBasePort, getPccsPort } from "../../scripts/clusterAccess/ports.ts";
import { readRecord } from "../../scripts/clusterAccess/record.ts";
import { type ResponseOverride, startNodeProxy } from "../scripts/verify/nodeProxy.ts";
import { type Document, type Finding, type Member, run } from "../scripts/verify/run.ts";
import { call } from "../simulator/support.ts";
import { increment } from "../support/clients.ts";
import { useCluster } from "../support/cluster.ts";
import { runCli } from "../support/commandLine.ts";
import { startRpcProxy } from "../support/rpcProxy.ts";
import { startSimulator } from "../support/simulator.ts";

const basePort = await findBasePort(3);
const url = (position: number): string => cluster.nodes[position]?.url ?? "";
const third = `http://127.0.0.1:${basePort + 2}`;
const proxy = await startNodeProxy(third);
afterAll(() => proxy.stop());
/** Overrides the launcher's environment, by node. */
let overrides: Readonly<Record<number, Readonly<Record<string, string>>>> = {
  3: { ENDPOINT: proxy.url },
};
const cluster = useCluster({
  basePort,
  nodeEnvironment: { CHECKPOINT_MS: "500" },
  adaptNode: (number, command) => ({ ...command, env: { ...command.env, ...overrides[number] } }),
});
let dataDir: string;

beforeAll(async () => {
  dataDir = cluster.layout.dataDir;
  await increment(url(0));
});

afterEach(() => {
  proxy.lie(null);
  proxy.cut(false);
});

/** Verifies the local cluster, starting from its node1 or another target. */
async function verify(...args: readonly string[]): Promise<Document> {
  const { code, output, complaint } = await run(
    ...["--data-dir", dataDir, "--root", "dev", "--json", ...args],
  );
  expect(complaint).toBe("");
  const document = JSON.parse(output) as Document;
  expect(code).toBe(document.verified ? 0 : 1);
  return document;
}

const memberAt = ({ members }: Document, endpoint: string): Member =>
  members.find((member) => member.endpoint === endpoint) ?? expect.unreachable();
const listFailures = ({ findings }: Member): readonly string[] =>
  findings.filter(({ result }) => result === "failed").map(({ check }) => check);
const getFinding = ({ findings }: Member, name: string): Finding =>
  findings.find(({ check }) => check === name) ?? expect.unreachable(`no check ${name}`);

const readClock = performance.now.bind(performance);
let skippedMs = 0;
vi.spyOn(performance, "now").mockImplementation(() => readClock() + skippedMs);

/** For a lie that `verify` retries until its timeout, because it looks like a lag. Each round skips a third of that time. */
function lieInEachRound(override: ResponseOverride): void {
  proxy.lie((path, forward) => {
    if (path.startsWith("/attestation")) skippedMs += 3_300;
    return override(path, forward);
  });
}

/** The failed checks of the third member. The others must pass. */
async function failuresAtProxy(): Promise<readonly string[]> {
  const document = await verify(url(0));
  expect(document.verified).toBe(false);
  for (const position of [0, 1]) {
    expect(listFailures(memberAt(document, url(position)))).toEqual([]);
  }
  return listFailures(memberAt(document, proxy.url));
}

test("every member passes every check, under the root that the caller trusts", async () => {
  const document = await verify(url(0));
  expect(document.verified).toBe(true);
  expect(document.contract).toMatchObject({ pinned: true, address: contract() });
  for (const { findings } of document.members) {
    const others = findings.filter(({ result }) => result !== "ok");
    expect(others).toMatchObject([{ check: "TLS key", result: "skipped" }]);
  }
  expect(document.commonCheckpoint?.index).toBeGreaterThan(0);
  const groups = new Set(document.members.flatMap(({ findings }) => findings.map((f) => f.group)));
  expect([...groups]).toEqual(
    expect.arrayContaining([
      ...["chain of trust", "measurements", "freshness", "channel", "roster", "same log root"],
    ]),
  );
});

const contract = () => cluster.deployment.contract.toLowerCase();

test("the command prints one line per member, and exits with 0", async () => {
  const { stdout: output } = await runCli([
    "verify",
    contract(),
    "--data-dir",
    dataDir,
    "--root",
    "dev",
  ]);
  expect(output).toMatch(/^root +"Simulated SGX Root CA": not Intel's, /m);
  expect(output.match(/^node\d(, leader)?: 0x[0-9a-f]{40} at http:.*: ok$/gm)).toHaveLength(3);
  expect(output).toMatch(/^warning: simulator: /m);
  expect(output).toMatch(
    /\nholders +0x\w{40} holds 3 of the 3 members, which is a quorum\.\nroot /,
  );
  expect(output).toMatch(/\nVerified: all 3 members pass\.\n$/);
});

test("simulated quotes fail against Intel's root certificate, the default, and the output names the root that they chain to", async () => {
  const { code, output } = await run(url(0), "--data-dir", dataDir);
  expect(code).toBe(1);
  expect(output.match(/^ {2}chain of trust +FAIL +expected a quote that "Intel/gm)).toHaveLength(3);
  expect(output).toMatch(/Quotes lead to the root "Simulated SGX Root CA"\. .* --root dev/);
  expect(output).toMatch(/\nNOT verified: 0 of 3 members pass; /);
});

test("verify without a data directory needs a chain and a root file, and reports an unpinned contract", async () => {
  const record = readRecord(cluster.layout.record);
  const root = attestationRoot(record?.socketDir ?? "");
  const elsewhere = ["--data-dir", join(dataDir, "none"), "--rpc", cluster.rpcUrl, "--root", root];
  const { code, output } = await run(url(1), ...elsewhere);
  expect(code).toBe(1);
  expect(output).toMatch(
    /^contract +0x[0-9a-f]{40} on chain 31337, as http:.* names it: not pinned/,
  );
  expect(output).toMatch(/\nNOT verified: all 3 members pass, for the contract that http:/);
  const pinned = await run(url(1), ...elsewhere, "--contract", contract(), "--json");
  expect(pinned.code).toBe(0);
  expect(JSON.parse(pinned.output)).toMatchObject({ contract: { pinned: true } });
  const wrong = await run(url(1), ...elsewhere, "--contract", `0x${"12".repeat(20)}`);
  expect(wrong).toMatchObject({ code: 1, output: "" });
  expect(wrong.complaint).toMatch(
    /is not the membership contract: there is no code at that address/,
  );
});

test("a node given by a URL that the contract does not list is also checked at that URL", async () => {
  const document = await verify(third);
  expect(document.verified).toBe(true);
  expect(document.given).toMatchObject({ endpoint: third, passes: true });
  expect(document.given?.wallet).toBe(memberAt(document, proxy.url).wallet);
});

test("a member that serves another member's attestation fails verification", async () => {
  proxy.lie(async (path, forward) => (path.startsWith("/attestation") ? forward(url(0)) : null));
  expect(await failuresAtProxy()).toEqual(
    expect.arrayContaining(["instance id", "wallet", "report data", "wallet signature"]),
  );
});

test("a member that replays an old attestation fails only the nonce check", async () => {
  let first: object | null = null;
  proxy.lie(async (path, forward) => {
    if (!path.startsWith("/attestation")) return null;
    first ??= await forward();
    return first;
  });
  await verify(url(0));
  expect(await failuresAtProxy()).toEqual(["nonce"]);
});

test("a member that forges its roster, its mandate or its leader fails verification", async () => {
  lieInEachRound(async (path, forward) => {
    const answer = await forward();
    if (path === "/members") {
      return (answer as { wallet: string }[]).map((row) => ({ ...row, wallet: contract() }));
    }
    return path === "/status" ? { ...answer, mandate: 99, leader: null } : null;
  });
  expect(await failuresAtProxy()).toEqual(["mandate", "leader", "members"]);
});

test("a member that shows no checkpoints, or other members' checkpoints as its own, fails verification", async () => {
  lieInEachRound(async (path, forward) =>
    path.startsWith("/attestation") ? { ...(await forward()), checkpoints: [] } : null,
  );
  expect(await failuresAtProxy()).toEqual(["log root"]);

  proxy.lie(async (path, forward) => {
    if (!path.startsWith("/attestation")) return null;
    const { checkpoints } = (await forward(url(0))) as { checkpoints: unknown };
    return { ...(await forward()), checkpoints };
  });
  expect(new Set(await failuresAtProxy())).toEqual(new Set(["log root", "checkpoint signature"]));
});

test("tampered collateral from one member is ignored in favour of the other members' collateral", async () => {
  proxy.lie(async (path, forward) => {
    if (!path.startsWith("/attestation")) return null;
    const answer = (await forward()) as { collateral: { tcbInfo: string } };
    const tcbInfo = answer.collateral.tcbInfo.replace("UpToDate", "OutOfDate");
    return { ...answer, collateral: { ...answer.collateral, tcbInfo } };
  });
  expect((await verify(url(0))).verified).toBe(true);
  const service = `http://127.0.0.1:${getPccsPort(basePort)}`;
  expect((await verify(url(0), "--pccs", service)).verified).toBe(true);
});

test("a member that is down fails verification, and --quorum tolerates one such member", async () => {
  proxy.cut(true);
  expect(await failuresAtProxy()).toEqual(["attestation"]);
  const { code, output } = await run(
    ...[url(0), "--data-dir", dataDir, "--root", "dev"],
    "--quorum",
  );
  expect(code).toBe(0);
  expect(output).toMatch(
    /\nVerified by a quorum of 2: 2 of 3 members pass; node3 does not respond\.$/,
  );
});

test("an error while checking one member fails only that member", async () => {
  const endpoint = await startRpcProxy(cluster.rpcUrl);
  // Like go-ethereum, which returns this error where others say that there is no such block.
  const error = { code: -32_602, message: "block number larger than int64" };
  const refusal = JSON.stringify({ jsonrpc: "2.0", id: 1, error });
  const far = "9223372036854775808";
  endpoint.tamper(async ({ params }, answer) =>
    params[0] === `0x${BigInt(far).toString(16)}` ? refusal : answer(),
  );
  proxy.lie(async (path, forward) =>
    path.startsWith("/attestation") ? { ...(await forward()), blockNumber: far } : null,
  );
  try {
    const rpc = ["--rpc", endpoint.url, "--contract", contract(), "--timeout", "5"];
    const document = await verify(url(0), ...rpc, "--quorum");
    expect(document.verified).toBe(true);
    // The error does not hide that the quote is for another block.
    expect(listFailures(memberAt(document, proxy.url))).toEqual([
      "report data",
      "wallet signature",
      "examination",
    ]);
  } finally {
    await endpoint.stop();
  }
});

test("the caller's compose hashes are checked in addition to the contract's", async () => {
  const document = await verify(url(0), "--compose-hash", "12".repeat(32));
  expect(document.members.map(listFailures)).toEqual(
    document.members.map(() => ["compose hash, by caller"]),
  );
  const { actual } = getFinding(memberAt(document, url(0)), "compose hash");
  expect((await verify(url(0), "--compose-hash", `0x${actual}`)).verified).toBe(true);
});

test("verify fails without a result if the RPC endpoints disagree", async () => {
  const liar = await startRpcProxy(cluster.rpcUrl);
  const honest = await startRpcProxy(cluster.rpcUrl);
  try {
    liar.tamper(async ({ method }, answer) =>
      method === "eth_chainId" ? '{"jsonrpc":"2.0","id":1,"result":"0x1"}' : answer(),
    );
    const all = [cluster.rpcUrl, liar.url, honest.url].flatMap((url) => ["--rpc", url]);
    const { code, output, complaint } = await run(contract(), ...all, "--timeout", "5");
    expect({ code, output }).toEqual({ code: 1, output: "" });
    expect(complaint).toMatch(/disputed: .* in the minority: rpc 2 \(\S+\)\. Every --rpc must/);
  } finally {
    await Promise.all([liar.stop(), honest.stop()]);
  }
});

test("a running member is verified after its host has updated the TDX module", async () => {
  const record = readRecord(cluster.layout.record);
  const socket = guestSocket(record?.socketDir ?? "", "node2");
  await call(socket, "/host/UpdateTdxModule", { tdx_svn: "060102" });
  const document = await verify(url(0));
  expect(document.verified).toBe(true);
  // Only quotes of version 5 have this check.
  expect(getFinding(memberAt(document, url(1)), "service TDs").result).toBe("ok");
});

test("a restarted member is verified by the log entry that names its new boot", async () => {
  await cluster.kill(1, "SIGKILL");
  await cluster.restart(1);
  await cluster.waitUntilServing(90_000);
  const proven = async () => {
    const document = await verify(url(0));
    return getFinding(memberAt(document, url(1)), "boot key").actual;
  };
  await expect
    .poll(proven, { timeout: 60_000 })
    .toMatch(/^named by entry \d+, whose receipt [23] members signed; 3 of 3 responding members/);
  expect((await verify(url(0))).verified).toBe(true);
});

test("a member that was started with another compose file fails at its measurements", async () => {
  const file = join(dataDir, "..", `compose-${process.pid}.json`);
  await writeFile(file, '{"manifest_version":2,"name":"another","runner":"docker-compose"}');
  const { appId } = cluster.deployment;
  const simulator = await startSimulator({
    args: [...["--instance", "node3", "--app-id", appId], ...["--app-compose", file]],
  });
  try {
    await cluster.kill(2, "SIGKILL");
    overrides = {
      3: { ENDPOINT: proxy.url, DSTACK_SIMULATOR_ENDPOINT: simulator.sockets[0] ?? "" },
    };
    await cluster.restart(2);
    const failures = async () => {
      const { findings } = memberAt(await verify(url(0)), proxy.url);
      return findings.filter(({ result }) => result === "failed");
    };
    const failure = expect.objectContaining({ check: "compose hash" });
    await expect.poll(failures, { timeout: 60_000 }).toContainEqual(failure);
    const member = memberAt(await verify(url(0)), proxy.url);
    expect(getFinding(member, "compose hash")).toMatchObject({
      expected: "one that the contract allows",
      actual: simulator.composeHash,
    });
    // The hardware and the wallet are genuine, but the image is not.
    expect(listFailures(member)).not.toContain("chain of trust");
    expect(listFailures(member)).not.toContain("derived key");
  } finally {
    await simulator.stop();
    await rm(file, { force: true });
  }
});
