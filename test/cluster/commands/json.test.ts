import { expect, test } from "vitest";
import { increment, reserveLocation, startArgs } from "../../scripts/local/start/command.ts";
import { runCliJson } from "../../support/commandLine.ts";

const run = (...args: readonly string[]) => runCliJson<Record<string, unknown>>(args);

test("each command's JSON output has what the next command needs", async () => {
  const place = await reserveLocation();
  const at = ["--data-dir", place.dataDir];
  const url = (number: number) => `http://127.0.0.1:${place.basePort + number - 1}`;
  const started = await run("start", ...startArgs(place, "--nodes", "1", "--detach"));
  expect(started).toMatchObject({
    dataDir: place.dataDir,
    rpcUrl: expect.stringMatching(/^http:/),
    contract: expect.stringMatching(/^0x[0-9a-f]{40}$/),
    owner: expect.stringMatching(/^0x[0-9a-f]{40}$/),
    root: expect.stringMatching(/^\/.*\.pem$/),
    pccs: expect.stringMatching(/^http:/),
    nodes: [{ name: "node1", url: url(1), pid: expect.any(Number) }],
  });

  const joined = await run("join", ...at);
  expect(joined).toEqual({ name: "node2", url: url(2) });
  expect(await increment(url(2))).toBe(1);
  const paused = await run("fault", "pause", "2", "--no-wait", ...at);
  const after = { nodes: [{ process: "runs" }, { process: "paused" }] };
  expect(paused).toMatchObject({ steps: ["node2 paused"], after });
  expect(paused).toMatchObject({ note: expect.stringContaining("no service is expected") });
  expect(await run("fault", "resume", ...at)).toMatchObject({ settledMs: expect.any(Number) });
  expect(await run("leave", "2", ...at)).toEqual({ name: "node2", url: url(2) });
  expect(await run("stop", ...at)).toMatchObject({ wasRunning: true });
  expect(await run("stop", ...at)).toEqual({
    dataDir: place.dataDir,
    wasRunning: false,
    ended: [],
    containers: [],
  });
});
