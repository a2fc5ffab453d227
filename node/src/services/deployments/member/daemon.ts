/**
 * What each member does for its workloads: it runs the replicas that it was assigned, and reports their state.
 *
 * Safety assumes: this machine's monotonic clock neither stops nor runs slower than the others' while containers run.
 * By this clock, a member that is cut off stops its unique replicas before others start them. If this process fails to,
 * its guard does.
 */
import { setTimeout as pause } from "node:timers/promises";
import { reasonOf } from "../../../errors.ts";
import type { At } from "../../../framework/service.ts";
import { capacityKey, sealCapacity } from "../sealedRoom.ts";
import { lostMs } from "../silence.ts";
import {
  type books,
  type Deployment,
  type Member,
  type Replica,
  type Sign,
  type SignReport,
  type Volume,
  versionOf,
} from "../tables.ts";
import { type Boot, createBoot } from "./boot.ts";
import { listContainers, removeContainer, type WorkloadHost } from "./containers.ts";
import { findWorkloadHost } from "./findWorkloadHost.ts";
import { nowMs } from "./guard.ts";
import { resolveImage } from "./image.ts";
import { createLastHeard } from "./lastHeard.ts";
import { oneAtATime } from "./oneAtATime.ts";
import { envOf, loginOf } from "./openSecrets.ts";
import { pendingReports, pendingWithoutEngine } from "./pendingReports.ts";
import { type Keeper, keepReplica, shortened } from "./replica.ts";
import { createGuarded } from "./startGuard.ts";
import { deleteVolume } from "./volumes.ts";

type MemberContext = At<typeof books>;

const lookMs = { busy: 250, idle: 1_000 } as const;
/** Interval between signs of life while there is anything to run. */
const beatMs = 3_000;
/** Interval for what has failed, or is expensive. */
const againMs = 10_000;

export type OwnMachine = {
  /** The socket of the container engine, such as /var/run/docker.sock; null if this member runs nothing. */
  readonly socket: string | null;
  /** Whether it publishes its capacity only sealed. */
  readonly isSealed: boolean;
  /** The memory that it lends; null for most of the machine's. */
  readonly memoryMb: number | null;
};
type Stands = { readonly workloadHost: WorkloadHost } & Pick<Sign, "capacity" | "sealed">;

export async function runWorkloads(
  at: MemberContext,
  machine: OwnMachine,
  report: SignReport,
): Promise<never> {
  const keepers = new Map<string, Keeper>();
  const boot = createBoot();
  const voice = createVoice(at, report, boot);
  const silence = createLastHeard();
  const engine = findEngine(at, machine);
  const images = createResolver(at);
  const deleter = createDeleter(at);
  const tidying = oneAtATime(at, "containers without a deployment are left", againMs);
  const guarded = createGuarded({
    socket: machine.socket ?? "",
    folder: at.folder,
    heardAtMs: voice.heardAtMs,
  });
  const telling = oneAtATime(at, "nobody would stop what must not run on alone", lookMs.idle);
  for (;;) {
    const seen = lookAt(at);
    const { own, others, deployments, self, isBusy } = seen;
    const aloneMs = nowMs() - voice.heardAtMs();
    const isCurrent = voice.isHeardIn(self);
    boot.look(self);
    // If this member was cut off itself, it could not hear the others either.
    if (isBusy && aloneMs < lostMs) silence.look(others);
    else silence.beginAnew();
    const { stands, reason } = engine();
    if (stands !== null) {
      const { workloadHost } = stands;
      const keeping = {
        workloadHost,
        at,
        addresses: at.addresses,
        folder: at.folder,
        guarded,
        boot,
        lookAt: (place: string) => at.read(({ replicas }) => replicas.get(place)),
        volumesOf: ({ deployment, volumes = [] }: Replica) =>
          at.read((c) => volumes.flatMap((id) => c.volumes.get(`${deployment}/${id}`) ?? [])),
        envOf: (deployment: Deployment) => envOf(at, deployment),
        // Reads the present version, because a wrong login gets replaced while the replica keeps trying.
        loginOf: (deployment: Deployment) =>
          loginOf(
            at,
            at.read((c) => versionOf(c, { ...deployment, deployment: deployment.name })) ??
              deployment,
          ),
      };
      if ([...own.values()].some(({ stopAfterDisconnectMs }) => stopAfterDisconnectMs !== null)) {
        telling(() => guarded.tell(workloadHost));
      }
      const members = at.members();
      const hasLeft = members.length > 0 && !members.includes(at.member);
      tend(keepers, { own, isCurrent, aloneMs, hasLeft }, (replica) => {
        const version = at.read((c) => versionOf(c, replica));
        return keepReplica(
          keeping,
          replica,
          version ?? deployments.get(replica.deployment) ?? null,
        );
      });
      if (isCurrent) tidying(() => removeOrphans(workloadHost, (place) => keepers.has(place)));
      images.look(workloadHost, deployments);
      deleter.look(workloadHost, seen.unwanted);
    }
    voice.say(
      {
        capacity: stands?.capacity ?? null,
        sealed: stands?.sealed ?? null,
        reason,
        images: images.found(seen),
        deletedVolumes: deleter.done(seen.unwanted),
        silent: silence.toSay(others),
        ...(machine.socket === null
          ? pendingWithoutEngine(own, reason)
          : pendingReports(keepers, own, boot)),
      },
      seen,
    );
    await pause(isBusy ? lookMs.busy : lookMs.idle, undefined, { signal: at.signal });
  }
}

/** Sends the signs of life, and keeps track of what the cluster has received. */
function createVoice(at: MemberContext, report: SignReport, boot: Boot) {
  const saying = oneAtATime(at, "the cluster does not hear how this member's containers are");
  let [sentNth, sentMs] = [0, Number.NEGATIVE_INFINITY];
  /** The last sign of life that the cluster has, and when it was sent. From then on this member may be cut off. */
  let lastAccepted = { nth: 0, atMs: Number.NEGATIVE_INFINITY };
  return {
    heardAtMs: () => lastAccepted.atMs,
    /** Whether this member's view of the cluster is at least as new as its own last report. */
    isHeardIn(self: Member | undefined): boolean {
      const [beatBoot, nth] = self?.beat.split("/") ?? [];
      return lastAccepted.nth > 0 && beatBoot === boot.id && Number(nth) >= lastAccepted.nth;
    },
    say(sign: Omit<Sign, "beat">, { self, isBusy }: Pick<View, "self" | "isBusy">): void {
      const {
        replicas,
        images,
        silent,
        gone,
        deletedVolumes = [],
        capacity,
        sealed,
        reason,
      } = sign;
      // A cluster that runs no workloads should write nothing to the log for them.
      if (capacity === null && sealed === null && self === undefined && !isBusy) return;
      const isNews =
        [replicas, images, silent, gone, deletedVolumes].some(
          (each) => Object.keys(each).length > 0,
        ) ||
        self?.capacity?.memoryMb !== capacity?.memoryMb ||
        self?.sealed?.memoryMb !== sealed?.memoryMb ||
        self?.reason !== reason;
      if (!isNews && !(isBusy && nowMs() - sentMs >= beatMs)) return;
      saying(async () => {
        const sent = { nth: sentNth + 1, atMs: nowMs() };
        [sentNth, sentMs] = [sent.nth, sent.atMs];
        await at.report(report, { ...sign, endpoint: at.endpoint, beat: `${boot.id}/${sent.nth}` });
        lastAccepted = sent;
      });
    },
  };
}

/** Connects to the engine, and checks whether it is still there. */
function findEngine(at: MemberContext, { socket, isSealed, memoryMb }: OwnMachine) {
  const asking = oneAtATime(at, "this member's container engine is away", againMs);
  const note = at.dependsOn("container engine", "this member starts and stops no containers");
  /** The capacity as first found: sealing it again would look like a change each time. */
  let known: Stands | null = null;
  let found: { readonly stands: Stands | null; readonly reason: string | null } = {
    stands: null,
    reason:
      socket === null
        ? "it has no container engine (DOCKER_SOCKET)"
        : "its container engine has not answered yet",
  };
  return () => {
    if (socket !== null) {
      asking(async () => {
        try {
          const { workloadHost, capacity } = await findWorkloadHost(socket, at, memoryMb);
          known ??= isSealed
            ? {
                workloadHost,
                capacity: null,
                sealed: sealCapacity(await at.secret(capacityKey), capacity),
              }
            : { workloadHost, capacity, sealed: null };
          found = { stands: known, reason: null };
          note(null);
        } catch (error) {
          const stands = known && { ...known, capacity: null, sealed: null };
          found = { stands, reason: shortened(reasonOf(error)) };
          note(found.reason);
          throw error;
        }
      });
    }
    return found;
  };
}

/** Resolves tags to images: new ones at once, the others again and again. */
export function createResolver(at: MemberContext) {
  const resolving = oneAtATime(at, "images are not looked for");
  let [images, askedMs]: [Sign["images"], number] = [{}, Number.NEGATIVE_INFINITY];
  let handled: ReadonlySet<number> = new Set();
  type Deployments = View["deployments"];
  return {
    look(workloadHost: WorkloadHost, deployments: Deployments): void {
      const unknown = [...deployments.values()].filter(({ image }) => image === null);
      const isNew = unknown.some(({ generation }) => !handled.has(generation));
      if (!isNew && (unknown.length === 0 || nowMs() - askedMs < againMs)) return;
      resolving(async () => {
        [askedMs, handled] = [nowMs(), new Set(unknown.map(({ generation }) => generation))];
        images = await resolveAll(at, workloadHost, unknown);
      });
    },
    /** The results that the cluster does not have yet. */
    found: ({ deployments, waiting }: Pick<View, "deployments" | "waiting">): Sign["images"] =>
      Object.fromEntries(
        Object.entries(images).filter(([name, { generation, image, reason }]) => {
          const deployment = deployments.get(name);
          const isNews = image !== null || waiting.get(name) !== reason;
          return deployment?.generation === generation && deployment.image === null && isNews;
        }),
      ),
  };
}

/** Deletes the volumes that their owners have removed. */
function createDeleter(at: MemberContext) {
  const deleting = oneAtATime(at, "removed volumes are not deleted", lookMs.idle);
  let deleted: readonly string[] = [];
  type Unwanted = ReadonlyMap<string, Volume>;
  return {
    look(workloadHost: WorkloadHost, unwanted: Unwanted): void {
      if (unwanted.size === 0) return;
      deleting(async () => {
        const gone: string[] = [];
        for (const [key, volume] of unwanted) {
          if (await deleteVolume(workloadHost, volume)) gone.push(key);
        }
        deleted = gone;
      });
    },
    /** The deletions that the cluster does not know of yet. */
    done: (unwanted: Unwanted) => deleted.filter((key) => unwanted.has(key)),
  };
}

type View = ReturnType<typeof lookAt>;

function lookAt(at: MemberContext) {
  return at.read(({ deployments, waiting, replicas, members, volumes }) => {
    const all = [...members.entries()].map(([, member]) => member);
    return {
      deployments: new Map(deployments.entries()) as ReadonlyMap<string, Deployment>,
      waiting: new Map(waiting.entries()) as ReadonlyMap<string, string>,
      own: new Map([...replicas.entries()].filter(([, replica]) => replica.member === at.member)),
      unwanted: new Map(
        [...volumes.entries()].filter(([, { member, wanted }]) => member === at.member && !wanted),
      ),
      self: all.find(({ member }) => member === at.member),
      others: all.filter(({ member }) => member !== at.member),
      isBusy: deployments.size > 0 || replicas.size > 0,
    };
  });
}

type Wanted = {
  /** Keyed by `NAME/ID`. */
  readonly own: ReadonlyMap<string, Replica>;
  readonly isCurrent: boolean;
  readonly aloneMs: number;
  /** The contract has removed this member, and others run its replicas. */
  readonly hasLeft: boolean;
};

/** Starts and stops keepers as the cluster wants it. */
function tend(
  keepers: Map<string, Keeper>,
  { own, isCurrent, aloneMs, hasLeft }: Wanted,
  keep: (replica: Replica) => Keeper,
): void {
  for (const [place, keeper] of keepers) {
    const replica = own.get(place);
    if (isCurrent && replica === undefined && keeper.isGone()) keepers.delete(place);
    // Others were started in place of a lost replica.
    const isHurried = replica === undefined || replica.state === "lost";
    if (isCurrent && replica?.wanted !== true) keeper.stop(isHurried);
  }
  for (const [place, replica] of own) {
    const mayRunMs = replica.stopAfterDisconnectMs ?? Number.POSITIVE_INFINITY;
    if (hasLeft || aloneMs >= mayRunMs) keepers.get(place)?.stop(true);
    else if (isCurrent && !keepers.has(place)) keepers.set(place, keep(replica));
  }
}

/** Removes containers with this member's label that an earlier process left, and that the cluster no longer lists. */
async function removeOrphans(
  workloadHost: WorkloadHost,
  isKnown: (place: string) => boolean,
): Promise<void> {
  for (const [place, { id }] of await listContainers(workloadHost)) {
    if (!isKnown(place)) await removeContainer(workloadHost, id, 0);
  }
}

async function resolveAll(
  at: MemberContext,
  { engine }: WorkloadHost,
  all: readonly Deployment[],
): Promise<Sign["images"]> {
  const found = all.map(async (deployment) => {
    const { name, generation, spec } = deployment;
    const resolving = loginOf(at, deployment).then((login) =>
      resolveImage(engine, spec.image, login),
    );
    const resolved = await resolving.then(
      (image) => ({ image, reason: null }),
      (error) => ({ image: null, reason: shortened(`${spec.image}: ${reasonOf(error)}`) }),
    );
    return [name, { generation, ...resolved }] as const;
  });
  return Object.fromEntries(await Promise.all(found));
}
