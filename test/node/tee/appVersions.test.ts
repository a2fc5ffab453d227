import { expect, test, vi } from "vitest";
import { unreachable } from "../../../node/src/chain/errors.ts";
import type { VersionStatus } from "../../../node/src/runtime/attestation.ts";
import { createAppVersions } from "../../../node/src/tee/appVersions.ts";

const minuteMs = 60_000;
const version = { appId: "a1", composeHash: "c0" };

function createMember() {
  const chain = { status: "allowed" as VersionStatus | "down", servesView: true };
  const clock = { nowMs: 0, viewMs: 0 };
  const read = vi.fn(async () => {
    if (chain.status === "down") throw unreachable("it is down");
    return chain.status;
  });
  const { readStatus, refresh } = createAppVersions({
    read,
    reuseMs: minuteMs,
    clockMs: () => clock.nowMs,
    viewAgeMs: () => clock.nowMs - clock.viewMs,
    viewLagMs: () => 0,
    graceMs: 60 * minuteMs,
  });
  async function passMinutes(count: number): Promise<void> {
    for (let minute = 0; minute < count; minute += 1) {
      clock.nowMs += minuteMs;
      if (chain.servesView) clock.viewMs = clock.nowMs;
      await refresh();
    }
  }
  const signIn = (change = {}) => readStatus({ ...version, ...change }).catch(() => "not judged");
  return { chain, read, passMinutes, signIn };
}

test.each(["allowed", "notAllowed", "down"] as const)(
  "a thousand sidecars cost one read a minute while the result is %s",
  async (status) => {
    const { chain, read, passMinutes, signIn } = createMember();
    chain.status = status;
    for (let minute = 0; minute < 20; minute += 1) {
      await Promise.all(Array.from({ length: 50 }, signIn));
      await passMinutes(1);
    }
    expect(read).toHaveBeenCalledTimes(20);
  },
);

test.each([0, 19, 600])(
  "a version renews for the whole grace period, if the outage begins %i minutes after its sign-in",
  async (minutes) => {
    const { chain, passMinutes, signIn } = createMember();
    await signIn();
    await passMinutes(minutes);
    chain.status = "down";
    chain.servesView = false;
    await passMinutes(60);
    expect(await signIn()).toBe("allowed");
    expect(await signIn({ composeHash: "c1" })).toBe("not judged");
    expect(await signIn({ appId: "a2" })).toBe("not judged");
    await passMinutes(1);
    expect(await signIn()).toBe("not judged");
  },
);

test("an outage does not bring back a version that was removed before it", async () => {
  const { chain, passMinutes, signIn } = createMember();
  await signIn();
  chain.status = "notAllowed";
  await passMinutes(20);
  chain.status = "down";
  chain.servesView = false;
  await passMinutes(1);
  expect(await signIn()).toBe("not judged");
});

test("a result expires if only the app's contract cannot be read", async () => {
  const { chain, passMinutes, signIn } = createMember();
  await signIn();
  chain.status = "down";
  await passMinutes(26);
  expect(await signIn()).toBe("not judged");
});

test("background reads cover eight versions of each app, for a day", async () => {
  const { read, passMinutes, signIn } = createMember();
  await signIn({ appId: "a2" });
  for (let count = 0; count < 30; count += 1) await signIn({ composeHash: `${count}` });
  read.mockClear();
  await passMinutes(2 * 1_440);
  expect(read).toHaveBeenCalledTimes((8 + 1) * 72);
});
