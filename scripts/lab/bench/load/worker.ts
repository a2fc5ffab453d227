/**
 * The process of a load generator, so that loads, probes and the measuring program do not delay each other. It runs the
 * tasks that its parent sends, and ends with its parent.
 */
import { describeError } from "../../../lib/failure.ts";
import { type ClosedLoopOptions, runClosedLoop } from "./closedLoop.ts";
import { runEtcdLoad } from "./etcd/load.ts";
import type { EtcdLoadOptions } from "./etcd/workloads.ts";
import { type OpenLoopOptions, runOpenLoop } from "./openLoop.ts";
import { type ProbeOptions, runProbe } from "./probe.ts";
import { type ClientsBySystem, type RoundOptions, runRound } from "./rounds.ts";

export type LoadTask =
  | { readonly kind: "closed-loop"; readonly order: ClosedLoopOptions }
  | { readonly kind: "etcd-load"; readonly order: EtcdLoadOptions }
  | { readonly kind: "open-loop"; readonly order: OpenLoopOptions }
  | { readonly kind: "probe"; readonly order: ProbeOptions }
  | { readonly kind: "round"; readonly order: RoundOptions };

const opened: ClientsBySystem = new Map();

process.on("disconnect", () => process.exit(0));
process.on("message", (task: LoadTask) => {
  runTask(task).then(
    (result) => process.send?.({ result }),
    (error: unknown) => process.send?.({ error: describeError(error) }),
  );
});

async function runTask({ kind, order }: LoadTask): Promise<unknown> {
  switch (kind) {
    case "closed-loop":
      return runClosedLoop(order);
    case "etcd-load":
      return runEtcdLoad(order);
    case "open-loop":
      return runOpenLoop(order);
    case "probe":
      return runProbe(order);
    case "round":
      return runRound(opened, order);
    default:
      return kind satisfies never;
  }
}
