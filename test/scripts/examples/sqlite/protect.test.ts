import { copyFileSync, writeFileSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { StaleFileError } from "../../../../scripts/examples/sqlite/protect.ts";
import { type App, createHost, mishaps, settle } from "./host.ts";

const ownSteps = [
  "append",
  "appendTwice",
  "fail",
  "respond",
  "mishap",
  "arrive",
  "kill",
  "killInTransaction",
] as const;
const copySteps = ["save", "startCopy", "startEmpty", "startTwice"] as const;
type Step = {
  readonly kind: (typeof ownSteps | typeof copySteps)[number];
  readonly choice: number;
};

function schedules(kinds: readonly Step["kind"][]) {
  const kind = fc.constantFrom(...kinds, "append", "respond", "respond", "respond");
  return fc.array(fc.record({ kind, choice: fc.nat(999) }), { maxLength: 60, size: "max" });
}

function write(app: App, entry: string): Promise<string> {
  return app.finish(app.append(entry));
}

/** Checks that each released result extends all earlier ones, and that exactly one of the files can go on. */
async function play(steps: readonly Step[]): Promise<readonly unknown[]> {
  const host = createHost();
  const apps = [host.start(host.createFile())];
  const saved: string[] = [];
  const results: string[] = [];
  const errors: unknown[] = [];
  for (const [number, { kind, choice }] of steps.entries()) {
    const pick = <Item>(items: readonly Item[]) => items[choice % items.length] as Item;
    const app = pick(apps);
    const append = (beforeCommit?: () => void) =>
      void app.append(`${number},`, beforeCommit).then(
        (result) => results.push(result),
        (error) => errors.push(error),
      );
    function restart(): void {
      app.kill();
      apps[apps.indexOf(app)] = host.start(app.file);
    }
    const actions = {
      append,
      appendTwice() {
        append();
        // The host copies the file between two transactions of one batch.
        append(() => saved.push(host.createFile(app.file)));
      },
      fail: () => append(() => app.database.exec(pick(["ROLLBACK", "SELECT nothing"]))),
      respond: app.respond,
      mishap: () => app.respond(pick(Object.keys(mishaps)) as keyof typeof mishaps),
      arrive: () => host.requests.length > 0 && host.execute(pick(host.requests.slice(-3))),
      kill: restart,
      killInTransaction() {
        append(app.kill);
        return settle().then(restart);
      },
      save: () => saved.push(host.createFile(app.file)),
      startCopy: () => apps.push(host.start(host.createFile(pick([...saved, app.file])))),
      startEmpty: () => apps.push(host.start(host.createFile())),
      startTwice: () => apps.push(host.start(app.file)),
    };
    await actions[kind]();
    await settle();
  }
  for (const app of apps) app.kill();
  const countBefore = results.length;
  for (const file of new Set(apps.map((app) => app.file))) {
    const app = host.start(file);
    await write(app, "end").then(
      (result) => results.push(result),
      (error) => expect(error).toBeInstanceOf(StaleFileError),
    );
    app.kill();
  }
  expect(results.length - countBefore).toBe(1);
  expect(results.filter((result, at) => !result.startsWith(results[at - 1] ?? ""))).toEqual([]);
  return errors;
}

test("kills, delayed swaps and outages never make the app refuse its own file", async () => {
  await fc.assert(
    fc.property(schedules(ownSteps), async (steps) => {
      expect((await play(steps)).filter((error) => error instanceof StaleFileError)).toEqual([]);
    }),
  );
});

test("old files and clones never undo a result that the app has released", async () => {
  await fc.assert(
    fc.property(schedules([...ownSteps, ...copySteps]), async (steps) => {
      await play(steps);
    }),
  );
});

test("the app survives a kill at each step from its first start, whenever its last swap arrives", async () => {
  for (const responsesBefore of [0, 1, 2]) {
    for (const responsesAfter of [0, 1, 2, 3]) {
      const host = createHost();
      const first = host.start(host.createFile());
      void first.append("a");
      await settle();
      for (let count = 0; count < responsesBefore; count += 1) await first.respond();
      first.kill();
      const delayed = host.requests.at(-1) ?? "";
      const second = host.start(first.file);
      void second.append("b");
      for (let count = 0; count < responsesAfter; count += 1) await second.respond();
      host.execute(delayed);
      expect(await write(second, "c")).toBe(responsesBefore === 0 ? "bc" : "abc");
    }
  }
});

/** The app has written "ab", and `old` has only "a". */
async function startWithHistory() {
  const host = createHost();
  const app = host.start(host.createFile());
  await write(app, "a");
  const old = { file: host.createFile(app.file), token: app.readToken() };
  await write(app, "b");
  return { host, app, old };
}

test("an old, missing or empty file is refused each time, and the app goes on", async () => {
  const { host, app, old } = await startWithHistory();
  const empty = host.createFile();
  writeFileSync(empty, "");
  const files = [old.file, host.createFile(), empty];
  for (const file of [...files, ...files]) {
    const other = host.start(file);
    await expect(other.finish(other.starting)).rejects.toThrow("this is not the newest file");
  }
  expect(await write(app, "c")).toBe("abc");
});

test.each([1, 2])(
  "a new instance that starts while the old one writes %i times to the same file is told so",
  async (count) => {
    const { host, app } = await startWithHistory();
    const next = host.start(app.file);
    await settle();
    for (const entry of "cd".slice(0, count)) await write(app, entry);
    await expect(next.finish(next.starting)).rejects.toThrow("another instance of the app");
    app.kill();
    expect(await write(host.start(app.file), "e")).toBe(`${"abcd".slice(0, 2 + count)}e`);
  },
);

test("a file that is put back under the running app is refused", async () => {
  const { app, old } = await startWithHistory();
  copyFileSync(old.file, app.file);
  await expect(write(app, "c")).rejects.toThrow(StaleFileError);
});

test("a clone fences the original by starting, which then reveals not even an error", async () => {
  const { host, app } = await startWithHistory();
  const clone = host.start(host.createFile(app.file));
  await clone.finish(clone.starting);
  await expect(app.finish(app.append("x", expect.unreachable))).rejects.toThrow(StaleFileError);
  await expect(write(app, "y")).rejects.toThrow(StaleFileError);
  expect(await write(clone, "c")).toBe("abc");
});

test("transactions that wait together share one swap, and one's error undoes only its own changes", async () => {
  const { host, app } = await startWithHistory();
  host.requests.length = 0;
  const batch = [app.append("c"), app.append("x", expect.unreachable), app.append("d")];
  expect(await app.finish(Promise.allSettled(batch))).toMatchObject([
    { value: "abc" },
    { status: "rejected" },
    { value: "abcd" },
  ]);
  expect(host.requests).toHaveLength(1);
});

const schema = `
  CREATE TABLE parents (id INTEGER PRIMARY KEY);
  CREATE TABLE children (parent REFERENCES parents DEFERRABLE INITIALLY DEFERRED);
  CREATE TRIGGER keep BEFORE DELETE ON parents BEGIN SELECT RAISE(ROLLBACK, 'parents stay'); END;
  INSERT INTO parents VALUES (1);
`;

test.each([
  ["INSERT INTO children VALUES (7)", "FOREIGN KEY constraint failed"],
  ["INSERT OR ROLLBACK INTO parents VALUES (1)", "UNIQUE constraint failed"],
  ["DELETE FROM parents", "parents stay"],
  ["BEGIN", "within a transaction"],
  ["ROLLBACK", "its later writes stay"],
  ["VACUUM", "within a transaction"],
  ["PRAGMA max_page_count = 20; INSERT INTO log VALUES (zeroblob(999999))", "disk is full"],
])("%s fails only its own transaction, once the file is confirmed", async (sql, message) => {
  const { app } = await startWithHistory();
  await app.finish(app.append("", () => app.database.exec(schema)));
  const fail = () => app.append("x", () => app.database.exec(sql));
  const batch = [app.append("c"), fail(), app.append("d")];
  expect(await app.finish(Promise.allSettled(batch))).toMatchObject([
    { value: "abc" },
    { reason: { message: expect.stringContaining(message) } },
    { value: "abcd" },
  ]);
  const alone = fail().catch(() => "released");
  expect(await Promise.race([alone, settle()])).toBeUndefined();
  expect(await write(app, "e")).toBe("abcde");
  expect(await alone).toBe("released");
});

test("the app goes on after another connection has held the file for too long", async () => {
  const { app } = await startWithHistory();
  const reader = new DatabaseSync(app.file, { readOnly: true });
  reader.exec("BEGIN; SELECT * FROM log");
  await expect(write(app, "x")).rejects.toThrow("database is locked");
  reader.close();
  expect(await write(app, "c")).toBe("abc");
});

test("a transaction that has committed is not failed by a lock that hits the next one", async () => {
  const { app } = await startWithHistory();
  const reader = new DatabaseSync(app.file, { readOnly: true });
  const lock = () => reader.exec("BEGIN; SELECT * FROM log");
  const results = Promise.allSettled([app.append("c"), app.append("x", lock)]);
  await settle();
  reader.close();
  const respond = () => app.respond().then(() => Promise.race([results, settle()]));
  await expect.poll(respond).toMatchObject([{ value: "abc" }, { status: "rejected" }]);
});

test("after a commit that seemed to fail, the app stops, and its file is still accepted", async () => {
  const { host, app } = await startWithHistory();
  const batch = [app.append("c"), app.append("d", () => app.database.exec("COMMIT"))];
  await expect(app.finish(Promise.all(batch))).rejects.toThrow(StaleFileError);
  app.kill();
  expect(await write(host.start(app.file), "e")).toBe("abcde");
});

test("work that would go on after the commit is refused, and changes nothing", async () => {
  const { app } = await startWithHistory();
  const transact = await app.starting;
  const clear = () => app.database.exec("UPDATE log SET entries = ''");
  const works = [
    async () => {
      await null;
      clear();
    },
    () => Promise.resolve(clear()),
    () => app.database.prepare("SELECT * FROM log").iterate(),
  ];
  for (const work of works)
    await expect(app.finish(transact<unknown>(work))).rejects.toThrow("expected a synchronous");
  expect(await write(app, "c")).toBe("abc");
});

test("a version that adopts a backup accepts only that file, and only once", async () => {
  const { host, app, old } = await startWithHistory();
  const startFrom = (file?: string) => host.start(host.createFile(file), old.token);
  for (const file of [app.file, undefined])
    await expect(write(startFrom(file), "x")).rejects.toThrow(StaleFileError);
  const killed = startFrom(old.file);
  await settle();
  killed.kill();
  expect(await write(startFrom(killed.file), "c")).toBe("ac");
  await expect(write(startFrom(old.file), "x")).rejects.toThrow(StaleFileError);
});
