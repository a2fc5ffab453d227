/** The state of one scenario, how it begins, and how its mishaps strike. */
import { quorumSize } from "../../../../node/src/consensus/state/quorum.ts";
import {
  type Address,
  type Bytes32,
  readDeployment,
} from "../../../../scripts/deploymentState/deployment.ts";
import { newerImage } from "../../../../scripts/local/rehearsal/simulatedImages.ts";
import { productionImages } from "../../../../scripts/release/osImages.ts";
import type { DeployBed } from "../bed/deployBed.ts";
import { copyWorld, getMemberName, type ModelCvm, type World } from "../bed/world.ts";
import type { BadDeploy, MachineChoice, Mishap, Scenario } from "./scenario.ts";

export type Operation = {
  readonly address: Address;
  readonly id: Bytes32;
  readonly calls: readonly string[];
};

export type Story = {
  readonly bed: DeployBed;
  readonly scenario: Scenario;
  before: World;
  /** How many members the cluster is to have in the end. */
  readonly size: number;
  /** Those of the operator's next command. */
  args: readonly string[];
  /** A command that had to wait for a repair. */
  postponed: readonly string[] | null;
  backup: string | null;
  contract: Address | null;
  /** Those that have not struck yet. */
  mishaps: readonly Mishap[];
  /** The members that the operator has given up, by a removal or a recovery. */
  readonly abandoned: Set<string>;
  /** Those that the multisig has scheduled. */
  readonly operations: Operation[];
  acceptsSharing: boolean;
  /** How many recoveries and replacements the operator has asked for. */
  readonly repairs: { recoveries: number; replacements: number };
  readonly delays: { withoutService: number; beforeWish: number };
  /** Whether the image was delisted only after an operation was scheduled, which cannot have named its successor. */
  isDelistedLate: boolean;
  /** How far the timelock's removal of the wished release had got when the operator turned back. */
  removal: BadDeploy["removal"];
};

export const [firstImage] = productionImages;

export async function beginStory(bed: DeployBed, scenario: Scenario): Promise<Story> {
  const { wish, members, machines } = scenario;
  await bed.reset({ ...scenario, members: wish === "create" ? 0 : members });
  const story: Story = {
    bed,
    scenario,
    before: copyWorld(bed.world),
    size: wish === "grow" ? members + 2 : members,
    args: [],
    postponed: null,
    backup: wish === "create" ? null : await bed.backUp(),
    contract: null,
    mishaps: scenario.mishaps,
    abandoned: new Set(),
    operations: [],
    acceptsSharing: machines < 3,
    repairs: { recoveries: 0, replacements: 0 },
    delays: { withoutService: 0, beforeWish: 0 },
    isDelistedLate: false,
    removal: "unscheduled",
  };
  story.args = listWishArguments(story);
  if (wish === "replace") await loseMember(story);
  if (wish === "recover") await loseQuorum(story);
  return story;
}

/** A replacement and a recovery get their arguments from the loss. */
export function listWishArguments({ bed, scenario, size }: Story): readonly string[] {
  return {
    create: bed.listCreationArguments(scenario),
    upgrade: ["--release", "1.1.0"],
    "go back": ["--release", "1.0.0"],
    grow: ["--members", `${size}`],
    "new image": ["--move-to-os-image", newerImage.hash],
    replace: [],
    recover: [],
  }[scenario.wish];
}

export function note({ bed }: Story, event: string): void {
  bed.transcript.push(`# ${event}`);
}

export function listMachines({ scenario }: Story): readonly string[] {
  return Array.from({ length: scenario.machines }, (_, at) => `prod${at + 1}`);
}

export async function strike(story: Story, moment: Mishap["moment"]): Promise<void> {
  const { bed } = story;
  const { conditions, cvms } = bed.world;
  const due = story.mishaps.filter((mishap) => mishap.moment === moment);
  story.mishaps = story.mishaps.filter((mishap) => !due.includes(mishap));
  for (const mishap of due) {
    const machine = "machine" in mishap ? await chooseMachine(story, mishap.machine) : "";
    note(story, `mishap: ${mishap.kind} ${machine}`);
    if (mishap.kind === "dead host") await bed.killHost(machine, mishap.how);
    if (mishap.kind === "full machine") conditions.fullMachines.add(machine);
    if (mishap.kind === "delisted image" && conditions.listedImages.delete(firstImage.name))
      story.isDelistedLate = story.operations.length > 0;
    if (mishap.kind === "old boot error")
      for (const cvm of cvms) cvm.bootError ||= "it could not register with the gateway at first";
    if (mishap.kind === "limit") {
      conditions.cvmCountMax = cvms.length + mishap.freeCount;
      conditions.mayReadUsage = mishap.mayReadUsage;
    }
  }
}

export function requestReplacement(story: Story, names: readonly string[], size: number): void {
  const { args } = story;
  const others = args.filter((word, at) => word !== "--members" && args[at - 1] !== "--members");
  const removals = names
    .filter((name) => !args.includes(name))
    .flatMap((name) => ["--remove", name]);
  story.args = [...others, ...removals, "--members", `${size}`];
  story.repairs.replacements += names.filter((name) => !story.abandoned.has(name)).length;
  for (const name of names) story.abandoned.add(name);
}

/** As the guide says, the operator stops the old CVMs, and keeps them. */
export function requestRecovery(story: Story, more: readonly string[] = []): void {
  for (const cvm of story.bed.world.cvms) cvm.stop();
  for (const name of story.bed.world.created) story.abandoned.add(getMemberName({ name }));
  story.repairs.recoveries += 1;
  story.args = ["--recover", `${story.backup}`, ...more];
}

async function chooseMachine(story: Story, { index, isPlanned }: MachineChoice): Promise<string> {
  const placed = Object.values((await readDeployment(story.bed.dir))?.hosting?.members ?? {});
  const planned = placed.filter(({ cvm }) => cvm === null).map(({ machine }) => machine);
  return pick(isPlanned && planned.length > 0 ? planned : listMachines(story), index);
}

/** A host dies only if it has no other member. */
async function loseMember(story: Story): Promise<void> {
  const { cvms } = story.bed.world;
  const { loss, victim } = story.scenario;
  const alone = cvms.filter((cvm) =>
    cvms.every((other) => other === cvm || other.machine !== cvm.machine),
  );
  const cvm = pick(loss === "deleted" ? cvms : alone, victim);
  await lose(story, cvm);
  requestReplacement(story, [getMemberName(cvm)], story.size);
}

async function loseQuorum(story: Story): Promise<void> {
  const { cvms } = story.bed.world;
  for (const cvm of [...cvms]) {
    const hasQuorum = cvms.filter(({ node }) => node !== null).length >= quorumSize(story.size);
    if (hasQuorum || story.scenario.losesAll) await lose(story, cvm);
  }
  requestRecovery(story);
}

async function lose(story: Story, cvm: ModelCvm): Promise<void> {
  const { bed, scenario } = story;
  note(story, `${getMemberName(cvm)} on ${cvm.machine} is lost`);
  await (scenario.loss === "deleted"
    ? bed.deleteCvms([cvm])
    : bed.killHost(cvm.machine, scenario.loss));
}

function pick<Item>(items: readonly Item[], index: number): Item {
  return items[index % items.length] as Item;
}
