import { Socket } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { closeOnExpiry } from "../../../scripts/connect/renewal.ts";

const [hourMs, dayMs] = [3_600_000, 86_400_000];

test.each([0, 2 * dayMs, -2 * dayMs])(
  "a connection that was opened with a clock off by %i ms is closed when its certificate expires",
  (offsetMs) => {
    const nowMs = 10 * dayMs;
    vi.useFakeTimers({ now: nowMs + offsetMs });
    onTestFinished(() => void vi.useRealTimers());
    const socket = new Socket();
    closeOnExpiry({ expiresAtMs: nowMs + hourMs }, socket);
    vi.setSystemTime(nowMs);
    vi.advanceTimersByTime(hourMs - 1);
    expect(socket.destroyed).toBe(false);
    vi.advanceTimersByTime(1);
    expect(socket.destroyed).toBe(true);
  },
);

test("a connection that has moved to a later certificate is closed when that one expires", () => {
  vi.useFakeTimers({ now: 0 });
  onTestFinished(() => void vi.useRealTimers());
  const [socket, certificate] = [new Socket(), { expiresAtMs: hourMs }];
  closeOnExpiry(certificate, socket);
  certificate.expiresAtMs += hourMs;
  vi.advanceTimersByTime(2 * hourMs - 1);
  expect(socket.destroyed).toBe(false);
  vi.advanceTimersByTime(1);
  expect(socket.destroyed).toBe(true);
});
