/** The first example of docs/optional/containers.md, command by command. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { reserveLocation, startArgs } from "../../../scripts/local/start/command.ts";
import { tagLocally } from "./members.ts";

test("the guide's steps produce three responding replicas, and evidence of them", async () => {
  const guide = readFileSync("docs/optional/containers.md", "utf8");
  const [, text = ""] = /```sh\n(.*?)```/s.exec(guide) ?? [];
  const [start = "", ...rest] = text.split(/(?<!\\)\n/).filter(Boolean);
  const place = await reserveLocation(3);
  const env = { ...process.env, DSTACK_CLUSTER_DATA_DIR: place.dataDir };
  const run = async (command: string) =>
    (await promisify(execFile)("bash", ["-ec", command], { env })).stdout;

  // As written in the guide, the command would keep running in its terminal.
  await run(
    start.replace("npm start", `npx dstack-cluster start --detach ${startArgs(place).join(" ")}`),
  );
  const [deploy = "", evidence = ""] = rest;
  const image = await tagLocally("node:24-slim");
  const urls = (await run(deploy.replace("node:26-slim", image))).match(/http:\S+/g) ?? [];
  expect(urls).toHaveLength(3);
  for (const url of urls) expect(await (await fetch(url)).text()).toBe("hello");
  expect(await run(evidence)).toContain("hello matches its specification");
  await run("npx dstack-cluster deployment remove hello");
});
