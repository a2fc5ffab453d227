/** A cluster without consensus, with two apps, a private service and a public one. */
import { expect } from "vitest";
import { readResult, toCallCommand, toRequest } from "../../../../node/src/framework/command.ts";
import { CallError } from "../../../../node/src/runtime/calls/calls.ts";
import { permitHolder } from "../../../../node/src/stateMachine/etcd/reservedNames.ts";
import { reportShares } from "../../../../node/src/stateMachine/owners/report.ts";
import type { Request } from "../../../../node/src/stateMachine/request.ts";
import { type BackupClusterOptions, createBackupCluster } from "../../../support/backupCluster.ts";
import { app, otherApp, owner as root } from "../../../support/privateState.ts";
import { deadHook } from "../../../support/services/deadHook.ts";
import { pinVault } from "../../../support/services/pinVault.ts";

export const quotaBytes = 262_144;
export const filler = "x".repeat(1_000);

type CallOptions = Partial<Pick<Request, "caller" | "idempotencyKey">> & { name?: string };
export type Tenants = ReturnType<typeof createTenants>;

export function toCall(
  route: string,
  body?: unknown,
  { name = "ada", ...origin }: CallOptions = {},
) {
  const command = toCallCommand(route, { params: { name }, query: null, body });
  const service = route.includes("/pins/") ? pinVault : deadHook;
  return toRequest(service, command, { caller: null, idempotencyKey: null, ...origin });
}

export function createTenants(more: BackupClusterOptions = {}) {
  const permits: string[] = [];
  const roles = { [root]: ["root"], [app]: ["private"], [otherApp]: ["private"] };
  const options = {
    quotaBytes,
    services: [pinVault, deadHook],
    contractRoles: (name: string) => (name === permitHolder ? permits : (roles[name] ?? [])),
    ...more,
  };
  const cluster = createBackupCluster(options);
  const report = () => reportShares({ store: cluster.leader.store(), quota: options });

  /** Throws an error with the reason for a refusal. */
  function execute(request: Request): string {
    try {
      return cluster.commit(request).result;
    } catch (error) {
      throw error instanceof CallError ? new Error(JSON.stringify(error.fault)) : error;
    }
  }

  return {
    ...cluster,
    options,
    permits,
    report,
    execute,
    usedBytes: (owner: string) => report().find((each) => each.owner === owner)?.usedBytes ?? 0,
    call: (...args: Parameters<typeof toCall>) => readResult(execute(toCall(...args))),
    asRoot: (service: string, command: unknown) =>
      execute({ caller: root, idempotencyKey: null, service, command: JSON.stringify(command) }),
    setShare: (owner: string, limit: number | null) =>
      cluster.connect().call("/@cluster/shares", { method: "PUT", body: { owner, limit } }),
    drop: (owner: string, scope: string) =>
      cluster.connect().call("/@cluster/shares/drop", { body: { owner, scope } }),
  };
}

/** Only the committed entries survive. */
export function restart({ options, log }: Tenants, changes: BackupClusterOptions = {}): Tenants {
  return createTenants({ ...options, ...changes, log });
}

/** @returns the message with which a write was finally refused */
export async function fill(write: (nth: number) => unknown): Promise<string> {
  for (let nth = 1; nth < 5_000; nth += 1) {
    try {
      await write(nth);
    } catch (error) {
      return (error as Error).message;
    }
  }
  return expect.fail("expected a write to be refused");
}
