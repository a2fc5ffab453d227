import { expect, test } from "vitest";
import { createApp } from "../../../../node/src/http/app.ts";
import { createJobQueue } from "../../../../node/src/http/load/jobQueue.ts";
import { fixture } from "../fixture.ts";

test("queued jobs run asynchronously, in the order of arrival", async () => {
  const enqueue = createJobQueue(8);
  const done: number[] = [];
  const all = [1, 2, 3, 4].map((piece) => enqueue(() => done.push(piece)));
  expect(done).toEqual([]);
  expect(await Promise.all(all)).toEqual([1, 2, 3, 4]);
  expect(done).toEqual([1, 2, 3, 4]);
});

test("a failing job rejects only for its own caller", async () => {
  const enqueue = createJobQueue(8);
  const failing = enqueue(() => {
    throw new Error("a bug");
  });
  const fine = enqueue(() => "fine");
  await expect(failing).rejects.toThrow("a bug");
  expect(await fine).toBe("fine");
});

test("requests for log pages are refused at once when the queue is full", async () => {
  const appOptions = fixture();
  const app = createApp(appOptions);
  const responses = await Promise.all(Array.from({ length: 40 }, () => app.request("/log")));
  const refused = responses.filter(({ status }) => status === 503);
  expect(refused).toHaveLength(8);
  expect(await refused[0]?.json()).toMatchObject({ code: "overloaded" });
  expect(Number(refused[0]?.headers.get("retry-after"))).toBeGreaterThanOrEqual(1);
  expect(appOptions.asked).toHaveLength(32);
  expect((await app.request("/log")).status).toBe(200);
});
