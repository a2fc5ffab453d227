import { expect, test } from "vitest";
import { createWaitingRoom } from "../../../../../node/src/http/etcd/anchored/waitingRoom.ts";

test("the waiting room bounds each app and their sum, and frees a reservation once", () => {
  const reserve = createWaitingRoom({ calls: 2, bytes: 10 }, { calls: 3, bytes: 15 });
  const fits = (app: string, bytes: number) => reserve(app, bytes) !== null;
  const first = reserve("a", 4) ?? expect.unreachable();
  expect([first.grow(7), first.grow(6)]).toEqual([false, true]);
  expect([fits("a", 1), fits("a", 0), fits("a", 0)]).toEqual([false, true, false]);
  expect([fits("b", 6), fits("b", 5), fits("c", 0)]).toEqual([false, true, false]);
  first.release();
  first.release();
  expect([first.grow(1), fits("c", 10), fits("d", 0)]).toEqual([false, true, false]);
});
