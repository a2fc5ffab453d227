/** Keeps a command that trusts the simulator's quotes away from real chains and servers. */
import { isLoopback } from "../../../node/src/config/rpcUrls.ts";
import { splitList } from "../../../node/src/lib/list.ts";
import { listRpcUrls } from "../../clusterAccess/addresses.ts";
import type { RunningRehearsal } from "./running.ts";

/**
 * @param args after `splitOption`
 * @returns the problem, as a clause that follows "a rehearsal,"; null if all URLs stay in the rehearsal
 */
export function findForeignUrl(
  { rpc, basePort }: Pick<RunningRehearsal, "rpc" | "basePort">,
  args: readonly string[],
): string | null {
  const providers = listRpcUrls({ basePort, production: true }, "clients");
  const chains = [
    ...listValues(args, "--rpc"),
    ...args.flatMap((arg) => /^RPC_URLS=(.*)/s.exec(arg)?.[1] ?? []),
  ].flatMap(splitList);
  // Another port on this machine may be a tunnel to a real chain.
  if (chains.some((url) => ![rpc, ...providers].includes(URL.parse(url)?.origin ?? "")))
    return `which has its own chain: expected ${rpc}, or its providers ${providers.join()}, in --rpc and RPC_URLS`;
  const remote = args
    // Members only compare these origins, and never call them.
    .filter((arg) => !arg.startsWith("SITES="))
    .flatMap((arg) => arg.split(/[,;|](?=\W?https?:)/i))
    .flatMap((arg) => arg.match(/(?:^https?:|(?:https?|postgres(?:ql)?):\/\/)[^,\s]+/gi) ?? [])
    .flatMap((text) => URL.parse(text) ?? [])
    .find(({ href, hostname }) => !isLoopback(href) && !hostname.endsWith(".localhost"));
  if (remote === undefined) return null;
  return `which does not contact ${remote.hostname}: expected a server on this machine`;
}

/** Turns `--name=value` into two arguments. */
export function splitOption(arg: string): readonly string[] {
  return /^(--[a-z-]+)=(.*)$/s.exec(arg)?.slice(1) ?? [arg];
}

export function listValues(args: readonly string[], option: string): readonly string[] {
  return args.filter((_, at) => args[at - 1] === option);
}
