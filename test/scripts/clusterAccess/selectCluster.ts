/** Checks of how a command selects its cluster. */

import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, vi } from "vitest";
import { commands } from "../../../scripts/commands/table.ts";
import { temporaryFolder } from "../../support/folders.ts";
import { serveHttp } from "../../support/servers.ts";

export const members = ["--url", "--cluster"];
export const chain = ["--rpc", "--contract"];
export const local = ["--data-dir", "--compose"];
export const all = [...members, ...chain, ...local];

export const [contract, otherContract] = [`0x${"11".repeat(20)}`, `0x${"22".repeat(20)}`];
export const unreachable = "http://127.0.0.1:1";

export async function run(name: string, ...args: readonly string[]) {
  const program = await commands.get(name)?.program();
  return program?.main([...args, "--data-dir", temporaryFolder()], commands);
}

/** A healthy member of `contract` that refuses everything else. */
export async function startMember() {
  const paths: string[] = [];
  const url = await serveHttp(({ url = "" }, response) => {
    paths.push(url);
    const isServed = url === "/health" || url === "/status";
    response
      .writeHead(isServed ? 200 : 400)
      .end(JSON.stringify({ ok: true, chain: { id: 1, contract } }));
  });
  return { url, paths };
}

export async function expectClusterOptions(name: string, flags: readonly string[]): Promise<void> {
  const command = (await commands.get(name)?.options())?.command();
  const options = command?.options.map(({ long = "" }) => long);
  expect(options?.filter((flag) => all.includes(flag))).toEqual(flags);
}

/** Expects the command to look for the project that `--compose` names. */
export async function expectComposeSearch(name: string, args: readonly string[]): Promise<void> {
  // This stand-in for Docker records its arguments, and lists no container.
  const folder = temporaryFolder();
  writeFileSync(join(folder, "docker"), `#!/bin/sh\necho "$@" >> "${folder}/calls"\n`);
  chmodSync(join(folder, "docker"), 0o755);
  vi.stubEnv("PATH", folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const program = await commands.get(name)?.program();
  await expect(program?.main([...args, "--compose", "shop"], commands)).rejects.toThrow("shop");
  expect(readFileSync(join(folder, "calls"), "utf8")).toContain("com.docker.compose.project=shop");
}
