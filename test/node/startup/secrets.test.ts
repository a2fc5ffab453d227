import { pino } from "pino";
import { expect, onTestFinished, test } from "vitest";
import type { ClusterChain } from "../../../node/src/chain/chain.ts";
import type { NodeContext } from "../../../node/src/startup/nodeContext.ts";
import { openSecrets } from "../../../node/src/startup/secrets.ts";
import { completedRecoveryKey } from "../../../node/src/stateMachine/backup/recovery.ts";
import { openEnclave } from "../../../node/src/tee/own/enclave.ts";
import { startSimulator } from "../../support/simulator.ts";

test("a node waits for a silent member's former secrets, unless its store was recovered under the present root", async () => {
  const simulator = await startSimulator({ instances: 1 });
  onTestFinished(simulator.stop);
  const stopped = new AbortController();
  onTestFinished(() => stopped.abort());
  const log = pino({ level: "silent" });
  const enclave = await openEnclave({ endpoint: simulator.sockets[0], log });
  const other = `0x${"77".repeat(20)}`;
  const store = new Map<string, string>();
  const lookup = (key: string) => store.get(key) ?? null;
  const member = {
    runner: {
      replica: () => ({ peers: new Map(), view: { roster: { members: [{ id: other }] } } }),
    },
    replicated: { read: (query: (...args: unknown[]) => unknown) => query(null, null, lookup) },
  };
  const context = {
    config: {},
    files: {},
    log,
    nodeState: { member },
    onWaiting: () => undefined,
    signal: stopped.signal,
  } as unknown as NodeContext;
  const { shared } = await openSecrets(context, enclave, {} as ClusterChain, null, {
    appId: enclave.appId,
    kmsRoot: enclave.kmsRoot,
    laterKmsRoots: [],
    kmsGeneration: 1,
    composeHashAllowed: true,
    deviceAllowed: true,
    osImageAllowed: true,
    osImagesRestricted: false,
    tcbUpToDateRequired: false,
  });

  await expect(shared.former("a")).rejects.toThrow("some members have not responded");
  store.set(completedRecoveryKey, JSON.stringify({ keySource: other }));
  await expect(shared.former("a")).rejects.toThrow("some members have not responded");
  store.set(completedRecoveryKey, JSON.stringify({ keySource: enclave.kmsRoot }));
  expect(await shared.former("a")).toEqual([]);
});
