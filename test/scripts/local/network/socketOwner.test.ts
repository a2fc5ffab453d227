import { once } from "node:events";
import { connect, createServer } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { listen } from "../../../../scripts/local/network/peerProxy.ts";
import {
  canFindSocketOwners,
  findSocketOwner,
} from "../../../../scripts/local/network/socketOwner.ts";

test.runIf(canFindSocketOwners)(
  "the process at the other end of a connection is found",
  async () => {
    const server = createServer((socket) => socket.on("error", () => undefined));
    const remote = await listen(server, "127.0.0.1");
    const socket = connect({ host: "127.0.0.1", port: remote });
    onTestFinished(() => {
      socket.destroy();
      server.close();
    });
    await once(socket, "connect");
    const ports = { local: socket.localPort ?? 0, remote };
    expect(findSocketOwner(ports, [process.ppid, process.pid])).toBe(process.pid);
    expect(findSocketOwner(ports, [process.ppid])).toBeNull();
    expect(findSocketOwner({ ...ports, remote: 1 }, [process.pid])).toBeNull();
  },
);
