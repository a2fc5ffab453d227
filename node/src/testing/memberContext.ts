/** The context of a service's daemons at a member of an in-memory cluster. */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { signText } from "../chain/signed/signatures.ts";
import { readChanges } from "../framework/changes.ts";
import { memberWord } from "../framework/memberWord.ts";
import { bindReadOnlyTables } from "../framework/readOnlyTables.ts";
import { readRecovery } from "../framework/recovery.ts";
import type { At, Cluster, Fields, Report, Service } from "../framework/service.ts";
import type { Wallet } from "../runtime/attestation.ts";
import { bindSecrets } from "../runtime/hosting/serviceSecrets.ts";
import { newestVersion } from "../stateMachine/clusterVersion.ts";
import { endpoint, type Leader, secrets } from "./leader.ts";

/** Functions, because a restore replaces all three. */
export type Surroundings = {
  leader(): Leader;
  cluster(): Cluster;
  wallets(): readonly Wallet[];
  report<Input>(report: Report<Input>, input: Input, by: readonly string[]): void;
};

export function createMemberContext<Tables extends Fields>(
  surroundings: Surroundings,
  definition: Service<Tables>,
  member: string,
  rpc: At<Tables>["rpc"],
): At<Tables> {
  const { leader, cluster, wallets, report } = surroundings;
  return {
    member,
    endpoint,
    rpc,
    chain: { ...cluster(), confirmations: 1 },
    signal: new AbortController().signal,
    isAbandoned: () => !cluster().members.includes(member),
    awaitsRestore: () => false,
    recovery: () => readRecovery(leader().localStore().lookup),
    clusterVersion: () => newestVersion,
    now: () => leader().clock.nowMs,
    hasPassed: (timeMs) => timeMs <= leader().clock.nowMs,
    members: () => cluster().members,
    folder: join(tmpdir(), `dstack-cluster-${process.pid}`, member, definition.name),
    async ask(target, request) {
      const { run } = definition.answering;
      if (run === null)
        throw new Error(`${definition.name} has no handler for requests from other members`);
      return run(request, createMemberContext(surroundings, definition, target, rpc));
    },
    read(reader) {
      const { store, at: moment } = leader().localStore();
      return reader(bindReadOnlyTables(definition, store, moment) as never);
    },
    changes: (since) => readChanges(definition, leader().localStore(), since) as never,
    addresses: () => [],
    streams: () => null,
    catchUp: async () => undefined,
    ...bindSecrets(secrets, definition.name, (run) => run()),
    sign: (text) => signText(requireWallet(wallets(), member), memberWord(definition.name, text)),
    quote: () => rejectUnsupported("there is no guest agent in memory"),
    serve: () => rejectUnsupported("there is no HTTP in memory"),
    serveAs: () => rejectUnsupported("there is no HTTP in memory"),
    proveRow: () => rejectUnsupported("there are no signed proofs in memory"),
    prove: () => rejectUnsupported("there are no signed proofs in memory"),
    report: async (declared, input) => report(declared, input, [member]),
    warn: () => undefined,
    dependsOn: () => () => undefined,
  };
}

function requireWallet(wallets: readonly Wallet[], member: string): Wallet {
  const wallet = wallets.find(({ address }) => address === member);
  if (wallet !== undefined) return wallet;
  const members = wallets.map(({ address }) => address).join(", ");
  throw new Error(`${member} is not a member: expected one of ${members}`);
}

async function rejectUnsupported(message: string): Promise<never> {
  throw new Error(message);
}
