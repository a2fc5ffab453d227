/**
 * A child process that runs one load or one probe, so that loads, probes and the measuring program do not delay each
 * other. It receives one `LoadTask` from its parent and sends back the result.
 */

import { printError } from "../../../lib/terminal.ts";
import { type ClosedLoopOptions, runClosedLoop } from "./closedLoop.ts";
import { runEtcdLoad } from "./etcd/load.ts";
import type { EtcdLoadOptions } from "./etcd/workloads.ts";
import { type OpenLoopOptions, runOpenLoop } from "./openLoop.ts";
import { type ProbeOptions, runProbe } from "./probe.ts";

export type LoadTask =
  | { readonly kind: "closed-loop"; readonly order: ClosedLoopOptions }
  | { readonly kind: "etcd-load"; readonly order: EtcdLoadOptions }
  | { readonly kind: "open-loop"; readonly order: OpenLoopOptions }
  | { readonly kind: "probe"; readonly order: ProbeOptions };

process.once("message", (order: LoadTask) => {
  runTask(order).then(
    (result) => process.send?.(result, undefined, undefined, () => process.exit(0)),
    (error: unknown) => {
      printError(String(error));
      process.exit(1);
    },
  );
});

function runTask({ kind, order }: LoadTask): Promise<unknown> {
  switch (kind) {
    case "closed-loop":
      return runClosedLoop(order);
    case "etcd-load":
      return runEtcdLoad(order);
    case "open-loop":
      return runOpenLoop(order);
    case "probe":
      return runProbe(order);
    default:
      return kind satisfies never;
  }
}
