import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import type { SignatureRequest } from "../../../../node/src/tee/quote/quoteSignatures.ts";
import { createVerifierProcess } from "../../../../node/src/tee/quote/verifierProcess.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { patience } from "../../../support/patience.ts";

const request = { quote: "00", root: "00", atSeconds: 0, collateral: {} } as SignatureRequest;

function startVerifier(program?: string, limits: { silenceMsMax?: number; idleMs?: number } = {}) {
  const created = createVerifierProcess({
    ...limits,
    ...(program === undefined ? {} : { program: writeProgram(program) }),
  });
  onTestFinished(created.close);
  return created;
}

function writeProgram(program: string): string {
  const file = join(temporaryFolder(), "program.mjs");
  writeFileSync(file, program);
  return file;
}

test("bytes that are not a quote are refused with the library's message", async () => {
  expect(await startVerifier().verify(request)).toEqual({
    kind: "refused",
    reason: "Failed to decode quote",
  });
});

test("a verifier process that exits early fails the request, and the next request starts another", async () => {
  const { verify } = startVerifier(`process.on("message", () => process.exit(0));`);
  await expect(verify(request)).rejects.toThrow("ended early");
  await expect(verify(request)).rejects.toThrow("ended early");
});

test("a silent verifier process is killed, and all its pending requests fail", async () => {
  const { verify } = startVerifier(`process.on("message", () => {});`, { silenceMsMax: 100 });
  const [first, second] = [verify(request), verify(request)];
  await expect(first).rejects.toThrow("did not respond for 100 ms");
  await expect(second).rejects.toThrow("did not respond for 100 ms");
});

test("a verifier process that makes progress is not killed, however long requests are queued", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  // The second request gets its response only after the third has arrived.
  const { verify } = startVerifier(`process.on("message", ({ id }) => {
    const result = { kind: "refused", reason: "slow" };
    if (id === 0) process.send({ id, result });
    if (id === 2) process.send({ id: 1, result });
  });`);
  const [first, second] = [verify(request), verify(request)];
  vi.advanceTimersByTime(29_000);
  await first;
  vi.advanceTimersByTime(29_000);
  verify(request).catch(() => undefined);
  expect(await second).toEqual({ kind: "refused", reason: "slow" });
});

test("a verifier program that cannot be run fails the request", async () => {
  const { verify } = startVerifier("this is no program");
  await expect(verify(request)).rejects.toThrow("ended early");
});

test("the verifier process exits when idle, and a new one serves the next request", async () => {
  const pid = `process.on("message", ({ id }) =>
    process.send({ id, result: { kind: "refused", reason: String(process.pid) } }));`;
  const { verify } = startVerifier(pid, { idleMs: 1 });
  const first = await verify(request);
  await waitForExit(Number(first.kind === "refused" ? first.reason : "0"));
  expect(await verify(request)).not.toEqual(first);
});

test("the verifier process ends with the node, even while it is busy", async () => {
  const file = join(temporaryFolder(), "pid");
  const { verify, close } = startVerifier(`import { writeFileSync } from "node:fs";
    process.on("message", () => {
      writeFileSync(${JSON.stringify(file)}, String(process.pid));
      for (;;);
    });`);
  const verified = expect(verify(request)).rejects.toThrow("the node is stopping");
  await expect.poll(() => existsSync(file) && readFileSync(file, "utf8"), patience).toBeTruthy();
  close();
  await verified;
  await waitForExit(Number(readFileSync(file, "utf8")));
});

async function waitForExit(pid: number): Promise<void> {
  const isGone = () => {
    try {
      process.kill(pid, 0);
      return false;
    } catch {
      return true;
    }
  };
  await expect.poll(isGone, patience).toBe(true);
}

test("the verifier process inherits no environment variables", async () => {
  const program = `process.on("message", ({ id }) => {
    const reason = Object.keys(process.env).join();
    process.send({ id, result: { kind: "refused", reason } });
  });`;
  const result = await startVerifier(program).verify(request);
  expect(result).toEqual({
    kind: "refused",
    reason: expect.stringMatching(/^(NODE_(CHANNEL_\w+|COMPILE_CACHE)(,|$))*$/),
  });
});

test("a prepared verifier process starts before any request, and serves the first one", async () => {
  const starts = join(temporaryFolder(), "starts");
  const { prepare, verify } = startVerifier(
    `(await import("node:fs")).appendFileSync(${JSON.stringify(starts)}, "x");
    process.on("message", ({ id }) => process.send({ id, result: { kind: "accepted" } }));`,
    { idleMs: patience.timeout },
  );
  prepare();
  await expect.poll(() => existsSync(starts), patience).toBe(true);
  prepare();
  expect(await verify(request)).toEqual({ kind: "accepted" });
  expect(readFileSync(starts, "utf8")).toBe("x");
});

test("a new process that is prepared repeats the last accepted request, and each caller gets its own result", async () => {
  const quotes = join(temporaryFolder(), "quotes");
  const { prepare, verify, close } = startVerifier(
    `import { appendFileSync } from "node:fs";
    process.on("message", ({ id, request: { quote } }) => {
      appendFileSync(${JSON.stringify(quotes)}, quote + " ");
      process.send({ id, result: { kind: quote === "00" ? "accepted" : "refused" } });
    });`,
    { idleMs: patience.timeout },
  );
  await verify(request);
  await verify({ ...request, quote: "01" });
  close();
  prepare();
  prepare();
  expect(await verify({ ...request, quote: "02" })).toEqual({ kind: "refused" });
  expect(readFileSync(quotes, "utf8")).toBe("00 01 00 02 ");
});
