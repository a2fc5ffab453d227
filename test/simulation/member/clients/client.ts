/** The clients' connections to the members. The oracle sees every call and its outcome. */
import type { Call } from "../../../../node/src/http/etcd/context.ts";
import type { Cluster } from "../cluster/cluster.ts";
import type { Machine } from "../cluster/machine.ts";
import type { Outcome, Request, Result } from "../model/api.ts";
import { type CallStart, checkUnavailable, recordCallStart } from "../oracle/fileChecks.ts";
import type { Oracle } from "../oracle/oracle.ts";
import { outside, post, random } from "../system/scheduler.ts";
import { handle } from "./handlers.ts";

export type Clients = {
  readonly cluster: Cluster;
  readonly oracle: Oracle;
  /** The newest revision that any client has heard of. */
  revision: number;
  /** Workloads end once this is set. */
  isOver: boolean;
  onRestart(machine: Machine): void;
};

export type Connection = {
  /** Runs a task in the member's process, after those that were sent before. */
  send(task: (call: Call) => void): void;
  /** Called in the member's process: runs a task at the client, unless the connection has ended. */
  reply(task: () => void): void;
  close(): void;
};

const deadlineMs = 2_500;

/** @param onEnd called once, when the connection is closed or the member's process ends */
export function connect(
  { running }: Machine,
  caller: string | null,
  onEnd: () => void,
): Connection {
  const delayMs = 0.1 + 2 * random().float();
  const controller = new AbortController();
  let isOpen = true;

  function send(task: (call: Call) => void): void {
    if (running === null) return;
    post(running.process, delayMs, () => {
      const service = running.node?.service;
      if (service !== undefined) task({ service, caller, address: "", signal: controller.signal });
    });
  }

  function close(): void {
    if (!isOpen) return;
    isOpen = false;
    running?.onEnd.delete(close);
    send(() => controller.abort(connectionClosed));
    onEnd();
  }

  if (running === null) post(outside, 10, close);
  else running.onEnd.add(close);
  return { send, reply: (task) => post(outside, delayMs, () => isOpen && task()), close };
}

const connectionClosed = new Error("the client has closed its connection");

export function pickMachine({ cluster }: Pick<Clients, "cluster">): Machine {
  return random().pick(cluster.machines);
}

export function call(clients: Clients, request: Request, machine = pickMachine(clients)) {
  const { oracle } = clients;
  const begun = oracle.begin(machine.site, request);
  const start = recordCallStart(clients.cluster);
  return new Promise<Outcome>((resolve) => {
    let outcome: Outcome = { unknown: "no response" };
    const connection = connect(machine, String(begun.number), () => {
      oracle.end(begun, outcome);
      checkIfUnavailable(clients, outcome, start);
      if (isResult(outcome)) clients.revision = Math.max(clients.revision, outcome.revision);
      resolve(outcome);
    });
    connection.send(async (atMember) => {
      const response = await handle(atMember, request);
      connection.reply(() => {
        outcome = response;
        connection.close();
      });
    });
    post(outside, deadlineMs, connection.close);
  });
}

export function checkIfUnavailable({ cluster }: Clients, outcome: Outcome, start: CallStart): void {
  const found = "declined" in outcome && /value written at revision (\d+)/.exec(outcome.declined);
  if (found) checkUnavailable(cluster, Number(found[1]), start);
}

export function isResult(outcome: Outcome): outcome is Result {
  return "revision" in outcome;
}
