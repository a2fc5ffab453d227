/** The ports are simulated here, because other tests use the real ones meanwhile. */
import { EventEmitter } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { findBasePort } from "../../../scripts/clusterAccess/ports.ts";

const portsInUse = new Set<number>();

class FakeServer extends EventEmitter {
  port = 0;

  listen({ port }: { readonly port: number }, onListening: () => void): void {
    if (portsInUse.has(port)) {
      this.emit("error", { code: "EADDRINUSE" });
      return;
    }
    this.port = port;
    portsInUse.add(port);
    onListening();
  }

  close(onClosed?: () => void): void {
    portsInUse.delete(this.port);
    onClosed?.();
  }

  unref(): this {
    return this;
  }
}

vi.mock("node:net", () => ({ createServer: () => new FakeServer() }));

test("the block of a stopped cluster is given out again only when no other is free", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const found = new Set<number>();
  for (let count = 0; count < 16; count += 1) {
    found.add(await findBasePort(3));
    vi.runAllTimers();
  }
  expect(found.size).toBe(16);
  expect(found).toContain(await findBasePort(3));
});
