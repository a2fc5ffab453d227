/** Resolves images' tags, and pulls images that this machine lacks. */
import type { DeclaredHealth, Health } from "../spec.ts";
import type { Engine } from "./engine.ts";
import { ignoreStatus } from "./networks.ts";

type Image = {
  readonly Id: string;
  readonly RepoDigests: readonly string[] | null;
  readonly Config: {
    readonly Volumes?: object | null;
    readonly Healthcheck?: ImageCheck | null;
    readonly Shell?: readonly string[] | null;
  } | null;
};

/** Times are in nanoseconds. 0 means Docker's default. */
type ImageCheck = {
  readonly Test?: readonly string[] | null;
  readonly Interval?: number;
  readonly Timeout?: number;
  readonly Retries?: number;
  readonly StartPeriod?: number;
  readonly StartInterval?: number;
};

type PullProgress = {
  readonly errorDetail?: { readonly message?: string };
  /** Deprecated since Engine API 1.48. */
  readonly error?: string;
};

/** Headers that authenticate at a registry. */
type Login = Readonly<Record<string, string>>;

const pullIdleTimeoutMs = 300_000;

/**
 * Resolves a tag to an immutable image reference. It queries the registry, and falls back to this machine's local
 * images if that fails.
 *
 * @returns `name@sha256:…`, or the id of an image without a digest, such as a locally built image
 * @throws Error if neither the registry nor this machine has the image
 */
export async function resolveImage(engine: Engine, image: string, login: Login): Promise<string> {
  type Distribution = { readonly Descriptor: { readonly digest: string } };
  try {
    const path = `/distribution/${image}/json`;
    const { Descriptor } = await engine.json<Distribution>("GET", path, { headers: login });
    return `${image.replace(/:[^/:]+$/, "")}@${Descriptor.digest}`;
  } catch (error) {
    const localImage = await inspectImage(engine, image);
    if (localImage === null) throw error;
    // The same image may also have come from another registry, which other members cannot use.
    const repositoryPrefix = `${image.replace(/:[^/:]+$/, "")}@`;
    return (
      localImage.RepoDigests?.find((digest) => digest.startsWith(repositoryPrefix)) ?? localImage.Id
    );
  }
}

/**
 * Pulls the image if this machine does not have it.
 *
 * @param onPulling called if the image has to be pulled
 * @returns the folders that the image declares as volumes
 * @throws Error if the image cannot be pulled
 */
export async function ensureImage(
  engine: Engine,
  image: string,
  onPulling: () => Promise<Login>,
): Promise<readonly string[]> {
  const listVolumes = ({ Config }: Image) => Object.keys(Config?.Volumes ?? {});
  const localImage = await inspectImage(engine, image);
  if (localImage !== null) return listVolumes(localImage);
  if (image.startsWith("sha256:")) throw new Error(`this member's machine has no image ${image}`);
  const headers = await onPulling();
  const query = { fromImage: image };
  const options = { query, headers, idleTimeoutMs: pullIdleTimeoutMs };
  const progress = (await engine.bytes("POST", "/images/create", options)).toString("utf8");
  // The engine responds with 200 before it knows the outcome, so errors appear only in the progress stream.
  const errors = progress.split("\n").flatMap((line) => {
    const { errorDetail, error }: PullProgress = line.trim() === "" ? {} : JSON.parse(line);
    return errorDetail?.message ?? error ?? [];
  });
  const pulled = await inspectImage(engine, image);
  if (pulled !== null) return listVolumes(pulled);
  throw new Error(errors[0] ?? `${image} was pulled, but the engine does not have it`);
}

/**
 * Returns the registry digests of a local image.
 * @param id the engine's image id
 */
export async function fetchDigests(engine: Engine, id: string): Promise<readonly string[]> {
  return (await inspectImage(engine, id))?.RepoDigests ?? [];
}

/** `startEveryMs` replaces `everyMs` until the first check has passed, or `startMs` is over. */
export type TimedHealth = Health & { readonly startEveryMs?: number };

/** Docker's defaults for a HEALTHCHECK. */
const checkDefaults = { everyMs: 30_000, timeoutMs: 30_000, failuresMax: 3, startEveryMs: 5_000 };
/** An image may ask for any interval, but timers take no more than a day, and a member has other work to do. */
const checkMs = { min: 100, max: 86_400_000 } as const;

/** @returns the image's HEALTHCHECK; null if it has none */
export async function fetchImageCheck(
  engine: Engine,
  image: string,
  declared: Extract<DeclaredHealth, { kind: "image" }>,
): Promise<TimedHealth | null> {
  const { Config } = await engine.json<Image>("GET", `/images/${image}/json`);
  const { Test, Interval, Timeout, Retries, StartPeriod, StartInterval } =
    Config?.Healthcheck ?? {};
  const [form, ...words] = Test ?? [];
  if (words.length === 0 || (form !== "CMD" && form !== "CMD-SHELL")) return null;
  const toMs = (ns = 0) =>
    ns > 0 ? Math.min(Math.max(Math.ceil(ns / 1e6), checkMs.min), checkMs.max) : undefined;
  const everyMs = declared.everyMs ?? toMs(Interval) ?? checkDefaults.everyMs;
  return {
    kind: "exec",
    command: form === "CMD" ? words : [...(Config?.Shell ?? ["/bin/sh", "-c"]), ...words],
    everyMs,
    timeoutMs: declared.timeoutMs ?? toMs(Timeout) ?? checkDefaults.timeoutMs,
    failuresMax: declared.failuresMax ?? (Retries || checkDefaults.failuresMax),
    // Docker's first check comes after one interval, so earlier failures must not count.
    startMs: Math.max(declared.startMs ?? toMs(StartPeriod) ?? 0, everyMs),
    startEveryMs: Math.min(toMs(StartInterval) ?? checkDefaults.startEveryMs, everyMs),
  };
}

function inspectImage(engine: Engine, image: string): Promise<Image | null> {
  return engine.json<Image>("GET", `/images/${image}/json`).catch(ignoreStatus(404));
}
