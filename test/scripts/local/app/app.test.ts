/** `app` refuses bad input before it starts anything. */
import { createServer, Server } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { createLayout } from "../../../../scripts/clusterAccess/layout.ts";
import { writeRecord } from "../../../../scripts/clusterAccess/record.ts";
import { identifyProcess } from "../../../../scripts/lib/identity.ts";
import { parseAppOptions } from "../../../../scripts/local/app/cli.ts";
import { main } from "../../../../scripts/local/app/main.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { freePort } from "../../../support/processes.ts";
import { listenLocally } from "../../../support/servers.ts";

test("the arguments after -- belong to the program", () => {
  const options = parseAppOptions("bot --role a --role b -- python3 --role c".split(" "));
  expect(options).toMatchObject({ roles: ["a", "b"], program: ["python3", "--role", "c"] });
});

test.each([
  ["-- python3 bot.py", "expected the app's name"],
  ["bot python3 bot.py", "-- before the program"],
  ["../bot", "Expected a name such as bot"],
])("app %s is refused", (line, problem) => {
  expect(() => parseAppOptions(line.split(" "))).toThrow(problem);
});

test("a port that is in use is refused before the cluster is contacted", async () => {
  const port = await listenLocally(createServer());
  const running = main(["bot", "--data-dir", temporaryFolder(), "--port", `${port}`]);
  await expect(running).rejects.toThrow(`port is in use: ${port} (the sidecar)`);
});

test("the port is not opened before the app is signed in, not even to check it", async () => {
  const port = await freePort();
  const listen = vi.spyOn(Server.prototype, "listen");
  onTestFinished(() => listen.mockRestore());
  const running = main(["bot", "--data-dir", temporaryFolder(), "--port", `${port}`]);
  await expect(running).rejects.toThrow("start --tls");
  expect(listen).not.toHaveBeenCalled();
});

test("without a cluster that has TLS, app names the commands to run", async () => {
  const dataDir = temporaryFolder();
  const run = () => main(["bot", "--data-dir", dataDir]);
  const start = `dstack-cluster start --tls --detach --data-dir ${dataDir}`;
  await expect(run()).rejects.toThrow(start);
  const { pid } = process;
  await writeRecord(createLayout(dataDir).record, {
    format: 2,
    nodes: [{ number: 1, wallet: null, leaving: false }],
    lastNumber: 1,
    basePort: 1,
    tls: false,
    blockTimeSeconds: null,
    socketDir: dataDir,
    deployment: null,
    supervisor: { name: "supervisor", pid, bornAt: identifyProcess(pid)?.bornAt ?? "" },
    processes: [],
  });
  await expect(run()).rejects.toThrow(`stop --data-dir ${dataDir}\`, and then \`npx ${start}`);
});

test("--compose beside --data-dir is not told to start a rehearsal", async () => {
  const running = main(["bot", "--data-dir", temporaryFolder(), "--compose", "bot.yaml"]);
  await expect(running).rejects.toThrow("need a rehearsal: leave out --data-dir");
});
