import { PassThrough } from "node:stream";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, onTestFinished, test, vi } from "vitest";
import { createLink, type LinkState, openLink } from "../../../../scripts/local/network/link.ts";
import { pipe } from "../../../../scripts/local/network/pipe.ts";

const kiB = 1_024;
const chunk = Buffer.alloc(64 * kiB);
const offeredKiB = 100 * kiB;

/** Offers 100 MiB to a link while the clock stands still. */
async function offer(state: Partial<LinkState>) {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "performance"] });
  onTestFinished(() => void vi.useRealTimers());
  const [from, to, link] = [new PassThrough({ objectMode: true }), new PassThrough(), createLink()];
  let takenKiB = 0;
  link.set({ ...openLink, ...state });
  pipe(from, to, link);
  from.on("data", (bytes: Buffer) => {
    takenKiB += bytes.length / kiB;
  });
  for (let sentKiB = 0; sentKiB < offeredKiB; sentKiB += 64) from.write(chunk);
  await nextTurn();
  return { to, takenKiB: () => takenKiB };
}

test.each([
  ["a delayed link holds 64 MiB in transit", { delayMs: 40 }, 64 * kiB],
  [
    "a narrow link holds its rate times its delay",
    { delayMs: 500, bytesPerSecond: 2 ** 21 },
    1_024,
  ],
  ["a cut link holds nothing in transit", { delayMs: 40, isCut: true }, 0],
])("%s, and the sender waits once the buffer is full too", async (_, state, inTransitKiB) => {
  const { takenKiB } = await offer(state);
  expect(takenKiB()).toBe(inTransitKiB + 256);
});

test("a receiver that does not read stops the sender until it reads again", async () => {
  const { to, takenKiB } = await offer({});
  expect(takenKiB()).toBeLessThanOrEqual(256);
  to.resume();
  await nextTurn();
  expect(takenKiB()).toBe(offeredKiB);
});
