import { createServer, setGlobalProxyFromEnv } from "node:http";
import { createServer as createTcpServer, type Socket } from "node:net";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { EngineError } from "../../../../../node/src/optional/deployments/member/engine.ts";
import { createHealthCheck } from "../../../../../node/src/optional/deployments/member/health.ts";
import { patienceMs } from "../../../../support/patience.ts";
import { listenLocally, portOf, serveHttp } from "../../../../support/servers.ts";

const { signal } = new AbortController();
type CheckParameters = Parameters<typeof createHealthCheck>;
const runCheck = (health: CheckParameters[0], target: CheckParameters[1]) =>
  createHealthCheck(health, target)(signal);

const timing = { everyMs: 100, timeoutMs: patienceMs, failuresMax: 3, startMs: 0 };
const port = 8_000;
const http = (path: string) => ({ kind: "http" as const, port, path, ...timing });
const server = createServer(({ url, headers }, response) => {
  const statusByHost = headers.host === "shop.example" ? 200 : 400;
  const status = url === "/up" ? statusByHost : Number(url?.slice(1));
  if (headers["user-agent"] === undefined) return void response.writeHead(403).end();
  if (status > 0) response.writeHead(status).end();
});
let published: number;

beforeAll(async () => {
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  published = portOf(server);
});
afterAll(() => {
  server.closeAllConnections();
  server.close();
});

/** @param exitCode the exit code of a command in the container */
function createTarget(exitCode = 0) {
  const output = Buffer.from([1, 0, 0, 0, 0, 0, 0, 4, ...Buffer.from("oops")]);
  const execResult = { Id: "1", ExitCode: exitCode };
  return {
    engine: { json: async <Result>() => execResult as Result, bytes: async () => output },
    container: "web",
    findAddress: (target: number) => ({ host: "127.0.0.1", port: target === port ? published : 1 }),
  };
}

test.each([200, 204, 302])("a response with status %i is healthy", async (status) => {
  await runCheck(http(`/${status}`), createTarget());
});

test("an HTTP check bypasses the node's proxy", async () => {
  const proxy = await serveHttp((_request, response) => response.writeHead(502).end());
  onTestFinished(setGlobalProxyFromEnv({ http_proxy: proxy }));
  await expect(runCheck(http("/404"), createTarget())).rejects.toThrow("/404 returned 404");
});

test("an HTTP check sends the configured Host header", async () => {
  await expect(runCheck(http("/up"), createTarget())).rejects.toThrow("/up returned 400");
  await runCheck({ ...http("/up"), host: "shop.example" }, createTarget());
});

test.each([
  [http("/404"), "port 8000: /404 returned 404"],
  [http("/500"), "port 8000: /500 returned 500"],
  [{ ...http("/"), timeoutMs: 200 }, "no response in 200 ms"],
  [
    { kind: "tcp" as const, ...timing, port: 1 },
    "port 1: no response; expected the container to listen at 0.0.0.0:1",
  ],
])("a failed check reports the reason: %j", async (health, message) => {
  await expect(runCheck(health, createTarget())).rejects.toThrow(message);
});

test("a TCP check fails if Docker's proxy closes the connection, and passes if the server sends data first", async () => {
  const greeted = async (greet: (caller: Socket) => void) => {
    const front = createTcpServer(greet);
    const address = { host: "127.0.0.1", port: await listenLocally(front) };
    await runCheck(
      { kind: "tcp", port, ...timing },
      { ...createTarget(), findAddress: () => address },
    );
  };
  await greeted((caller) => caller.end("220 ready"));
  await expect(greeted((caller) => caller.end())).rejects.toThrow(
    "port 8000: no response; expected",
  );
});

test("a port that accepts connections is healthy, and so is a command that exits with 0", async () => {
  await runCheck({ kind: "tcp", port, ...timing }, createTarget());
  const health = { kind: "exec" as const, command: ["pg_isready"], ...timing };
  await runCheck(health, createTarget());
  await expect(runCheck(health, createTarget(2))).rejects.toThrow("pg_isready exited with 2: oops");
  const unreachableEngine = {
    json: () => Promise.reject(new EngineError(0, "it is away")),
    bytes: createTarget().engine.bytes,
  };
  await expect(runCheck(health, { ...createTarget(), engine: unreachableEngine })).rejects.toThrow(
    "it is away",
  );
});

test("a command that hangs is not started again before it has ended", async () => {
  let [started, isRunning] = [0, false];
  const engine = {
    async json<Result>(method: string): Promise<Result> {
      if (method === "POST") started += 1;
      return { Id: "1", Running: isRunning, ExitCode: 0 } as Result;
    },
    bytes: (_method: string, _path: string, { signal }: { signal?: AbortSignal } = {}) =>
      new Promise<Buffer>((resolve, reject) => {
        if (started > 1) return resolve(Buffer.alloc(0));
        isRunning = true;
        signal?.addEventListener("abort", () => reject(signal.reason));
      }),
  };
  const health = { kind: "exec" as const, command: ["pg_isready"], ...timing, timeoutMs: 200 };
  const check = createHealthCheck(health, { ...createTarget(), engine });
  await expect(check(signal)).rejects.toThrow("no response in 200 ms");
  await expect(check(signal)).rejects.toThrow("pg_isready is still running from an earlier check");
  expect(started).toBe(1);
  isRunning = false;
  await check(signal);
  expect(started).toBe(2);
});
