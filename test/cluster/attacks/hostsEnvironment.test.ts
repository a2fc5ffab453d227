/**
 * Anyone can write dstack's encrypted environment: its key is public, and the host passes it on. So a host starts its
 * member with `compose/dstack.yaml` unchanged, and with its own values for everything that this file reads from
 * there.
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import * as AbiFunction from "ox/AbiFunction";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { parse } from "yaml";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { increment } from "../../support/clients.ts";
import { startRpcProxy } from "../../support/rpcProxy.ts";
import { type Arena, startArena } from "./kit/arena.ts";
import { type Attacker, createBoot, encodeHello, greet, openEnclaveAt } from "./kit/attacker.ts";
import { getNodeName, startMachineWithOtherImage } from "./kit/machines.ts";

type Environment = Readonly<Record<string, string>>;

let arena: Arena;
beforeAll(async () => {
  arena = await startArena({ REATTEST_EVERY_MS: "2000" });
  await increment(arena.url(0));
});
afterAll(() => arena?.stop(), 60_000);

/** Filled in like compose does: the cluster sets the literals, and the host the rest. */
function resolveContainerEnvironment(cluster: Environment, host: Environment): Environment {
  const text = readFileSync(new URL("../../../compose/dstack.yaml", import.meta.url), "utf8");
  const environment = parse(text).services.node.environment as Environment;
  const filled = Object.entries(environment).map(([name, value]) => {
    const [, variable] = /^\$\{(\w+)/.exec(value) ?? [];
    return [name, variable === undefined ? (cluster[name] ?? value) : (host[variable] ?? "")];
  });
  return Object.fromEntries(filled);
}

/** Shows the real chain, except that any image is on the list. */
async function startLyingEndpoint(): Promise<string> {
  const listed = AbiFunction.getSelector(
    AbiFunction.fromAbi(membershipAbi, "allowedComposeHashes"),
  );
  const proxy = await startRpcProxy(arena.cluster.rpcUrl);
  onTestFinished(() => proxy.stop());
  proxy.tamper(async ({ params }, answer) => {
    const text = await answer();
    const yes = `0x${"1".padStart(64, "0")}`;
    return JSON.stringify(params).includes(`"${listed}`)
      ? JSON.stringify({ ...JSON.parse(text), result: yes })
      : text;
  });
  return proxy.url;
}

/** Whether the member answers that boot. It closes the channel to a boot that it refuses. */
async function admits(position: number, { identity, proof }: Attacker): Promise<boolean> {
  const connection = greet(arena.peerPort(position), identity, encodeHello(arena.of, proof));
  await Promise.race([connection.closed, once(connection.socket, "data")]);
  return connection.heard() > 0;
}

test("a host cannot control its member's view of the contract", {
  timeout: 240_000,
}, async () => {
  const [member, other] = await arena.followers();
  const image = await startMachineWithOtherImage(arena, [getNodeName(arena, other)]);
  const enclave = await openEnclaveAt(image.sockets[0] ?? "");
  const stranger = () => createBoot(enclave, { of: arena.of, rpcUrl: arena.cluster.rpcUrl });
  expect(await admits(member, await stranger())).toBe(false);

  const { env } = arena.commandOf(member);
  // The members here use plain HTTP, and wallets to which the launcher minted tokens.
  const plain = { TLS: "off", WALLET_SECRET: "" };
  const cluster = { ...env, ...plain, RPC_URLS: `${arena.cluster.rpcUrl}/?key={key}` };
  const host = {
    ...env,
    RPC_URLS: await startLyingEndpoint(),
    RPC_QUORUM: "1",
    RPC_KEYS: "hosts-own",
  };
  await arena.cluster.kill(member, "SIGKILL");
  arena.override(member, resolveContainerEnvironment(cluster, host));
  await arena.cluster.restart(member);
  await arena.cluster.waitUntilServing(60_000);
  // The others correctly accept it: a genuine boot of an allowed image, on a genuine machine.
  expect(await admits(member, await stranger())).toBe(false);
});
