import { spawnSync } from "node:child_process";
import { expect, test } from "vitest";
import { repeatCommand } from "../../../scripts/lib/repeatCommand.ts";

/** @returns the arguments that a shell passes to `dstack-cluster` */
function paste(command: string, env: Record<string, string> = {}) {
  const script = `npx() { shift; printf '%s\\n' "$@"; }; ${command}`;
  const { stdout, stderr } = spawnSync("/bin/sh", ["-c", script], { env, encoding: "utf8" });
  return { args: stdout.split("\n").slice(0, -1), stderr };
}

test("a shell reads the repeated command as it was typed", () => {
  const args = ["guardian", "--remove", "--keystore", "my $key's *", "--rpc", "http://host:8545"];
  expect(paste(repeatCommand(args, {})).args).toEqual(args);
});

test.each([
  "https://rpc.example/v2/hunter2",
  "https://rpc.example?key=hunter2",
  "https://me:hunter2@rpc.example",
])("%s is repeated as a variable", (url) => {
  const args = ["guardian", "--rpc", url];
  const command = repeatCommand(["guardian", `--rpc=${url}`], { ETH_RPC_URL: "http://other" });
  expect(command).not.toContain("hunter2");
  expect(paste(command, { YOUR_RPC: url }).args).toEqual(args);
  expect(paste(command)).toEqual({ args: [], stderr: expect.stringContaining("your --rpc") });
  expect(repeatCommand(args, { ETH_RPC_URL: url })).toMatch(/--rpc "\$ETH_RPC_URL"$/);
});

test("a private key in the place of an account is not repeated", () => {
  expect(repeatCommand(["guardian", "--account", "ab".repeat(32)], {})).not.toContain("abab");
});

test("deploy is repeated without its removals, and without values that may be secret", () => {
  const saved = ["--remove", "node2", "--remove=node3", "RPC_URLS=https://a/k", "ROOT_PASSWORD=pw"];
  expect(repeatCommand(["deploy", ...saved, "--members", "3", "BACKUP_KEEP=30"], {})).toBe(
    "npx dstack-cluster deploy --members 3 BACKUP_KEEP=30",
  );
});
