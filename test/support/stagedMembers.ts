/** Real data directories for the files of a restore, for the members of backupCluster.ts. */
import { onTestFinished } from "vitest";
import type { Log, Peers } from "../../node/src/runtime/ports.ts";
import { createFileClient, handleFileRequest } from "../../node/src/runtime/state/fileRequests.ts";
import { createStagedCopies } from "../../node/src/runtime/state/stagedCopies.ts";
import { createLookup } from "../../node/src/stateMachine/etcd/rights.ts";
import { internalPrefix } from "../../node/src/stateMachine/etcd/visibleKeys.ts";
import type { StateMachine } from "../../node/src/stateMachine/stateMachine.ts";
import { realDisk } from "../../node/src/storage/disk.ts";
import { openStoreDirectory } from "../../node/src/storage/storeFiles/storeFiles.ts";
import { createWriteRetrier } from "../../node/src/storage/writeRetrier.ts";
import { prefixInterval, toBytes } from "../../node/src/store/bytes.ts";
import { makeBoot } from "../node/consensus/support.ts";
import { temporaryFolder } from "./folders.ts";

const ignore = (): void => undefined;
const log: Log = { child: () => log, debug: ignore, info: ignore, warn: ignore, error: ignore };
const sealKey = new Uint8Array(32);

type Network = {
  nowMs: number;
  /** By slot. A member without a handler is unreachable. */
  readonly handlers: Map<number, (payload: Uint8Array) => Promise<Uint8Array>>;
};

/** The roster has three members. The third is down until a test opens it. */
export function createStagedMembers() {
  const network: Network = { nowMs: 0, handlers: new Map() };
  const members = new Map<number, ReturnType<typeof openMember>>();
  return {
    /** @param directory that of an earlier boot, for a restart */
    open(slot: number, machine: () => StateMachine, directory = temporaryFolder()) {
      const member = openMember(network, slot, machine, directory);
      members.set(slot, member);
      return member;
    },
    stop(slot: number): void {
      network.handlers.delete(slot);
      members.delete(slot);
    },
    /** Members copy files only while the restore waits for them. */
    clock: {
      nowMs: () => network.nowMs,
      async pause() {
        await new Promise(setImmediate);
        for (const { stagedCopies } of members.values()) await stagedCopies.sweep();
        network.nowMs += 1_000;
      },
    },
  };
}

function openMember(
  network: Network,
  slot: number,
  machine: () => StateMachine,
  directory: string,
) {
  const boots = [0, 1, 2].map((each) => makeBoot(each));
  const listOtherMembers = () => boots.filter((_, each) => each !== slot);
  const request: Peers["request"] = async (to, sent) => {
    const handle = network.handlers.get(boots.indexOf(to));
    if (handle === undefined || sent.kind !== "service") throw new Error("unreachable");
    return { kind: "service", answer: await handle(sent.payload) };
  };
  const client = createFileClient(() => ({ request }) as Peers, listOtherMembers);
  const { files, markDurable, close } = openStoreDirectory({
    directory,
    disk: realDisk("none"),
    retrier: createWriteRetrier(directory, log),
    log,
    count: ignore,
    listOffered: () => [],
    durableFiles: [],
    sealKeys: { current: () => sealKey, accepted: () => [sealKey] },
    inMemoryKeys: [prefixInterval(toBytes(internalPrefix))],
    fetchValues: client.fetchValues,
    readOwnState: async () => ({ data: machine().store().data, listCommands: () => [] }),
  });
  onTestFinished(close);
  network.handlers.set(slot, (payload) =>
    handleFileRequest(payload, { files, data: machine().store().data }),
  );
  const stagedCopies = createStagedCopies({
    files,
    client,
    log,
    listOtherMembers,
    nowMs: () => network.nowMs,
    replicated: () => ({
      read(reader) {
        const [store, moment] = [machine().store(), machine().committed()];
        return reader(store, moment, createLookup(store, moment.system));
      },
    }),
  });
  return { directory, files, markDurable, stagedCopies };
}
