import { spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { text } from "node:stream/consumers";
import { expect, test } from "vitest";

const waiter = `process.on("SIGTERM", () => process.exit(console.log("stopped"))); console.log("ready"); setInterval(() => {}, 1e3)`;
const programs = {
  "a command that runs until Ctrl-C": `
    const { stopRequested } = await import("${resolve("scripts/lib/stopRequested.ts")}");
    setInterval(() => {}, 1e3);
    console.log("ready");
    await stopRequested();
    process.exit(console.log("stopped"));`,
  "the program behind app": `
    const { runProgram } = await import("${resolve("scripts/local/app/runProgram.ts")}");
    await runProgram([process.execPath, "-e", ${JSON.stringify(waiter)}], {});`,
};

test.each(Object.entries(programs))(
  "%s stops when the shell of npx has died of SIGTERM",
  async (_, program) => {
    const env = {
      ...process.env,
      npm_lifecycle_event: "npx",
      npm_lifecycle_script: "'dstack-cluster'",
    };
    const args = ["-c", '"$0" --input-type=module -e "$1"; exit', process.execPath, program];
    const shell = spawn("sh", args, { env, stdio: ["ignore", "pipe", "inherit"] });
    await once(shell.stdout, "readable");
    const output = text(shell.stdout);
    shell.kill("SIGTERM");
    expect(await output).toBe("ready\nstopped\n");
  },
);
