/** An attacker who controls another instance of the app has the app's key, and all keys whose path is known. */
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { getWalletDerivation, proveKey } from "../../../node/src/tee/keyProof.ts";
import { createGuestAgent } from "../../../node/src/tee/own/agent.ts";
import { createWallet } from "../../../node/src/tee/own/wallet.ts";
import { run } from "../../../scripts/lib/child.ts";
import { isHealthy } from "../../../scripts/local/node.ts";
import { getJson } from "../../support/clients.ts";
import { freePort } from "../../support/processes.ts";
import type { Arena } from "./kit/arena.ts";
import { expectRejected, openEnclaveAt } from "./kit/attacker.ts";
import { sameAppArgs, startMachine } from "./kit/machines.ts";
import { patience } from "./kit/patience.ts";

/** A node as in a dstack CVM: only the node itself can derive its wallet. */
async function ownWalletNode(arena: Arena) {
  const { sockets, instanceIds } = await startMachine({
    names: ["node8"],
    args: sameAppArgs(arena),
  });
  const [http, peer] = [await freePort(), await freePort()];
  const url = `http://127.0.0.1:${http}`;
  const { logDir, log } = arena.cluster.layout;
  const command = arena.commandOf(0);
  const env = {
    ...command.env,
    HTTP_PORT: `${http}`,
    PEER_PORT: `${peer}`,
    DATA_DIR: join(logDir, "own"),
    ENDPOINT: url,
    PEER_ENDPOINT: `127.0.0.1:${peer}`,
    DSTACK_SIMULATOR_ENDPOINT: sockets[0] ?? "",
    WALLET_SECRET: join(logDir, "own-wallet"),
  };
  const start = () => run({ ...command, env, logFile: log("own") });
  type NodeStatus = { readonly waitingFor?: string; readonly node: { readonly wallet: string } };
  const status = () => getJson<NodeStatus>(`${url}/status`).catch(() => null);
  return { url, start, status, instanceId: instanceIds[0] ?? "" };
}

export async function anotherInstance(arena: Arena): Promise<void> {
  const { chain } = arena;
  const member = await ownWalletNode(arena);
  let node = await member.start();
  onTestFinished(() => node.signal("SIGKILL"));
  const waitingFor = async () => (await member.status())?.waitingFor ?? "";
  await expect.poll(waitingFor, patience).toMatch(/^a membership token for wallet 0x/);
  const [wallet = ""] = /0x[0-9a-f]{40}/.exec(await waitingFor()) ?? [];
  await chain.mint(wallet);
  await expect.poll(() => isHealthy(member.url), patience).toBe(true);

  // Without ether, it cannot send a transaction to come back.
  await chain.ask("anvil_setBalance", wallet, "0x0");
  const nonce = await chain.ask<string>("eth_getTransactionCount", wallet, "latest");
  node.signal("SIGKILL");
  await node.exited;
  node = await member.start();
  await expect.poll(() => isHealthy(member.url), patience).toBe(true);
  expect((await member.status())?.node.wallet).toBe(wallet);
  expect(await chain.ask("eth_getTransactionCount", wallet, "latest")).toBe(nonce);

  const agent = arena.agentOf(0);
  const { path, purpose } = getWalletDerivation(member.instanceId, null);
  const keyResponse = await createGuestAgent(agent).key(path, purpose);
  const { proof: keyProof } = proveKey(keyResponse, purpose, arena.cluster.deployment.appId);
  const stolen = {
    ...(await openEnclaveAt(agent)),
    wallet: createWallet(keyResponse.key),
    keyProof,
  };
  const witness = await arena.witness(1);
  await expectRejected(arena.greet(1, await arena.bootOf(stolen)));
  // Checks the counter, because the number of log lines is limited, and others may just have been refused for the
  // same reason.
  const countRejections = () => witness.counted("peer_rejected_total", 'reason="not-a-member"');
  await expect.poll(countRejections, patience).toBeGreaterThan(0);
  const impersonator = { ...stolen, wallet: { ...stolen.wallet, address: wallet as never } };
  await expectRejected(arena.greet(1, await arena.bootOf(impersonator)));
  await witness.rejected({ reason: "proof", check: "quote.walletMismatch" });

  await chain.ask("anvil_setBalance", wallet, "0x8ac7230489e80000");
  await chain.leave(wallet);
  const count = async () => (await chain.reader.membership()).members.length;
  await expect.poll(count, patience).toBe(3);
  await arena.cluster.waitUntilServing(60_000);
  await arena.recovers();
}
