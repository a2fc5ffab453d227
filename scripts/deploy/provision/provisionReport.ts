/** The texts of `deploy --phala` and `deploy --vmm`. */

import { join, resolve } from "node:path";
import { fileNames } from "../../deploymentState/deployment.ts";
import { columns } from "../../lib/columns.ts";
import { shellWord } from "../../lib/shellWord.ts";
import { formatPublicRoutes } from "../../verify/audit/settings.ts";
import { union } from "../chooseDeployment.ts";
import { findCrowdedMachines } from "../cvms/placement.ts";
import type { Cvm } from "../cvms/provider.ts";
import { findAppEffects, formatAppEffects, formatKeptImages } from "../plan/appsReport.ts";
import { listPublicRoutes } from "../publicUrls.ts";
import { recoveryToJson } from "../recovery/recoveryReport.ts";
import { describeAppAnchors, estimateMonthlyCalls, formatMonthlyCalls } from "../rpcCalls.ts";
import { formatEther } from "../transactions/report.ts";
import { listTransactions, sumCosts } from "./provisionCosts.ts";
import { behindToJson, countOtherSeats, formatBehind } from "./provisionHolders.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";
import { formatSpareOffer, listPlanWarnings } from "./provisionReadiness.ts";

export function formatProvisionPlan(plan: ProvisionPlan): string {
  const { deployment, rollout, run, placements, outdated, secrets, cvmDescription } = plan;
  const transactions = listTransactions(plan);
  const { ANCHOR_EVERY_MS: anchorMs = "" } = deployment.values;
  const facts = [
    [
      "contract",
      `${deployment.contract} on chain ${deployment.chainId}, with the KMS ${deployment.kms}`,
    ],
    ["release", `${deployment.release}, with the compose hash ${rollout.composeHash}`],
    ["members", describeSize(plan)],
    ["anchors", anchorMs === "" ? "off" : `every ${Number(anchorMs) / 60_000} minutes`],
    [
      "RPC calls",
      formatMonthlyCalls(estimateMonthlyCalls(rollout.members.length, deployment.values)),
    ],
    ...describeAppAnchors(deployment.values).map((text) => ["anchoring", text]),
  ];
  const appLines = formatAppEffects(findRunEffects(plan));
  const actions = [
    ...listChanges(plan),
    ...Object.keys(secrets).map((name) => `Create ${join(run.options.dir, name)}.`),
    ...section(
      `Send these transactions, for at most ${formatEther(sumCosts(transactions))}:`,
      transactions.map(({ what, costWeiMax }) => [what, formatEther(costWeiMax)]),
    ),
    ...section(
      `Create these CVMs, each with ${cvmDescription?.text}:`,
      placements.map(({ member, machine, image }) => [
        member,
        machine.name,
        machine.region ?? "",
        image.name,
      ]),
    ),
    ...describeDelay(plan),
    ...section(
      "Start the stopped CVMs of these members:",
      listStopped(plan).map((name) => [name]),
    ),
    ...section("Restart these members one at a time. Whichever of them leads goes last:", [
      ...[...plan.imageChanges].map(([name, image]) => [name, `with the OS image ${image.name}`]),
      ...outdated.map(({ name, hasOtherFile }) => [
        name,
        hasOtherFile ? "with the new file" : "with its new environment",
      ]),
    ]),
    ...(outdated.some(({ hasOtherFile }) => hasOtherFile)
      ? ["If most members cannot read the chain, writes pause until all have the new file."]
      : []),
    ...(run.recovery ? ["Restore the backup. No old CVM is changed or deleted."] : []),
    "Verify the cluster.",
    ...formatBehind(run, plan.holders),
    ...(appLines.length > 0 ? ["", ...appLines] : []),
    ...describeCrowding(plan),
    ...formatSpareOffer(plan),
  ];
  return [`The plan for ${rollout.provider.name}:`, ...indent(columns(facts)), "", ...actions].join(
    "\n",
  );
}

/** The same plan, for `--json`. */
export function provisionPlanToJson(plan: ProvisionPlan): object {
  const { deployment, rollout, placements, outdated, formerHashes, chain } = plan;
  const dollars = plan.cvmDescription?.monthlyDollars ?? null;
  return {
    contract: deployment.contract,
    release: deployment.release,
    composeHash: rollout.composeHash,
    monthlyRpcCalls: estimateMonthlyCalls(rollout.members.length, deployment.values),
    monthlyCvmDollars: dollars === null ? null : dollars * placements.length,
    plan: {
      transactions: listTransactions(plan),
      create: placements.map(({ machine, ...placement }) => ({
        ...placement,
        machine: machine.name,
      })),
      start: listStopped(plan),
      restart: union(
        [...plan.imageChanges.keys()],
        outdated.map(({ name }) => name),
      ),
      prune: formerHashes,
      pruneOsImages: plan.formerImages,
    },
    apps: findRunEffects(plan),
    pendingOperations: chain.pendingOperations,
    crowdedMachines: findCrowdedMachines(
      rollout.members,
      plan.choices.hosting.members,
      countOtherSeats(plan),
    ),
    behind: behindToJson(plan.holders),
    ...recoveryToJson(plan.run),
    warnings: listPlanWarnings(plan),
  };
}

/** @param unused the app's CVMs that belong to no member */
export function formatClosing(
  plan: ProvisionPlan,
  unused: readonly Cvm[],
  hasPassword: boolean,
): string {
  const { deployment } = plan;
  const { options, recovery } = plan.run;
  const { dir, root } = options;
  const [password, backupKey] = [join(dir, fileNames.rootPassword), join(dir, fileNames.backupKey)];
  const user = hasPassword ? `"root:$(cat ${shellWord(password)})"` : "root";
  const { RPC_URLS = "" } = deployment.values;
  // `connect` finds the members' endpoints only in the default folder.
  const rpcOption = resolve(dir) === resolve("deployment") ? "" : ` --rpc ${shellWord(RPC_URLS)}`;
  const rootOption = root === undefined ? "" : ` --root ${shellWord(root)}`;
  const unusedLines = unused.map(
    ({ id, machine }) =>
      `The CVM ${id} on ${machine} is not a member. It costs money until you delete it.`,
  );
  const leftOver = [...unusedLines, ...formatKeptImages(findRunEffects(plan))];
  if (recovery !== undefined) {
    return [
      ...leftOver,
      `The cluster ${deployment.contract} is recovered, and serves. Its users and passwords are those of the backup.`,
      `Stop any old CVM that still runs, take a new backup, and replace your copies of the folder ${dir}.`,
      ...plan.chain.holderHint,
    ].join("\n");
  }
  return [
    ...leftOver,
    `The cluster ${deployment.contract} serves. To use it, run this, and then curl or etcdctl in another terminal:`,
    `  npx dstack-cluster connect ${deployment.contract}${rpcOption}${rootOption}`,
    "  curl http://127.0.0.1:2379/status",
    `  etcdctl --user=${user} get greeting`,
    `Keep ${dir}, which upgrades need. If it has ${backupKey.slice(dir.length + 1)}, copy that to a safe place: no backup opens without it.`,
    ...plan.chain.holderHint,
  ].join("\n");
}

function listStopped({ existing }: ProvisionPlan): readonly string[] {
  return existing.filter(({ cvm }) => cvm.state === "stopped").map(({ name }) => name);
}

function findRunEffects({ chain, run, formerImages, outdated }: ProvisionPlan) {
  // An earlier contract does not list its images, so the first transactions were planned without knowing of these.
  const allowed = { ...chain.allowed, osImages: union(chain.allowed.osImages, formerImages) };
  return findAppEffects(
    { ...chain, allowed },
    {
      removedImages: union(formerImages, run.options.removeOsImage ?? []),
      updatesFiles: outdated.some(({ hasOtherFile }) => hasOtherFile),
    },
  );
}

/** On two machines, five members survive the loss of the fuller one no better than three. */
function describeSize(plan: ProvisionPlan): string {
  const {
    rollout: { members, machines },
    deadMachines,
  } = plan;
  const otherCount = countOtherSeats(plan);
  if (otherCount > 0)
    return `${members.length + otherCount}: ${members.length} of this folder, and ${otherCount} of other holders`;
  const advised = machines.filter(({ name }) => !deadMachines.includes(name)).length < 3 ? 3 : 5;
  const advice = members.length < advised ? ` (use --members ${advised} in production)` : "";
  return `${members.length}${advice}`;
}

function describeDelay({
  run,
  chain,
  choices,
  placements,
  early,
  spares,
}: ProvisionPlan): readonly string[] {
  const lines: string[] = [];
  if (run.recovery && !chain.allowed.composeHashes.includes(chain.appCompose.hash))
    lines.push(
      "This also finishes the upgrade that the folder has begun. To recover without it, pass the earlier release and values.",
    );
  if (early !== null)
    lines.push(
      `Admit ${early.newcomers.join(", ")} without waiting for the timelock, with a file and an OS image that are allowed already.`,
    );
  if (spares.length > 0)
    lines.push(
      `Also allow ${spares.map(({ name }) => name).join(", ")}, so that a machine that fills up during the delay costs no second one.`,
    );
  const waitsForMachine = placements.some(
    ({ member, machine: { device } }) =>
      chain.membersWithTokens.includes(member) &&
      device !== null &&
      !chain.allowed.devices.includes(device),
  );
  if (
    waitsForMachine &&
    chain.operation?.state === "unscheduled" &&
    !run.recovery &&
    !choices.hosting.sharesMachines
  )
    lines.push(
      "A new machine waits for the timelock. With --share-machines, an allowed one that has room is used at once.",
    );
  return lines;
}

function describeCrowding(plan: ProvisionPlan): readonly string[] {
  const { rollout, choices, deadMachines } = plan;
  const crowded = findCrowdedMachines(
    rollout.members,
    choices.hosting.members,
    countOtherSeats(plan),
  );
  if (crowded.length === 0) return [];
  const homes = rollout.members.map((name) => choices.hosting.members[name]?.machine);
  const unused = rollout.machines.filter(
    ({ name, device, hasRoom }) =>
      hasRoom && device !== null && ![...homes, ...deadMachines].includes(name),
  );
  return [
    "",
    ...crowded.map(
      ({ machine, members }) =>
        `${members.join(", ")} share the machine ${machine}, so the cluster stops whenever that machine or its gateway is down.`,
    ),
    "If that machine is lost, the cluster needs --recover, which waits for a timelock's delay.",
    "Backups are the protection: see docs/operate/backup.md.",
    ...unused.map(
      ({ name, device }) =>
        `To move a member to ${name}, first allow that with --device ${device}, and then replace the member.`,
    ),
  ];
}

function listChanges({
  choices: { remove = [] },
  previous,
  deployment: { release, values, osImages, formerOsImages },
}: ProvisionPlan): readonly string[] {
  if (previous === null) return [];
  const changed = Object.entries(values).filter(([name, value]) => previous.values[name] !== value);
  const routes = listPublicRoutes({ values });
  const closed = listPublicRoutes(previous).filter((route) => !routes.includes(route));
  const exception = routes.includes("open") ? ", unless your service declares them as open" : "";
  return [
    ...(previous.release === release
      ? []
      : [`Move from release ${previous.release} to ${release}.`]),
    ...changed.map(([name, value]) => `Set ${name}=${value}.`),
    ...(closed.length === 0
      ? []
      : [`Close the public routes ${formatPublicRoutes(closed)}${exception}.`]),
    ...(osImages.length > previous.osImages.length && formerOsImages === undefined
      ? ["Only new members get the new OS image. --move-to-os-image also moves the others."]
      : []),
    ...remove.map((name) => `Remove the member ${name}, and take back its token.`),
  ];
}

function section(heading: string, rows: readonly (readonly string[])[]): readonly string[] {
  return rows.length === 0 ? [] : [heading, ...indent(columns(rows))];
}

function indent(lines: readonly string[]): readonly string[] {
  return lines.map((line) => `  ${line}`);
}
