/**
 * The refusals that the model operator understands. Each is checked against the model's world, and then its advice is
 * followed. Where the advice is to wait, the obstacle goes away, so that every scenario goes on to its wish.
 */
import * as AbiFunction from "ox/AbiFunction";
import { expect } from "vitest";
import { timelockControllerAbi } from "../../../../scripts/contracts/timelockController.ts";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { findSeat } from "../bed/members.ts";
import { canSpread, hasLostQuorum, isLost, listKeptCvms, listUsableMachines } from "./facts.ts";
import {
  firstImage,
  listMachines,
  listWishArguments,
  note,
  requestRecovery,
  requestReplacement,
  type Story,
} from "./story.ts";

type Obstacle = {
  readonly pattern: RegExp;
  /** @param groups those of the pattern */
  isTrue(story: Story, groups: readonly string[]): boolean;
  follow(story: Story, groups: readonly string[]): unknown;
};

/** If a run names several, the operator deals with the first of this list. */
const obstacles: readonly Obstacle[] = [
  {
    pattern: /offers no gateway .*: try again later/,
    // The simulated prod3 has no gateway of its own.
    isTrue: (story) =>
      listMachines(story).every(
        (name) => name === "prod3" || story.bed.world.conditions.deadHosts.has(name),
      ),
    follow: reviveHosts,
  },
  {
    pattern: /not a quorum.*with (?:--recover and|(--recovery-number \d+))/,
    isTrue: hasLostQuorum,
    async follow(story, [number]) {
      if (story.backup === null) return await reviveHosts(story);
      story.postponed = listWishArguments(story);
      requestRecovery(story, number?.split(" "));
    },
  },
  {
    pattern: /replace (?:it|them) with ((?:--remove \w+ )+)--members (\d+)/,
    isTrue: (story, [options]) =>
      !hasLostQuorum(story) && listNames(options).every((name) => isLost(story, name)),
    follow: (story, [options, size]) => requestReplacement(story, listNames(options), Number(size)),
  },
  {
    pattern: /no member serves, so none can remove .* permit a cold start/,
    isTrue: (story) => story.bed.listServing().length === 0 && !hasLostQuorum(story),
    async follow(story) {
      const { world, roster } = story.bed;
      // The model has no permits, so this is their effect.
      note(story, "the guardian permits a cold start");
      for (const cvm of world.cvms)
        if (findSeat(roster.members, cvm) && cvm.node?.standing === "booted")
          cvm.node = { ...cvm.node, standing: "joined" };
      await story.bed.pass(60);
    },
  },
  {
    pattern: /change the members first, in a run of its own/,
    isTrue: ({ args }) => args.includes("--release") && args.includes("--remove"),
    follow(story) {
      story.postponed = listWishArguments(story);
      story.args = story.args.toSpliced(story.args.indexOf("--release"), 2);
    },
  },
  {
    pattern: /no machine offers the production image (\S+) .* pass (--\S+) with/,
    isTrue: ({ bed }, [name]) =>
      name === firstImage.name && !bed.world.conditions.listedImages.has(name),
    follow: (story, [, option = ""]) => addArguments(story, option, newerImage.hash),
  },
  {
    pattern: /no (?:suitable )?machine has room for another CVM: try again later/,
    isTrue: (story) => listUsableMachines(story).length === 0,
    follow: awaitRoom,
  },
  {
    pattern: /\d+ of (\d+) members would run on .* or --share-machines/,
    isTrue: (story, [size]) =>
      !story.acceptsSharing && !canSpread(story, Number(size), listUsableMachines(story)),
    follow: (story) => addArguments(story, "--share-machines"),
  },
  {
    pattern: /The node (\w+) is not accessible(.*)/,
    isTrue: ({ bed }, [machine = ""]) => bed.world.conditions.deadHosts.has(machine),
    async follow(story, [, advice = ""]) {
      const usable = listUsableMachines(story);
      if (usable.length === 0) return await awaitRoom(story);
      // The operator learns from the provider which of these machines work.
      const options = [...advice.matchAll(/--device (\w+) for (\w+)/g)].filter(
        ([, device = "", machine = ""]) => usable.includes(machine) && !story.args.includes(device),
      );
      const [, device = ""] =
        options[0] ?? expect.fail(`no advice leads to ${usable.join(" or ")}`);
      addArguments(story, "--device", device);
    },
  },
  {
    pattern: /limit on CVMs leaves (\d+), and the new members need (\d+)/,
    isTrue(story, [left, needed]) {
      const { conditions, cvms } = story.bed.world;
      const isNeeded = Number(needed) <= story.size - listKeptCvms(story).length;
      return (
        isNeeded &&
        Number(left) === conditions.cvmCountMax - cvms.length &&
        Number(needed) > Number(left)
      );
    },
    async follow(story, [, needed]) {
      const { conditions, cvms } = story.bed.world;
      note(story, "the unused CVMs are deleted, and the limit is raised if that is not enough");
      await story.bed.deleteCvms(cvms.filter((cvm) => !listKeptCvms(story).includes(cvm)));
      conditions.cvmCountMax = Math.max(conditions.cvmCountMax, cvms.length + Number(needed));
    },
  },
  {
    pattern: /The account has too many CVMs/,
    isTrue: ({ bed: { world } }) => world.cvms.length >= world.conditions.cvmCountMax,
    follow: () => expect.fail("the plan has not noticed the account's limit"),
  },
  {
    pattern: /the timelock (\w+) is scheduled to .* cancel\(0x(\w+)\) first/,
    isTrue: ({ isDelistedLate, removal }) => isDelistedLate || removal === "scheduled",
    follow({ bed }, [to = "", id]) {
      const data = AbiFunction.encodeData(timelockControllerAbi, "cancel", [`0x${id}`]);
      return bed.chain.send({ from: bed.multisig, to, data });
    },
  },
];

/** Such a line only adds details to another one. */
const detailPattern = /count against the limits/;

export async function followAdvice(story: Story, errors: readonly string[]): Promise<void> {
  const named = errors
    .filter((error) => !detailPattern.test(error))
    .map((error) => {
      const obstacle =
        obstacles.find(({ pattern }) => pattern.test(error)) ??
        expect.fail(`a refusal names no obstacle: ${error}`);
      const groups = obstacle.pattern.exec(error)?.slice(1) ?? [];
      if (!obstacle.isTrue(story, groups))
        expect.fail(`a refusal names a false obstacle: ${error}`);
      return { obstacle, groups };
    });
  const [first = expect.fail("a run fails without a reason")] = named.toSorted(
    (a, b) => obstacles.indexOf(a.obstacle) - obstacles.indexOf(b.obstacle),
  );
  await first.obstacle.follow(story, first.groups);
}

function listNames(options = ""): readonly string[] {
  return options.match(/node\d+/g) ?? [];
}

function addArguments(story: Story, ...words: readonly string[]): void {
  if (story.args.join(" ").includes(words.join(" ")))
    expect.fail(`the advice is ${words[0]}, which the command has`);
  story.args = [...story.args, ...words];
}

async function awaitRoom(story: Story): Promise<void> {
  note(story, "the machines have room again");
  story.bed.world.conditions.fullMachines.clear();
  if (listUsableMachines(story).length === 0) await reviveHosts(story);
}

async function reviveHosts(story: Story): Promise<void> {
  const { deadHosts } = story.bed.world.conditions;
  note(story, "the dead hosts return");
  for (const cvm of listKeptCvms(story)) if (deadHosts.has(cvm.machine)) cvm.start();
  deadHosts.clear();
  await story.bed.pass(3_600);
}
