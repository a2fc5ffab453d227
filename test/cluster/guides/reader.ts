/** A reader of the guides, who pastes their blocks into the terminals of a rehearsal, and also plays the multisig. */
import { expect } from "vitest";
import { patienceMs } from "../../support/patience.ts";
import { findBlock, type Guide, readBlocks } from "./blocks.ts";
import { openTerminal, type Terminal } from "./terminals.ts";

const enterBlock = findBlock("deploy/rehearsal", "enter.sh");
const multisigCall =
  /To be sent by the timelock's multisig:.*?^ +to +(?<to>0x\w+).*?^ +data +(?<data>0x\w+)/ms;
/** No guide needs more for one command. */
const roundsMax = 2;
/** npx takes longer than most commands, only to find them in this folder. `command npx` is the real one. */
const quickNpx =
  'npx() { if [ -x "node_modules/.bin/$1" ]; then "node_modules/.bin/$@"; else command npx "$@"; fi; }';

export type Reader = ReturnType<typeof createReader>;

export function createReader(clone: string) {
  const terminals: Terminal[] = [];
  /** The terminals of the blocks that run until Ctrl-C. */
  const servers = new Map<string, Terminal>();
  /** What the guides tell the reader to note. Each new terminal gets these. */
  const variables = new Map<string, string>();
  /** The data of each call that the multisig has sent. */
  const multisigCalls: string[] = [];

  function openOutside(commands: string, setup?: string): Terminal {
    const terminal = openTerminal(clone, commands, setup);
    terminals.push(terminal);
    return terminal;
  }

  function open(commands: string): Terminal {
    const assignments = [...variables].map(([name, value]) => `${name}=${value}`);
    return openOutside(commands, [enterBlock, quickNpx, ...assignments].join("\n"));
  }

  async function startRehearsal(guide: Guide = "deploy/rehearsal"): Promise<Terminal> {
    const startBlock = findBlock(guide, "--rehearse --keep");
    const rehearsal = openOutside(startBlock);
    servers.set(startBlock, rehearsal);
    await rehearsal.waitFor(/enter\.sh/);
    return rehearsal;
  }

  /** Takes the steps of timelock.md whenever the last command prints a call. @returns what the rounds have printed */
  async function run(commands: string, round = 0): Promise<string> {
    const terminal = open(commands);
    await Promise.allSettled([terminal.ended]);
    const { to, data } = multisigCall.exec(terminal.output())?.groups ?? {};
    if (to === undefined || data === undefined) return (await terminal.ended).trim();
    expect(round, terminal.output()).toBeLessThan(roundsMax);
    await schedule(to, data);
    await waitForDelay();
    const lastCommand = commands.split(/(?<!\\)\n/).at(-1) ?? "";
    return `${terminal.output()}\n${await run(lastCommand, round + 1)}`;
  }

  async function schedule(to: string, data: string): Promise<void> {
    await run(`TO=${to} DATA=${data}\n${findBlock("deploy/timelock", "cast send")}`);
    multisigCalls.push(data);
  }

  /** Has the multisig send the call that a command prints, and leaves that operation pending. */
  async function scheduleOnly(command: string): Promise<void> {
    const terminal = open(command);
    await Promise.allSettled([terminal.ended]);
    const { to = "", data = "" } = (await terminal.waitFor(multisigCall)).groups ?? {};
    await schedule(to, data);
  }

  async function waitForDelay(): Promise<void> {
    const readSeconds = async () => Number(await run("npx cast block -f timestamp"));
    const readySeconds = (await readSeconds()) + Number.parseInt(await run('echo "$DELAY"'), 10);
    await expect
      .poll(readSeconds, { timeout: patienceMs, interval: 500 })
      .toBeGreaterThanOrEqual(readySeconds);
  }

  /** Pastes a guide's blocks in their order. @returns what they have printed */
  async function follow(guide: Guide, blockCount?: number): Promise<string> {
    const { pasted, skipped } = readBlocks(guide);
    for (const [, name] of skipped.join("\n").matchAll(/^(?:export )?(\w+)=/gm))
      expect(await run(`echo "$${name}"`), name).not.toBe("");
    const outputs: string[] = [];
    for (const block of pasted.slice(0, blockCount)) {
      if (block.endsWith("# runs until Ctrl-C")) await startServer(block);
      else outputs.push(await run(block));
    }
    return outputs.join("\n");
  }

  /** Does nothing if the block is running. */
  async function startServer(block: string): Promise<void> {
    if (servers.has(block)) return;
    const server = open(block);
    servers.set(block, server);
    await server.waitFor(/Press Ctrl-C to stop|ready to receive web requests/);
  }

  /** Ends the block with this text, if it is running. */
  async function stopServer(text: string): Promise<void> {
    const block = [...servers.keys()].find((each) => each.includes(text)) ?? "";
    await servers.get(block)?.pressCtrlC();
    servers.delete(block);
  }

  return {
    stopServer,
    startServer,
    variables,
    multisigCalls,
    startRehearsal,
    openOutside,
    open,
    run,
    scheduleOnly,
    waitForDelay,
    follow,
    /** Pastes the guide's block that has this text. */
    paste: (guide: Guide, text: string) => run(findBlock(guide, text)),
    closeAll: () => Promise.all(terminals.map((terminal) => terminal.pressCtrlC())),
  };
}
