/** The last lines of a command: the wait for a timelock, and the CVMs that are billed. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { describeBilledCvms } from "../../../scripts/deploy/provision/billedCvms.ts";
import { fileNames } from "../../../scripts/deploymentState/deployment.ts";
import { shellWords } from "../../../scripts/lib/shellWord.ts";
import { delaySeconds, useDeployBed } from "./bed/deployBed.ts";

const bed = await useDeployBed();
const handover = `--timelock ${bed.multisig} --timelock-delay 2d`;
const workload = `workload ${"a1".repeat(20)}/${"c0".repeat(32)}`;
const image = `0x${"02".repeat(32)}`;
const heading =
  /\nWaiting for the timelock 0x\w{40}, which delays this operation:\n(?: {2}.+\n)+To withdraw it, .+\n\n/;
const call =
  /To be sent by the timelock's multisig:\n.+\n +to +(?<to>\w+)\n +data +(?<data>\w+)\n +value +0\n\n/;
const next = /, run this with (?<account>.+):\n {2}(?<command>npx dstack-cluster .+)\n$/;
const unscheduledEnd = new RegExp(
  `${heading.source}${call.source}2d after the multisig's call${next.source}`,
);
const waitingEnd = new RegExp(`${heading.source}After (?<readyAt>\\S+Z)${next.source}`);

type Row = {
  readonly line: string;
  /** As in 0.5.0. */
  readonly code: number;
  readonly prepare?: () => Promise<unknown>;
};

const allowImage = () => passDelay(`${workload} --os-image ${image}`).then(runLine);
const rows: readonly Row[] = [
  { line: `deploy ${handover}`, code: 0 },
  { line: "deploy BACKUP_KEEP=30 --remove node3", code: 1 },
  { line: `deploy --remove-os-image ${image}`, code: 1, prepare: allowImage },
  { line: `deploy --phala ${handover}`, code: 0 },
  { line: "deploy --phala --members 4", code: 1 },
  // The members change in this run, and the pruning waits.
  { line: "deploy --phala", code: 0, prepare: () => passDelay("deploy --phala BACKUP_KEEP=30") },
  { line: `deploy --phala --remove-os-image ${image}`, code: 0, prepare: allowImage },
  {
    line: "deploy --phala --recover BACKUP",
    code: 1,
    prepare: () => bed.backUp().then(() => bed.deleteCvms()),
  },
  { line: `${workload} --role private`, code: 1 },
  { line: `guardian ${bed.multisig}`, code: 1 },
  { line: "permit-cold-start node3", code: 1 },
  { line: "permit-drop services/vault all --number 1", code: 1 },
  { line: "rotate-app-key start --epoch 0", code: 1 },
];

/** Adds the options that name the cluster and the signer. */
async function runLine(line: string, signer = bed.operator) {
  const backup = join(bed.dir, "..", "today.backup");
  const words = line.split(" ").map((word) => (word === "BACKUP" ? backup : word));
  const cluster = line.startsWith("deploy")
    ? ["--dir", bed.dir, "--record", bed.record, "--wait"]
    : ["--contract", await bed.readContract()];
  return await bed.run([...words, ...cluster, "--unlocked", signer, "--yes"]);
}

async function passDelay(line: string): Promise<string> {
  await bed.schedule(await runLine(line));
  await bed.pass(delaySeconds);
  return line;
}

describe("the wait for a timelock", () => {
  test.each(rows)("$line ends with the call, the time and the next command", async (row) => {
    const { line, code, prepare } = row;
    await bed.reset({ owner: line.includes(handover) ? "account" : "timelock" });
    await prepare?.();
    const first = await runLine(line);
    const {
      to,
      data = "",
      account,
      command = "",
    } = unscheduledEnd.exec(first.text)?.groups ?? expect.fail(first.text);
    expect(first.text.split(data)).toHaveLength(2);
    expect(account).toBe(
      /--recover|--members/.test(line) ? `the account ${bed.operator}` : "any account",
    );
    if (line.includes("--members")) expect(first.text).not.toContain("one more may appear");
    const pasted = shellWords(command)?.slice(2) ?? [];

    await bed.schedule(first);
    const early = await bed.run([...pasted, "--json"]);
    const { readyAt } = waitingEnd.exec(early.text)?.groups ?? expect.fail(early.text);
    const { waiting, error } = JSON.parse(early.stdout);
    expect(waiting).toMatchObject({
      timelock: to,
      state: "waiting",
      call: null,
      readyAt,
      command: `${command} --json`,
    });
    expect(error !== undefined).toBe(line.includes("--phala") && code === 1);
    expect([first.code, early.code]).toEqual([code, code]);
    expect(first.text + early.text).not.toMatch(/^error:/m);

    await bed.pass(delaySeconds);
    const last = await bed.run(pasted);
    expect(last.code, last.text).toBe(0);
    expect(last.text).toContain("execute in the timelock");
    expect(last.text).not.toContain("Waiting for the timelock");
    expect(existsSync(join(bed.dir, fileNames.report))).toBe(false);
  });

  test("--json has the call, unless the signer schedules the operation itself", async () => {
    await bed.reset({ owner: "timelock" });
    const line = `guardian ${bed.operator} --json`;
    const { stdout, stderr } = await runLine(line);
    const { to, data } = unscheduledEnd.exec(stderr)?.groups ?? expect.fail(stderr);
    expect(JSON.parse(stdout).waiting).toMatchObject({ state: "unscheduled", call: { to, data } });
    expect((await runLine(line, bed.multisig)).text).toMatch(waitingEnd);
  });
});

describe("the billed CVMs", () => {
  /** The first word of each line after the heading. */
  function readBilledIds(text: string): readonly string[] {
    const [, list = ""] = text.split(/These CVMs are billed.*\n/);
    return list.match(/(?<=^ *)\S+/gm) ?? [];
  }
  const listIds = () => bed.world.cvms.map(({ id }) => id);

  test("the guide's trial updates three members of an ordinary account, and lists them", async () => {
    await bed.reset({ members: 0 });
    const guide = readFileSync("docs/deploy/phala.md", "utf8");
    // The guide's funds suit Base, and not anvil.
    for (const [, line = ""] of guide.matchAll(/--dir trial --fund \S+ (.*)/g)) {
      const args =
        line.replace('"$RPC_URLS"', bed.chain.url).match(/(?<=')[A-Z][^']*|[^\s']+/g) ?? [];
      const { code, text } = await bed.deploy([...args, "--kms", bed.kms]);
      expect(code, text).toBe(0);
      expect(readBilledIds(text)).toEqual(listIds());
    }
    expect(bed.world.cvms.map(({ bootCount }) => bootCount)).toEqual([2, 2, 2]);
  });

  test("a run that fails ends with those that still exist", async () => {
    await bed.reset();
    await bed.deleteCvms([bed.getCvm("node2")]);
    const { code, text } = await bed.deploy();
    expect([code, readBilledIds(text)]).toEqual([1, listIds()]);
  });

  test("the folder names them if the cloud fails", async () => {
    await bed.reset();
    const listCvms = () => Promise.reject(new Error("503"));
    expect(await describeBilledCvms(bed.dir, { listCvms })).toEqual(
      ["cannot be listed (503)", ...listIds()].map((text) => expect.stringContaining(text)),
    );
  });
});
