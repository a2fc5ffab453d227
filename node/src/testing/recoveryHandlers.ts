/** Makes an in-memory restore a recovery. A real one needs a contract, signed checkpoints and files. */
import type { Command } from "../framework/commandTypes.ts";
import type { AdaptResult, RestoreOrigin } from "../stateMachine/backup/progress.ts";
import { type CompletedRecovery, completedRecoveryKey } from "../stateMachine/backup/recovery.ts";
import type { Handler, Handlers } from "../stateMachine/handlerTypes.ts";
import { toBytes } from "../store/bytes.ts";

type Recovery = NonNullable<RestoreOrigin["recovery"]>;

/** The services' hooks get the recovery, and a last hook records it. */
export function withRecoveryHooks(handlers: Handlers, recovery: Recovery | null): Handlers {
  if (recovery === null) return handlers;
  const entries = Object.entries(handlers).map(([name, each]) => [
    name,
    addToOrigin(each, recovery),
  ]);
  return { ...Object.fromEntries(entries), "service/@recovery": createRecorder(recovery) };
}

function addToOrigin(handler: Handler, recovery: Recovery): Handler {
  return (transaction, text, stage) => {
    const [kind, input] = JSON.parse(text) as Command;
    if (kind !== "restored") return handler(transaction, text, stage);
    const command = [kind, { ...input, origin: { ...input.origin, recovery } }];
    return handler(transaction, JSON.stringify(command), stage);
  };
}

function createRecorder({ number }: Recovery): Handler {
  return ({ position: { index, timeMs }, put }) => {
    const record: CompletedRecovery = { number, stateHash: "0x", index, timeMs };
    put("system", completedRecoveryKey, toBytes(JSON.stringify(record)));
    return { kind: "applied", result: `200${JSON.stringify({ notes: [] } satisfies AdaptResult)}` };
  };
}
